#include "src/node/servers/admin/cluster/policy_routes.h"

#include <algorithm>

#include "src/api/binder.h"
#include "src/api/teams.h"
#include "src/base/events.h"
#include "src/base/log.h"
#include "src/node/access/author.h"
#include "src/node/access/await_settings.h"
#include "src/node/health/status.h"
#include "src/node/policy/export.h"
#include "src/node/policy/plan.h"

namespace kraken::admin {
namespace {

constexpr int kApplyAttemptsMax = 20;  // each failure is another writer's success

bool is_backend(const config::NodeConfig& config, const std::string& host) {
  const auto stands_for_it = [&host](const config::Backend& entry) {
    const auto* const upstream = std::get_if<config::RegistryBackend>(&entry.settings);
    return upstream != nullptr && std::ranges::contains(upstream->hosts(), host);
  };
  return std::ranges::any_of(config.backends, stands_for_it) ||
         std::ranges::any_of(config.origin.backends, stands_for_it) ||
         std::ranges::any_of(config.build_index.backends, stands_for_it);
}

void record(const policy::ApplyResult& result, const policy::Author& author) {
  std::set<std::string_view> documents;
  for (const policy::Change& change : result.changes) {
    documents.insert(change.document);
    log::info("policy.changed", "by=\"{}\" document={} action={} kind=\"{}\" name=\"{}\"", author.subject,
              change.document, change.action, change.kind, change.name);
  }
  if (documents.empty()) return;
  const std::string subject =
      documents.size() == 1 ? std::string(*documents.begin()) : fmt::format("{} documents", documents.size());
  events::record("policy", subject, fmt::format("{} applied {} changes", author.subject, result.changes.size()));
}

/// Plans and writes, until no other change comes between.
net::Task<policy::ApplyResult> reach(const PolicyDeps& deps, const policy::Wanted& wanted, const policy::Author& author,
                                     bool is_dry_run) {
  for (int attempt = 0; attempt < kApplyAttemptsMax; ++attempt) {
    KR_CO_TRY(const auto snapshot, co_await deps.policy.current());
    const auto make = [&] { return policy::make_plan(*snapshot, wanted, author); };
    KR_CO_TRY(policy::Plan plan, co_await deps.pool.run(make));
    if (is_dry_run || plan.writes.empty()) co_return std::move(plan.result);
    KR_CO_TRY(const bool is_written, co_await deps.metadata.settings().put_all(std::move(plan.writes)));
    if (!is_written) continue;
    record(plan.result, author);
    co_return std::move(plan.result);
  }
  co_return fail(Code::kUnavailable, "others keep changing these entries, and nothing was applied; try again");
}

net::Task<policy::ApplyResult> apply_documents(const PolicyDeps& deps, const http::RequestHead& head,
                                               policy::ApplyRequest request) {
  const auto read = [&request] { return policy::read_request(request); };
  KR_CO_TRY(const policy::Wanted wanted, co_await deps.pool.run(read));
  policy::Author author = access::author_of(deps.gate, head);
  author.is_backend = std::bind_front(is_backend, std::cref(deps.config));
  if (deps.gate != nullptr) KR_CO_CHECK(co_await deps.gate->store_first_rules(deps.metadata.settings()));
  KR_CO_TRY(policy::ApplyResult result, co_await reach(deps, wanted, author, request.dry_run));
  const peers::Nodes& nodes = *deps.cluster.nodes;
  std::set<std::string> labels{nodes.self()};
  for (const peers::Member& member : nodes.members()) labels.insert(member.label);
  result.nodes = labels.size();
  if (request.dry_run) co_return result;
  // Also without changes, because an earlier attempt may not have waited. A node takes in a log entry as a whole.
  KR_CO_TRY(result.behind, co_await access::wait_until_applied(nodes, deps.metadata, *deps.cluster.followed,
                                                               metadata::kDocuments.of()));
  co_return result;
}

net::Task<policy::Export> export_policy(const PolicyDeps& deps, const http::RequestHead& head,
                                        policy::ExportQuery query) {
  KR_CO_TRY(const auto snapshot, co_await deps.policy.current());
  const policy::Author caller = access::author_of(deps.gate, head);
  const auto make = [&] { return policy::make_export(*snapshot, query, caller); };
  co_return co_await deps.pool.run(make);
}

}  // namespace

void add_policy_routes(http::Router& router, const PolicyDeps& deps) {
  const api::Binder serve(router, deps);
  serve(api::kTeams.apply_policy, apply_documents);
  serve(api::kTeams.export_policy, export_policy);
}

}  // namespace kraken::admin

#include "src/node/health/diagnosis.h"

#include <algorithm>

#include "consensus/group/node.h"
#include "src/api/admin.h"
#include "src/api/binder.h"
#include "src/base/events.h"
#include "src/base/human.h"
#include "src/net/deadline.h"
#include "src/node/health/peer_watch.h"
#include "src/node/metadata/client.h"

namespace kraken::health {
namespace {

net::Task<admin::Events> latest_events(bool of_this_node, const StatusDeps& deps, api::Limit request) {
  if (request.limit == 0) co_return fail(Code::kInvalidArgument, "limit must be a positive number");
  peers::Responses<admin::Events> answers;
  admin::Events& own = answers.values.emplace_back();
  for (const events::Event& event : events::recent())
    own.events.push_back({to_rfc3339(event.time), deps.self, event.code, event.subject, event.text});
  if (!of_this_node) {
    KR_CO_TRY(answers, co_await deps.nodes->call_all(api::kStatus.node_events(request), peers::ready(own)));
  }
  std::multimap<std::pair<std::string, std::string>, admin::NodeEvent> by_time;
  for (const admin::Events& node : answers.values)
    for (const admin::NodeEvent& event : node.events) by_time.emplace(std::pair(event.time, event.node), event);
  while (by_time.size() > request.limit) by_time.erase(by_time.begin());
  admin::Events all{.unanswered = answers.unanswered()};
  for (auto& [time, event] : by_time) all.events.push_back(std::move(event));
  co_return all;
}

net::Task<void> commit_and_read(const StatusDeps& deps) {
  if (const std::string why = deps.condition().not_ready.text; !why.empty())
    co_return fail(Code::kUnavailable, "{}", why);
  metadata::ShardId shard = deps.metadata->shards().at(0);
  for (const group::ShardStatus& led : deps.groups->status())
    if (led.serving && led.shard != group::kSystemShard) shard = led.shard;
  KR_CO_CHECK(co_await deps.metadata->tick(shard));
  KR_CO_CHECK(co_await deps.metadata->time(shard, metadata::Read::kLinearizable));
  co_return Result<>();
}

net::Task<admin::Checks> own_check(const StatusDeps& deps) {
  const MonotonicTime start = system_clock().monotonic();
  const auto done = co_await net::with_deadline(std::chrono::seconds(4), commit_and_read(deps), "commit and read");
  const double took = in_seconds(system_clock().monotonic() - start);
  co_return admin::Checks{.nodes = {{deps.self, done.has_value(), done ? "" : done.error().detail, took}}};
}

net::Task<admin::Checks> all_checks(const StatusDeps& deps) {
  KR_CO_TRY(const auto answers, co_await deps.nodes->call_all(api::kStatus.check_node(), own_check(deps)));
  admin::Checks all;
  for (const admin::Checks& node : answers.values) std::ranges::copy(node.nodes, std::back_inserter(all.nodes));
  for (const auto& [label, error] : answers.errors) all.nodes.push_back({label, false, error.detail});
  std::ranges::sort(all.nodes, {}, &admin::NodeCheck::node);
  co_return all;
}

}  // namespace

void add_diagnosis_routes(http::Router& router, const StatusDeps& deps) {
  const api::Binder serve(router, std::cref(deps));
  serve(api::kStatus.events, std::bind_front(latest_events, false));
  serve(api::kStatus.node_events, std::bind_front(latest_events, true));
  serve(api::kStatus.check, all_checks);
  serve(api::kStatus.check_node, own_check);
  serve(api::kStatus.peer,
        [](const StatusDeps& node, api::Status::OfAgents of) { return peer_summary(node, of.agents); });
}

}  // namespace kraken::health

// Usage, quotas, and cancelling uploads.

#include "config/values.h"
#include "src/core/repository_pattern.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"
#include "src/node/blobs/receiving/uploads.h"
#include "src/node/policy/commands.h"
#include "src/node/teams/routes.h"

namespace kraken::teams {
namespace {

using http::RequestHead;

net::Task<UsageReport> get_usage(Context& context, const RequestHead& head, api::Teams::Quota request) {
  return context.reporter.report(head, request.repositories);
}
net::Task<UsageReport> get_traffic(Context& context) { return context.reporter.own_traffic(); }

net::Task<Applied> set_quota(Context& context, const RequestHead& head, api::Teams::Quota request) {
  const std::string pattern = request.repositories;
  KR_CO_CHECK(RepositoryPattern::parse(pattern));
  const auto row = metadata::kQuotas.of(pattern);
  if (head.method == http::Method::kDelete) co_return co_await remove_row(context, row, pattern + " had no quota");
  KR_CO_TRY(const std::uint64_t bytes, config::parse_bytes(request.size));
  const auto set = [bytes](std::optional<std::string>& text) {
    text = metadata::to_setting(bytes);
    return Result<>();
  };
  KR_CO_CHECK(co_await policy::edit_row(context.metadata.settings(), row, set));
  KR_CO_TRY(Applied applied, co_await await_nodes(context, row));
  const std::string example = pattern.substr(0, pattern.find('*')) + (pattern.contains('*') ? "x" : "");
  const backend::Backends* const backends = context.service.deps.backends;
  if (const auto* place = backends != nullptr ? backends->for_blobs(example) : nullptr;
      place != nullptr && !place->is_written)
    applied.warning =
        "a quota limits only what is pushed; cached images show in `kraken usage`, and eviction bounds them";
  if (!pattern.contains('*') && !pattern.contains('/'))
    applied.warning = fmt::format("this covers only the repository {0}; a team is '{0}/**'", pattern);
  co_return applied;
}

net::Task<CancelledUploads> cancel_here(Context& context, api::Teams::Subject request) {
  constexpr std::size_t kCancelsAtOnce = 1024;
  std::vector<net::Task<>> cancels;
  // An upload that is receiving ends with its next bytes instead.
  for (const UploadId& id : context.service.quotas.cancel(request.subject))
    cancels.push_back(net::with_deadline(std::chrono::seconds(2), context.blobs.uploads.cancel_upload(id)));
  co_return CancelledUploads{(co_await net::parallel(std::move(cancels), kCancelsAtOnce)).size()};
}

net::Task<CancelledUploads> cancel_uploads(Context& context, api::Teams::Subject request) {
  const std::string name = request.subject;
  if (name.empty()) co_return fail(Code::kInvalidArgument, "name a subject, as `kraken usage` shows it");
  const std::string subject = name.contains(':') || name == access::kAnyone ? name : "user:" + name;
  KR_CO_TRY(const auto nodes, co_await context.nodes.call_all(api::kTeams.cancel_node_uploads({subject}),
                                                              cancel_here(context, {subject})));
  CancelledUploads all{.unanswered = nodes.unanswered()};
  for (const CancelledUploads& node : nodes.values) all.uploads += node.uploads;
  co_return all;
}

}  // namespace

void add_usage_routes(const Binder& serve) {
  serve(api::kTeams.usage, get_usage);
  serve(api::kTeams.node_traffic, get_traffic);
  serve(api::kTeams.set_quota, set_quota);
  serve(api::kTeams.remove_quota, set_quota);
  serve(api::kTeams.cancel_uploads, cancel_uploads);
  serve(api::kTeams.cancel_node_uploads, cancel_here);
}

}  // namespace kraken::teams

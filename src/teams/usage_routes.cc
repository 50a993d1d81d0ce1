// Usage, quotas, and cancelling uploads.

#include "config/values.h"
#include "http/url.h"
#include "src/core/repository_pattern.h"
#include "src/net/deadline.h"
#include "src/teams/routes.h"

namespace kraken::teams {
namespace {

using http::RequestHead;

net::Task<UsageReport> get_usage(Context& context, const RequestHead& head) {
  return context.reporter.report(head, parameter(head, "repositories"));
}
net::Task<UsageReport> get_traffic(Context& context, const RequestHead& /*head*/) {
  return context.reporter.own_traffic();
}

net::Task<Applied> set_quota(Context& context, const RequestHead& head) {
  const std::string pattern = parameter(head, "repositories");
  KR_CO_CHECK(RepositoryPattern::parse(pattern));
  if (head.method == http::Method::kDelete)
    co_return co_await set_row(context, kQuotaRows + pattern, std::nullopt, pattern + " had no quota");
  KR_CO_TRY(const std::uint64_t bytes, config::parse_bytes(parameter(head, "size")));
  KR_CO_TRY(Applied applied, co_await set_row(context, kQuotaRows + pattern, std::to_string(bytes)));
  if (!pattern.contains('*') && !pattern.contains('/'))
    applied.warning = fmt::format("this covers only the repository {0}; a team is '{0}/**'", pattern);
  co_return applied;
}

net::Task<CancelledUploads> cancel_here(Context& context, std::string subject) {
  constexpr std::size_t kCancelsAtOnce = 1024;
  std::vector<net::Task<>> cancels;
  // An upload that is receiving ends with its next bytes instead.
  for (const UploadId& id : context.service.quotas.cancel(subject))
    cancels.push_back(net::with_deadline(std::chrono::seconds(2), context.blobs.cancel_upload(id)));
  co_return CancelledUploads{(co_await net::parallel(std::move(cancels), kCancelsAtOnce)).size()};
}

net::Task<CancelledUploads> cancel_uploads(Context& context, const RequestHead& head) {
  const std::string name = parameter(head, "subject");
  if (name.empty()) co_return fail(Code::kInvalidArgument, "name a subject, as `kraken usage` shows it");
  const std::string subject = name.contains(':') || name == access::kAnyone ? name : "user:" + name;
  if (head.query("scope") == "node") co_return co_await cancel_here(context, subject);
  const admin::Question question{http::Method::kDelete, "/uploads?scope=node&subject=" + http::query_escape(subject)};
  KR_CO_TRY(const auto nodes, co_await admin::ask_nodes(context.cluster, question, cancel_here(context, subject)));
  CancelledUploads all{.unanswered = nodes.unanswered()};
  for (const CancelledUploads& node : nodes.values) all.uploads += node.uploads;
  co_return all;
}

}  // namespace

void add_usage_route(http::Router& router, Context& context) {
  router.add(http::Method::kGet, "/usage", http::Need::a_name(), handler(context, get_usage));
}

void add_quota_routes(http::Router& router, Context& context) {
  for (const auto method : {http::Method::kPut, http::Method::kDelete})
    router.add(method, "/quotas", http::Need::a_node(), handler(context, set_quota));
  router.add(http::Method::kDelete, "/uploads", http::Need::a_node(), handler(context, cancel_uploads));
  router.add(http::Method::kGet, "/internal/v1/traffic", http::Need::a_node(), handler(context, get_traffic));
}

}  // namespace kraken::teams

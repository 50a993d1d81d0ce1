// The admin port's /backup and /scrub routes (docs/reference/http-api.md).

#include "src/jobs/routes.h"

#include "config/values.h"
#include "http/router.h"
#include "src/backup/content.h"
#include "src/backup/messages.h"
#include "src/backup/service.h"
#include "src/blobs/upkeep/hash_scrubber.h"

namespace kraken::backup {
namespace {

Result<Request> request_of(const http::RequestHead& head) {
  Request request;
  std::string invalid;
  request.fields([&]<class T>(const char* key, T& member) {
    const auto text = head.query(key);
    if (!text) return;
    Result<T> value;
    if constexpr (std::is_same_v<T, std::string>) {
      value = *text;
    } else if constexpr (std::is_same_v<T, bool>) {
      value = config::parse_boolean(*text);
    } else {
      value = config::parse_integer(*text);
    }
    if (!value) invalid = fmt::format("invalid {}: {}", key, value.error().detail);
    member = value.value_or(T());
  });
  if (!invalid.empty()) return fail(Code::kInvalidArgument, "{}", invalid);
  return request;
}

net::Task<> run_operation(Service& service, const Cluster& cluster, net::FilePool& pool, Request request,
                          jobs::Run& run) {
  const std::string operation = run.record.subject;
  Job job(cluster, pool, std::move(request), &run);
  const auto result = co_await service.run(operation, job);
  run.set_result(last_event(operation, cluster.label, job.request.dry_run, result));
  KR_CO_CHECK(result);
  for (const auto& field : result->items())
    if (field.value().is_number_unsigned()) run.record.counts[field.key()] = field.value();
  run.record.phase.clear();
  if (const auto problems = result->value("problems", std::vector<std::string>());
      !problems.empty() && !job.request.dry_run)
    co_return fail(Code::kCorrupt, "{}", problems.front());
  co_return Result<>();
}

net::Task<> post_operation(http::Exchange& exchange, Service& service, const Cluster& cluster, net::FilePool& pool) {
  KR_CO_TRY(const Request request, request_of(exchange.request()));
  const std::string operation = exchange.param(0).substr(0, 64);
  const jobs::Record record{.kind = "backup",
                            .subject = operation,
                            .dry_run = request.dry_run,
                            .is_listed = operation != "ls" && operation != "cancel"};
  co_return co_await jobs::serve(
      exchange, cluster.runner, record,
      std::bind_front(run_operation, std::ref(service), std::cref(cluster), std::ref(pool), request));
}

/// Settings are not served: every node has them.
net::Task<> get_shard(http::Exchange& exchange, const Cluster& cluster, net::FilePool& pool) {
  KR_CO_TRY(const std::uint64_t shard, config::parse_integer(exchange.request().query("shard").value_or("")));
  KR_CO_TRY(const std::uint64_t rows, config::parse_integer(exchange.request().query("rows").value_or("")));
  if (shard == 0 || shard > cluster.metadata.shards().count() || rows > std::to_underlying(Rows::kBlobs))
    co_return fail(Code::kInvalidArgument, "invalid shard or rows");
  Job job(cluster, pool, {}, nullptr);
  KR_CO_TRY(const Part part,
            co_await export_local(job, metadata::ShardId(static_cast<std::uint16_t>(shard)), static_cast<Rows>(rows)));
  if (part->size() == 0) co_return co_await exchange.reply(200);
  co_return co_await exchange.reply_file(200, {{"Content-Type", "application/zstd"}}, part->fd(), 0, part->size());
}

net::Task<> post_scrub_blob(http::Exchange& exchange, const Cluster& cluster) {
  KR_CO_TRY(const Request request, request_of(exchange.request()));
  KR_CO_TRY(const Digest digest, Digest::parse(exchange.param(0)));
  KR_CO_TRY(const auto found, co_await cluster.scrubber.check(digest, !request.dry_run));
  co_return co_await exchange.reply(200, {{"Content-Type", "text/plain"}}, std::string(name(found)));
}

}  // namespace

void Service::add_routes(http::Router& router, std::function<std::vector<AgentAddress>()> agents) {
  router.add(http::Method::kPost, "/backup/<operation>", http::Need::a_node(),
             [this](http::Exchange& exchange) { return post_operation(exchange, *this, cluster_, pool_); });
  router.add(http::Method::kPost, "/scrub", http::Need::a_node(), [this](http::Exchange& exchange) {
    cluster_.scrubber.request();
    return exchange.reply(200);
  });
  router.add(http::Method::kPost, "/scrub/<digest>", http::Need::a_node(),
             [this](http::Exchange& exchange) { return post_scrub_blob(exchange, cluster_); });
  router.add(http::Method::kGet, "/backup/shard", http::Need::a_node(),
             [this](http::Exchange& exchange) { return get_shard(exchange, cluster_, pool_); });
  router.add(http::Method::kGet, "/backup/agents", http::Need::a_node(), [agents](http::Exchange& exchange) {
    return exchange.reply(200, {{"Content-Type", "application/json"}}, json_text(encode_json(agents())));
  });
}

}  // namespace kraken::backup

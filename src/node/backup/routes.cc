// The admin port's /backup and /scrub routes (docs/reference/http-api.md).

#include "src/node/jobs/routes.h"

#include "src/api/admin.h"
#include "src/api/binder.h"
#include "src/api/messages/backup.h"
#include "src/node/backup/content.h"
#include "src/node/backup/service.h"
#include "src/node/blobs/upkeep/hash_scrubber.h"

namespace kraken::backup {
namespace {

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

net::Task<> post_operation(Service& service, net::FilePool& pool, const Cluster& cluster, http::Exchange& exchange,
                           Request request) {
  const std::string operation = request.operation.substr(0, 64);
  const jobs::Record record{.kind = "backup",
                            .subject = operation,
                            .dry_run = request.dry_run,
                            .is_listed = operation != "ls" && operation != "cancel"};
  co_return co_await jobs::serve(
      exchange, cluster.runner, record,
      std::bind_front(run_operation, std::ref(service), std::cref(cluster), std::ref(pool), request));
}

/// Settings are not served: every node has them.
net::Task<> get_shard(net::FilePool& pool, const Cluster& cluster, http::Exchange& exchange,
                      api::Backup::Shard request) {
  const auto [shard, rows] = request;
  if (shard == 0 || shard > cluster.metadata.shards().count() || rows > std::to_underlying(Rows::kBlobs))
    co_return fail(Code::kInvalidArgument, "invalid shard or rows");
  Job job(cluster, pool, {}, nullptr);
  KR_CO_TRY(const Part part,
            co_await export_local(job, metadata::ShardId(static_cast<std::uint16_t>(shard)), static_cast<Rows>(rows)));
  if (part->size() == 0) co_return co_await exchange.reply(200);
  co_return co_await exchange.reply_file(200, {{"Content-Type", "application/zstd"}}, part->fd(), 0, part->size());
}

net::Task<std::string> scrub_blob(const Cluster& cluster, api::Repair::Scrub request) {
  KR_CO_TRY(const Digest digest, Digest::parse(request.digest));
  KR_CO_TRY(const auto found, co_await cluster.scrubber.check(digest, !request.dry_run));
  co_return std::string(name(found));
}

std::string scrub_node(const Cluster& cluster) {
  cluster.scrubber.request();
  return {};
}

}  // namespace

void Service::add_routes(http::Router& router, std::function<std::vector<AgentAddress>()> agents) {
  const api::Binder serve(router, std::cref(cluster_));
  serve(api::kBackup.run, std::bind_front(post_operation, std::ref(*this), std::ref(pool_)));
  serve(api::kRepair.scrub_node, scrub_node);
  serve(api::kRepair.scrub_blob, scrub_blob);
  serve(api::kBackup.export_shard, std::bind_front(get_shard, std::ref(pool_)));
  serve(api::kBackup.agents, [agents](const Cluster&) { return api::AgentAddresses{agents()}; });
}

}  // namespace kraken::backup

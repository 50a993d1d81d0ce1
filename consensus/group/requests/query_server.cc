#include "consensus/group/requests/query_server.h"

#include "consensus/group/requests/checked_view.h"
#include "src/base/codec.h"

namespace kraken::group {

std::optional<std::string> QueryServer::run(ShardId shard, std::string_view query, const ReadView& view,
                                            std::uint32_t read_epoch) const {
  if (read_epoch == 0) return std::nullopt;
  const CheckedView rows(*view.rows);
  std::string result = context_.applier.machine().query(shard, query, rows, view.now);
  if (!rows.whole()) {
    context_.post(corrupt_);
    // A single node has nobody to ask, and its result reports the error.
    if (!topology_.single_node()) return std::nullopt;
  }
  if (replicas_.read_epoch(shard) != read_epoch) return std::nullopt;
  return result;
}

void QueryServer::serve(const Origin& origin, const Replica& replica, Request request) {
  const ShardId shard = replica.shard;
  Writer header;
  if (request.kind == Request::Kind::kQueryStale)
    header.u64(raft::raw(context_.applier.applied(shard))).i64(replicas_.staleness(replica).count());
  auto compute = [this, shard, epoch = replicas_.read_epoch(shard), prefix = std::move(header).take(),
                  query = std::move(request.body)]() -> Reply {
    auto result = run(shard, query, views_.make(shard), epoch);
    if (!result) return {.outcome = Reply::Outcome::kNotReplica};
    return {.outcome = Reply::Outcome::kDone, .result = prefix + std::move(*result)};
  };
  if (request.kind != Request::Kind::kQuery) return router_.reply_from_worker(origin, std::move(compute));
  auto pending = std::make_shared<Pending>();
  pending->deadline = context_.now() + std::chrono::milliseconds(request.patience_ms);
  pending->finish = [this, origin, then = std::move(compute)](Result<std::string> ready) mutable {
    if (ready) return router_.reply_from_worker(origin, std::move(then));
    router_.reply(origin, {.outcome = ready.error().code == Code::kNotLeader ? Reply::Outcome::kNotReplica
                                                                             : Reply::Outcome::kOverloaded});
    context_.request_turn();
  };
  client_.read(shard, std::move(pending));
}

}  // namespace kraken::group

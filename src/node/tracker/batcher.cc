#include "src/node/tracker/batcher.h"

#include <utility>

#include "src/base/log.h"
#include "src/base/metrics.h"
#include "src/node/metadata/pages.h"

namespace kraken::tracker {

namespace {

metrics::Counter& batches(const char* result) {
  return metrics::counter("kr_tracker_peer_batches_total", "Batches of peer announcements proposed to the Raft log, by result",
                          {{"result", result}});
}

}  // namespace

PeerIndexOptions index_options(const metadata::Shards& shards) {
  PeerIndexOptions options;
  options.groups = shards.count();
  options.group_of = [shards](const Digest& digest) {
    return static_cast<std::size_t>(shards.of(digest).value() - shards.at(0).value());
  };
  return options;
}

void PeerFeed::peers_changed(metadata::ShardId, std::span<const metadata::state::NamedPeer> peers, Duration now) {
  for (const auto& peer : peers)
    index_.committed(
        {peer.infohash, peer.peer_id, peer.row.ip, peer.row.port, peer.row.complete, peer.row.expires - now});
}

void PeerFeed::restored(metadata::ShardId shard, const kv::View&) { restored_again(shard); }

void PeerFeed::restored_again(metadata::ShardId shard) {
  const std::lock_guard lock(mutex_);
  restored_.insert(shard);
  any_restored_ = true;
}

std::vector<metadata::ShardId> PeerFeed::take_restored() {
  if (!any_restored_) return {};
  const std::lock_guard lock(mutex_);
  any_restored_ = false;
  const auto shards = std::exchange(restored_, {});
  return {shards.begin(), shards.end()};
}

Batcher::Batcher(BatcherOptions options, PeerIndex& index, PeerFeed& feed, metadata::Client& metadata,
                 net::Workers& workers, net::Executor executor)
    : options_(options),
      index_(index),
      feed_(feed),
      metadata_(metadata),
      in_flight_(index.groups(), false),
      scope_(workers, std::move(executor)) {
  for (const char* result : {"committed", "failed"}) batches(result);  // served from the start
  scope_.add({.name = "tracker.batcher", .step = [this] { return tick(); }, .every = options_.tick});
}

net::Task<> Batcher::tick() {
  index_.sweep();
  for (const auto shard : feed_.take_restored()) scope_.spawn("tracker.reload", reload(shard));
  if (!index_.has_pending()) co_return Result<>{};
  // In turn, so that the shards behind a full house are not always the same ones.
  const std::size_t groups = index_.groups();
  for (std::size_t i = 0; i < groups && sending_ < options_.in_flight_max; ++i) {
    const std::size_t group = (next_group_ + i) % groups;
    if (in_flight_[group]) continue;
    auto batch = index_.take_batch(group, options_.batch_bytes_max);
    if (batch.empty()) continue;
    in_flight_[group] = true;
    ++sending_;
    scope_.spawn("tracker.batch", send(group, std::move(batch)));
  }
  next_group_ = (next_group_ + 1) % groups;
  co_return Result<>{};
}

net::Task<> Batcher::send(std::size_t group, std::vector<PeerRecord> batch) {
  metadata::state::PeerBatch command;
  command.records.reserve(batch.size());
  for (const auto& record : batch) {
    command.records.push_back({record.infohash, record.peer_id, record.ip, record.port, record.complete, record.ttl});
  }
  const auto shard = metadata_.shards().at(static_cast<std::uint32_t>(group));
  const auto done = co_await metadata_.announce(shard, std::move(command));
  in_flight_[group] = false;
  --sending_;
  batches(done ? "committed" : "failed").add();
  if (!done) {
    index_.not_committed(batch);
    log::debug("tracker.batch_failed", "shard={} records={} error=\"{}\"", shard.value(), batch.size(),
               done.error().detail);
  }
  co_return Result<>{};
}

net::Task<> Batcher::reload(metadata::ShardId shard) {
  for (metadata::Pages pages(metadata_, shard, metadata::state::ListPeers(), metadata::Read::kLocal); pages.has_next();) {
    const auto page = co_await pages.next();
    if (!page) {
      feed_.restored_again(shard);  // the next tick tries again
      co_return Result<>{};
    }
    for (const auto& peer : page->peers) {
      index_.committed(
          {peer.infohash, peer.peer_id, peer.row.ip, peer.row.port, peer.row.complete, peer.row.expires - page->now});
    }
  }
  co_return Result<>{};
}

net::Task<> Batcher::tick_and_wait() {
  KR_CO_CHECK(co_await tick());
  while (scope_.size() > 0) KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(1)));
  co_return Result<>{};
}

}  // namespace kraken::tracker

#pragma once
// Which hosts have pulled which manifests, and when (docs/design/pulls.md). A node collects the pulls that it hears of,
// and writes them to each shard at most once per interval, many in an entry. What waits when it is killed is lost.
//
// Threads: any. Lifetime: the Workers stop before the references go.

#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "src/base/metrics.h"
#include "src/core/pull.h"
#include "src/net/event.h"
#include "src/net/loop.h"
#include "src/net/workers.h"
#include "src/node/metadata/client.h"

namespace kraken::upkeep {

inline constexpr std::chrono::days kPullsKept{30};
/// Pairs of a host and a manifest in each shard. The oldest make room.
inline constexpr std::uint64_t kPullsPerShardMax = 100'000;

class PullRecord {
 public:
  struct Options {
    Duration look_interval = std::chrono::seconds(1);
    Duration write_interval = std::chrono::seconds(10);  // at least, between two writes to a shard
    Duration last_write = std::chrono::seconds(2);       // what stopping may take
    std::size_t waiting_max = 100'000;                   // further pulls are dropped
    std::uint64_t rows_max = kPullsPerShardMax;
  };
  /// Stopping `workers` writes what waits, unless that takes too long.
  PullRecord(Options options, metadata::Client& metadata, net::Workers& workers, net::Loop& loop);

  /// Neither waits nor fails.
  void add(const Pull& pull);
  /// Returns when all that was added before is written. What cannot be written goes on waiting.
  net::Task<void> write();
  /// Whether this node has dropped a pull within kPullsKept, as far as it remembers.
  bool has_dropped() const;

 private:
  using Image = std::pair<Repository, Digest>;
  struct Batch {
    std::map<std::pair<Image, std::string>, metadata::state::HostPull> hosts;
    std::map<Image, std::uint64_t> images;
    std::size_t size() const { return hosts.size() + images.size(); }
  };

  /// REQUIRES for these two: mutex_ is held.
  void queue(metadata::state::HostPull pull);
  void queue(const metadata::state::ImagePull& pull);
  net::Task<void> write_shards(bool only_due);
  net::Task<void> write_shard(metadata::ShardId shard);
  metadata::state::RecordPulls take(metadata::ShardId shard);

  const Options options_;
  metadata::Client& metadata_;
  const net::Executor loop_;
  metrics::Counter& written_;
  metrics::Counter& dropped_;
  metrics::Counter& entries_;
  net::Semaphore writing_{1, 64};                          // on loop_
  std::map<metadata::ShardId, MonotonicTime> rest_until_;  // on loop_
  mutable std::mutex mutex_;                               // guards the next three
  std::map<metadata::ShardId, Batch> waiting_;
  std::size_t waiting_count_ = 0;
  std::optional<MonotonicTime> dropped_at_;
  net::WorkerScope scope_;  // last
};

struct RecordedPulls {
  std::vector<metadata::state::HostPull> pulls;
  std::optional<WallTime> cut = {};  // pulls up to then may have been dropped for lack of room
};
/// Those within kPullsKept.
net::Task<RecordedPulls> recorded_pulls(metadata::Client& metadata, Digest manifest);
/// When each of at most kPageMax manifests was last pulled, if that is recorded.
net::Task<std::vector<std::optional<WallTime>>> last_pulled(metadata::Client& metadata, Repository repository,
                                                            std::vector<Digest> manifests);
/// Writes remove expired pulls too. This does so in a shard that gets none.
net::Task<void> expire_pulls(metadata::Client& metadata, metadata::ShardId shard);

}  // namespace kraken::upkeep

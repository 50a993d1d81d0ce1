#pragma once
// Seeding: tells the trackers which blobs this agent has whole. The layers of one pull are reported together; until
// then the agent is listed as their downloader, so peers find it anyway. The whole cache is reported every half hour.
// Threads: any.

#include <functional>
#include <mutex>
#include <set>

#include "src/agent/cache/storage.h"
#include "src/agent/cluster/cluster.h"
#include "src/net/workers.h"

namespace kraken::agent {

class Seeding {
 public:
  /// Blobs up to `direct_max` bytes come from the nodes, and are not worth a record. The references outlive it.
  Seeding(Cluster& cluster, Storage& storage, std::uint64_t direct_max)
      : cluster_(cluster), storage_(storage), direct_max_(direct_max) {}

  void downloading(const Digest& digest);
  void completed(Cluster::Seed seed);
  /// The trackers may not know the cache: this agent has started or moved, or they were unreachable. A whole fleet can
  /// notice that at once, so the delay is random and grows with `fleet_size`.
  void refresh_soon();
  /// Agents per node. The highest value counts, because a restarted node has heard of few.
  void set_fleet_size(std::size_t agents);

  /// The worker that reports. `self` is called on its loop.
  net::Worker worker(std::function<PeerInfo()> self);

 private:
  net::Task<std::vector<Cluster::Seed>> cached_seeds();
  Duration time_until_due();
  net::Task<void> announce_if_due(std::function<PeerInfo()> self);
  /// REQUIRES for these two: mutex_ is held.
  void schedule_refresh();
  MonotonicTime random_time(Duration from, Duration to);

  Cluster& cluster_;
  Storage& storage_;
  const std::uint64_t direct_max_;
  net::Event changed_;
  std::mutex mutex_;  // guards the rest
  Rng rng_{random_seed()};
  std::size_t fleet_size_ = 0;
  std::set<Digest> downloading_;  // since the last report, so a failed download delays only one
  std::vector<Cluster::Seed> completed_;
  MonotonicTime report_by_ = MonotonicTime::max();
  MonotonicTime report_at_ = MonotonicTime::max();
  MonotonicTime refresh_at_ = MonotonicTime::max();
};

}  // namespace kraken::agent

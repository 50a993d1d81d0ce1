#pragma once
// SmallBlobs: blobs that come straight from a holder, by one request however many clients want them. The time for such
// a blob is all round trips and file names, so the smallest go to the client before they go to the disk. Threads: any
// loop.

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "src/agent/cache/storage.h"
#include "src/agent/cluster/cluster.h"
#include "src/net/event.h"
#include "src/net/scope.h"
#include "src/p2p/scheduler.h"

namespace kraken::agent {

class SmallBlobs {
 public:
  using Bytes = std::shared_ptr<const std::string>;
  using Sums = std::shared_ptr<const MetaInfo>;

  /// All four outlive it; `scope` has stopped before it goes.
  SmallBlobs(Storage& storage, Cluster& cluster, p2p::Scheduler& scheduler, net::Scope& scope)
      : storage_(storage), cluster_(cluster), scheduler_(scheduler), scope_(scope) {}

  /// Checked against its digest, and kept in the cache where there is room. With `metainfo`, which may be null,
  /// neighbours can have it from here. kTooLarge beyond `bytes_max`.
  net::Task<Bytes> fetch(std::string ns, Digest digest, std::uint64_t bytes_max, Sums metainfo);
  /// One that came with another answer, and was checked against its digest: as if it had just been fetched.
  void take(const Digest& digest, std::string content, Sums metainfo = nullptr);
  /// The same for one of many: waits for the download limit, and until it is in the cache.
  net::Task<void> store(std::string content, Sums metainfo);
  /// One that is about to come or is being written, or null. Asked before the cache, so that one which has just been
  /// written is found there.
  net::Task<Bytes> find(Digest digest);
  /// Until no such blob is on its way into the cache.
  net::Task<void> wait_kept(Digest digest);

 private:
  struct Flight {
    net::Event changed;
    // Guarded by mutex_; each is set once.
    std::optional<Result<Bytes>> result;
    bool has_ended = false;
  };
  using FlightPtr = std::shared_ptr<Flight>;

  FlightPtr flight_of(const Digest& digest);
  /// The blob's flight, and whether the caller has just begun it, and so has to `land` and `end` it.
  std::pair<FlightPtr, bool> join(const Digest& digest);
  net::Task<Bytes> land(FlightPtr flight, std::string ns, Digest digest, std::uint64_t bytes_max);
  void settle(Flight& flight, const Digest& digest, const Result<Bytes>& result);
  void end(Flight& flight, const Digest& digest);
  net::Task<void> wait(FlightPtr flight, bool until_ended, Duration timeout);
  net::Task<void> keep(FlightPtr flight, Digest digest, Bytes bytes, Sums metainfo);
  net::Task<void> keep_later(FlightPtr flight, Digest digest, Bytes bytes, Sums metainfo);
  bool has_few();

  Storage& storage_;
  Cluster& cluster_;
  p2p::Scheduler& scheduler_;
  net::Scope& scope_;
  std::mutex mutex_;
  std::map<Digest, FlightPtr> flights_;
};

}  // namespace kraken::agent

#pragma once
// Tells the store's ledger which blobs may go, and evicts them, least recently read first. BackendCache::evict has the
// last word on each; a read brings it back.
//
//   unread for `idle`            blobs that durable backends have
//   from `above` to `down_to`    those and cached upstream blobs, unless they were just read
//   the ledger needs space       the same, however recently read
//
// Threads: one loop. Lifetime: the Workers stop before the references go.

#include <cstdint>
#include <functional>
#include <set>

#include "src/base/clock.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "src/net/workers.h"
#include "src/node/blobs/service.h"
#include "src/node/blobs/upkeep/evictable.h"
#include "src/node/blobs/upkeep/strays.h"
#include "src/node/metadata/client.h"
#include "storage/blob/store.h"

namespace kraken::blobs {

struct EvictorOptions {
  std::uint32_t above = 90;  // percent of the disk; 0: never for want of room
  std::uint32_t down_to = 80;
  Duration idle{};                              // 0: however long nobody reads it
  Duration interval = std::chrono::minutes(1);  // between two checks of the above
  const backend::Backends* backends = nullptr;  // required
  std::function<net::Task<std::set<Digest>>()> pinned;
  std::function<Orphans()> orphans = [] { return Orphans::kGo; };  // may block
};

class Evictor {
 public:
  Evictor(EvictorOptions options, metadata::Client& metadata, Service& blobs, blob::Store& store, net::FilePool& pool,
          net::Workers& workers, net::Loop& loop);

 private:
  struct Scan;

  net::Task<> step();
  /// Carries out the ledger's plans, until it has none.
  net::Task<> serve();
  /// Evicts all of them, or none if one turns out to have to stay.
  net::Task<> evict_all(std::vector<blob::Cached> victims);
  net::Task<bool> may_go(Digest digest, const std::set<Digest>& pinned);
  /// Returns the bytes freed. If it fails, the ledger no longer counts on the blob.
  net::Task<std::uint64_t> evict(blob::Cached blob, Evictable what);
  net::Task<std::uint64_t> evict_stray(Digest digest, Evictable what);

  /// Applies the thresholds and the idle time.
  net::Task<> trim();
  /// The bytes that have to go for the threshold. Tells the disk whether any do.
  std::uint64_t excess() const;
  /// Nobody has read a blob for `idle` if not since then; none while this process is younger than that. Counted from
  /// the start by the monotonic clock, so that a wall clock that jumps makes nothing old.
  std::optional<WallTime> idle_before() const;

  net::Task<> survey();
  net::Task<> scan_shard(Scan& scan, metadata::ShardId shard);
  net::Task<> scan_strays(Scan& scan);
  /// Returns false while the node has never had a backend.
  bool look_at_backends();
  /// Whether the record lets this store's copy go, unless it is pinned.
  net::Task<bool> is_refetchable(Scan& scan, Digest digest, const metadata::BlobRow& row);

  const EvictorOptions options_;
  metadata::Client& metadata_;
  Service& blobs_;
  blob::Store& store_;
  blob::Ledger& ledger_ = store_.ledger();
  net::FilePool& pool_;
  bool has_begun_ = false;
  bool has_upstream_ = false;  // A reload can change it, so each step looks again.
  const MonotonicTime began_ = system_clock().monotonic();
  const WallTime began_wall_ = system_clock().wall();
  MonotonicTime next_trim_ = began_ + options_.interval;
  Strays strays_{store_, metadata_, pool_, options_.orphans};
  bool has_surveyed_ = false;
  bool has_walked_ = false;        // to find the strays of earlier processes
  std::size_t first_doubted_ = 0;  // see `is_refetchable`
  net::WorkerScope scope_;         // last
};

}  // namespace kraken::blobs

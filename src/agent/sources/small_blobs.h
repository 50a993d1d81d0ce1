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
#include "src/net/single_flight.h"
#include "src/p2p/scheduler.h"

namespace kraken::agent {

class SmallBlobs {
 public:
  using Bytes = std::shared_ptr<const std::string>;
  using Sums = std::shared_ptr<const MetaInfo>;

  /// All three outlive it; `scope` has stopped before it goes.
  SmallBlobs(Storage& storage, p2p::Scheduler& scheduler, net::Scope& scope)
      : storage_(storage), scheduler_(scheduler), scope_(scope) {}

  /// Checked against its digest, and kept in the cache where there is room. With `metainfo`, which may be null,
  /// neighbours can have it from here. kTooLarge beyond `bytes_max`.
  net::Task<Bytes> fetch(std::string ns, Digest digest, std::uint64_t bytes_max, Sums metainfo);
  /// One that came with another answer, and was checked against its digest: as if it had just been fetched.
  void take(const Digest& digest, std::string content, Sums metainfo = nullptr);
  /// Takes one blob of a bundle. It waits for the download limit, and until the blob is in the cache.
  net::Task<void> store(std::string content, Sums metainfo);
  /// One that is being written, or null. Asked before the cache, so that one which has just been written is found
  /// there.
  Bytes find(const Digest& digest) const;
  /// Until no such blob is on its way into the cache.
  net::Task<void> wait_kept(Digest digest);

 private:
  struct Unwritten {
    Bytes bytes;
  };
  using Writes = net::SingleFlight<Digest, void, Unwritten>;

  net::Task<Bytes> download(std::string ns, Digest digest, std::uint64_t bytes_max, Sums metainfo);
  Writes::FlightPtr keep(const Digest& digest, Bytes bytes, Sums metainfo, Duration delay);
  net::Task<void> write(Digest digest, Sums metainfo, Duration delay, Writes::FlightPtr flight);
  bool is_stored(const Digest& digest) const { return storage_.cached_bytes(digest) || storage_.has_part(digest); }

  Storage& storage_;
  p2p::Scheduler& scheduler_;
  net::Scope& scope_;
  net::SingleFlight<Digest, Bytes> downloads_;
  Writes writes_;
};

}  // namespace kraken::agent

#pragma once
// What one node asks of another about blobs, as an interface: HttpPeers speaks /internal/v1/ (http_peers.h, endpoints.h),
// tests join services directly. Calls may fail, be repeated, or have happened although they failed; each may be repeated.
// A node that does not answer gives kUnavailable, kClosed or kDeadlineExceeded, never kNotFound.
// Threads: any loop.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "src/base/error.h"
#include "src/registry/content/source.h"
#include "src/core/digest.h"
#include "src/core/midstates.h"
#include "src/core/store_id.h"
#include "src/core/torrent_info.h"
#include "src/net/task.h"

namespace kraken::blobs {

/// Bytes that come: fills at least one byte of `into`, 0 at the end. An early end is an error, never 0.
using BodyReader = std::function<net::Task<std::size_t>(std::span<char> into)>;

/// Whether a body has the bytes of a blob alone, or is as spans.h says.
enum class Framing : std::uint8_t { kPlain, kWithMidstates };

/// Bytes that are sent: the first `bytes` of an open file, or all that it will have.
struct Body {
  std::optional<std::uint64_t> bytes{};
  int fd = -1;  // stays open until the call returns
  /// Without `bytes`: the file's length, once that is more than was sent, or final.
  std::function<net::Task<std::uint64_t>(std::uint64_t sent)> grown{};
  /// Sent with the bytes, unless null.
  std::shared_ptr<const Midstates> midstates{};
  bool is_fetched = false;  // from a backend, so it may use a part of the reserve
};

struct Held {
  StoreId store;
  std::uint64_t bytes = 0;
};

/// For the piece hashes of a node's own bytes.
struct HashRequest {
  /// The numbers are sent between nodes.
  enum class Of : std::uint8_t {
    kStored = 0,
    kFetch = 1,  // from the namespace's backend, started if need be
    kRunningFetch = 2,
    kPush = 3,  // to that repository
  };
  std::string name;
  Digest digest;
  Of of = Of::kStored;
  HashQuery query = {};
};

inline constexpr std::size_t kReleasedMax = 128;  // their names fit the head of a request

class Peers {
 public:
  virtual ~Peers() = default;
  /// The node's store id; also how to find out whether it answers.
  virtual net::Task<StoreId> store_id(std::string label) = 0;
  /// The same, and whether its disk is so full that blobs leave it which a durable backend has.
  struct Seen {
    StoreId store;
    bool evicts = false;
  };
  virtual net::Task<Seen> look(std::string label) = 0;
  /// Whether the node's disk takes uploads.
  virtual net::Task<bool> has_room(std::string label) = 0;
  /// kNotFound: the node answers, and has no such file.
  virtual net::Task<Held> have(std::string label, Digest digest) = 0;
  /// The bytes into the node's uploads/, where they wait, checked against the digest, for `place`. kDigestMismatch, kDiskFull.
  /// Without a digest it is `place` that checks them.
  virtual net::Task<void> stage(std::string label, std::string transfer, std::optional<Digest> digest, Body body) = 0;
  /// What was staged into blobs/, synced. kNotFound: nothing was, or it is gone.
  /// REQUIRES for this and put: `Arrive`, or the record, was acknowledged.
  virtual net::Task<StoreId> place(std::string label, std::string transfer, Digest digest) = 0;
  /// Both in one round trip.
  virtual net::Task<StoreId> put(std::string label, std::string transfer, Digest digest, Body body) = 0;
  /// Forgets what was staged.
  virtual net::Task<void> discard(std::string label, std::string transfer) = 0;
  /// A range of the node's own file of `size` bytes, each piece checked before it is sent. kNotFound: the node has no good file.
  virtual net::Task<content::SourcePtr> open(std::string label, Digest digest, std::uint64_t size, http::Range range) = 0;
  /// The node gets the blob from a holder, places it and enters the record. kPending: it is at it.
  virtual net::Task<void> fetch(std::string label, Digest digest) = 0;
  /// The node, no owner in the ring of this epoch, lets go of its copy: Replicas::let_go_here.
  virtual net::Task<void> let_go(std::string label, Digest digest, std::uint64_t epoch) = 0;
  /// The node writes its copy to the backend: BackendCache::write_back_here. For this and the next, kUnsupported: the node's configuration
  /// lacks the backend.
  virtual net::Task<void> write_back(std::string label, Digest digest, std::string place) = 0;
  /// The node gets the blob from the backend, for the cluster: BackendCache::refresh_here.
  virtual net::Task<void> refresh(std::string label, std::string name, Digest digest, Duration patience) = 0;
  /// The same, and the bytes [offset, offset + length) as they come: BackendCache::open_coming_here.
  virtual net::Task<content::SourcePtr> open_coming(std::string label, std::string name, Digest digest, std::uint64_t offset,
                                                    std::optional<std::uint64_t> length) = 0;
  /// kNotFound: the node has no such bytes. kPending: their size is not known yet. kConflict: their transfer has ended.
  /// With `goes_on`, the node keeps sending updates while the blob grows and that function, which sees each, returns true. The last one is returned.
  using GoesOn = std::function<bool(const TorrentInfo&)>;
  virtual net::Task<TorrentInfo> describe(std::string label, HashRequest request, GoesOn goes_on) = 0;
  /// The node stages a growing blob from its swarm. kPending: ask again, or it gives up.
  virtual net::Task<void> copy(std::string label, std::string name, Digest digest, std::string transfer) = 0;
  /// The records may be gone: the node looks, and unlinks the files of those that are. One to kReleasedMax of them.
  virtual net::Task<void> release(std::string label, std::vector<Digest> digests) = 0;
};

}  // namespace kraken::blobs

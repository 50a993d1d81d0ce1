#pragma once
// Announcer: what a scheduler asks of the cluster.

#include <string>
#include <vector>

#include "src/core/digest.h"
#include "src/core/peer.h"
#include "src/core/torrent_info.h"
#include "src/net/task.h"

namespace kraken::p2p {

struct AnnounceReply {
  std::vector<PeerInfo> peers;
  Duration interval{};  // zero: the tracker did not say
  std::string capability = {};  // for neighbours to see (capability.h); "": none was wanted, or nobody wants one
  bool is_for_image = false;    // its agents pull the same image, and may not have reached this blob yet
};

/// By what right this host has the blob, or fetches it.
struct Claim {
  std::string repository = {};    // through which; "": not known
  bool wants_capability = false;  // for it
  bool is_growing = false;        // the infohash is provisional
};

/// Called on the scheduler's loop, several at once. Each call ends by itself: it has its own deadlines and tries other
/// trackers when one does not answer.
class Announcer {
 public:
  virtual ~Announcer() = default;
  virtual net::Task<AnnounceReply> announce(InfoHash infohash, Digest digest, PeerInfo self, Claim claim) = 0;
  /// kNotFound: the cluster has no such blob. kPending: its size is not known yet. kUnavailable may pass.
  virtual net::Task<TorrentInfo> describe(std::string ns, Digest digest, HashQuery query) = 0;
  using TakeUpdate = std::function<Result<>(TorrentInfo)>;
  /// Passes on one or more updates of a growing blob, on the caller's loop and about one a second at least. Fails as `describe` or `take`.
  virtual net::Task<void> follow(std::string ns, Digest digest, std::uint32_t known, TakeUpdate take) {
    KR_CO_TRY(auto update, co_await describe(std::move(ns), digest, {.known = known, .waits = true}));
    co_return take(std::move(update));
  }
  /// The whole of a small blob from a node, checked against its digest. kTooLarge beyond `bytes_max`.
  virtual net::Task<std::string> blob(std::string /*ns*/, Digest /*digest*/, std::uint64_t /*bytes_max*/) {
    co_return fail(Code::kUnsupported, "this host downloads only pieces");
  }
  /// [offset, offset + bytes) of a blob from a node that holds it, unchecked. Another `attempt` begins with another node.
  virtual net::Task<std::string> part(std::string ns, Digest digest, std::uint64_t offset, std::uint64_t bytes, std::size_t attempt) = 0;
  /// This host's outage capability (capability.h) for a repository, or "".
  virtual std::string outage_capability(const std::string& /*ns*/) { return {}; }
  /// Whether a peer's outage capability applies: no node responds, and its repository has the blob.
  virtual net::Task<bool> honours_outage_capability(std::string /*repository*/, Digest /*digest*/) { co_return false; }
};

}  // namespace kraken::p2p

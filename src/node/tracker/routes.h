#pragma once
// The tracker of a node: Uber Kraken's announce and metainfo, and one announce of our own that saves agents a round
// trip. It answers from memory, with or without a quorum; the log hears of it with the next tick. The messages are in
// src/api/messages/tracker.h.
//
// Whoever uses POST /announce or sends `Kraken-Swarm: 1` is one of ours and gets the handout of swarm.md §4.3: one
// holder first (another one every two seconds, so that a dead one delays nobody for long), then a random choice of
// peers; none of the holders once a hundred agents are complete and enough are known. Stock's agents get every holder,
// sorted by policy. Threads: handlers run on any loop. What Deps points to must outlive the server.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "src/registry/content/permit.h"
#include "src/core/metainfo.h"
#include "src/core/names.h"
#include "src/core/torrent_info.h"
#include "src/net/task.h"
#include "src/node/tracker/handout.h"
#include "src/node/tracker/peer_index.h"

namespace kraken::http {
class Router;
}  // namespace kraken::http

namespace kraken::tracker {

class Grants;

/// Who surely has a blob: the P2P address (15001) and peer id of each live node that holds it.
class HolderDirectory {
 public:
  virtual ~HolderDirectory() = default;
  /// Best first (ring order); from memory or the local replica, never waiting for a quorum. Empty: nobody is known.
  virtual net::Task<std::vector<PeerInfo>> holders(Digest digest) = 0;
  /// The nodes of a growing blob, given its source first. Only that one is marked as complete.
  virtual std::vector<PeerInfo> of_growing(const std::vector<std::string>& /*labels*/) const { return {}; }
  virtual bool is_in_zone(const PeerInfo& /*holder*/, Zone /*zone*/) const { return false; }
};

/// Immutable, so it may be cached for ever; both forms of the same metainfo.
struct CachedMetaInfo {
  MetaInfo metainfo;
  InfoHash infohash;
  std::string json;
  auto owned() const { return std::tie(metainfo.piece_sums, json); }
};

class MetaInfoSource {
 public:
  virtual ~MetaInfoSource() = default;
  /// kNotFound, kPending (being fetched from a backend: 202), kUnavailable.
  virtual net::Task<std::shared_ptr<const CachedMetaInfo>> metainfo(content::Permit permit, Digest digest) = 0;

  struct Described {
    TorrentInfo info;
    std::vector<std::string> nodes = {};  // if it is growing: their labels, the source first
  };
  /// As blobs::Describer::describe.
  virtual net::Task<Described> describe(content::Permit permit, Digest digest, HashQuery query) = 0;

  struct Blob {
    std::shared_ptr<const CachedMetaInfo> metainfo;
    std::optional<std::string> content;  // of a blob up to `content_max` bytes
    std::string hashed_json = {};        // the metainfo with piece hashes, if asked for
  };
  /// A blob that the repository has and a node holds. Never fetches from a backend: nobody may pull this blob.
  virtual net::Task<Blob> at_hand(content::Permit permit, Digest digest, std::uint64_t content_max, bool with_hashes) = 0;
};

struct Deps {
  PeerIndex* peers = nullptr;
  HolderDirectory* holders = nullptr;
  MetaInfoSource* metainfo = nullptr;
  std::size_t announce_limit = 50;
  Duration announce_interval = std::chrono::seconds(3);
  Policy policy = Policy::kCompleteness;
  Grants* grants = nullptr;  // null: whoever asks gets peers
};

void add_routes(http::Router& router, Deps deps);

}  // namespace kraken::tracker

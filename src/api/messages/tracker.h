#pragma once
// What agents ask of the tracker: announces, metainfo, and their forms for many blobs at once.
// docs/design/peer-protocol.md describes them. Threads: plain values.

#include <map>

#include "src/api/codec.h"
#include "src/core/names.h"
#include "src/core/torrent_info.h"

namespace kraken::api {

/// A peer whose address others can dial, and which needs no escape in JSON.
struct AnnouncedPeer {
  PeerInfo info{};

  static Result<AnnouncedPeer> from_wire(PeerInfo peer);
  PeerInfo wire() const { return info; }
};

/// An infohash as text. Uber Kraken's own messages have an array of 20 numbers, which is how InfoHash travels.
struct HexInfoHash {
  InfoHash value{};

  static Result<HexInfoHash> parse(std::string_view text);
  std::string str() const { return value.hex(); }
};

struct AnnounceSender {
  bool is_ours = false;  // it gets one holder first, and leaves the rest to the swarm
  void headers(this auto& s, auto each) { each("Kraken-Swarm", s.is_ours); }
};

struct AnnounceTarget {
  UberText<InfoHash> infohash{};
  AnnounceSender sender{};
  void fields(this auto& s, auto each) { KR_REQUIRED(infohash) }
  void headers(this auto& s, auto each) { s.sender.headers(each); }
};

struct Announce {
  std::string name{};  // the digest without its algorithm, which counts only without `digest`
  std::optional<Digest> digest{};
  std::optional<InfoHash> info_hash{};
  AnnouncedPeer peer{};
  // Uber Kraken's agents send none of the rest.
  std::string ns{};         // through which the blob is pulled
  bool capability = false;  // the agent wants one
  bool growing = false;     // the infohash is provisional
  void fields(this auto& s, auto each) {
    KR_NULLABLE(name, digest, info_hash)
    KR_REQUIRED(peer)
    each("namespace", s.ns, Presence::kNullable);
    KR_NULLABLE(capability, growing)
  }
};

/// Its response also has the blob's metainfo.
struct DigestAnnounce {
  Namespace ns{};
  Digest digest{};
  AnnouncedPeer peer{};
  bool capability = false;
  void fields(this auto& s, auto each) {
    each("namespace", s.ns, Presence::kRequired);
    KR_REQUIRED(digest, peer) KR_SPARSE(capability)
  }
};

/// Nodes write it with tracker::announce_json, which is faster.
struct AnnounceReply {
  std::vector<Lenient<PeerInfo>> peers{};  // Uber Kraken's trackers pass on whatever was announced
  std::int64_t interval = 0;               // nanoseconds
  std::string capability{};
  void fields(this auto& s, auto each) { KR_NULLABLE(peers, interval, capability) }
};

struct MetaInfoQuery {
  std::string ns{};
  UberText<Digest> digest{};
  std::optional<std::uint32_t> hashes{};  // HashQuery::known; without it the response is Uber Kraken's
  bool wait = false;
  bool stream = false;  // a growing blob gets a line for each update
  void fields(this auto& s, auto each) { KR_REQUIRED(ns, digest) KR_SPARSE(hashes, wait, stream) }
};

struct InNamespace {
  std::string ns{};
  void fields(this auto& s, auto each) { KR_REQUIRED(ns) }
};

struct Lookup {
  std::vector<Digest> digests{};
  std::uint64_t content_max = 0;  // blobs up to so many bytes come with their content
  bool hashes = false;
  void fields(this auto& s, auto each) { KR_REQUIRED(digests) KR_SPARSE(content_max, hashes) }
};

/// Nodes write it from the JSON that they have cached.
struct LookupReply {
  struct Blob {
    RawJson metainfo{};                    // a TorrentInfo
    std::optional<std::string> content{};  // in base64
    void fields(this auto& s, auto each) { KR_REQUIRED(metainfo) KR_SPARSE(content) }
  };
  std::vector<Blob> blobs{};
  void fields(this auto& s, auto each) { KR_ADDED(blobs) }
};

struct ImageAnnounce {
  AnnouncedPeer peer{};
  Digest image{};
  bool capability = false;
  std::vector<Digest> digests{};
  void fields(this auto& s, auto each) { KR_REQUIRED(peer, image) KR_SPARSE(capability) KR_REQUIRED(digests) }
};

struct ImageAnnounceReply {
  AnnounceReply image{};                         // the agents that pull it
  std::map<std::string, AnnounceReply> blobs{};  // by digest
  void fields(this auto& s, auto each) { KR_ADDED(image, blobs) }
};

/// A complete blob.
struct Seed {
  Digest digest{};
  HexInfoHash info_hash{};
  std::string ns{};  // empty: the agent does not know it
  void fields(this auto& s, auto each) {
    KR_REQUIRED(digest, info_hash)
    each("namespace", s.ns, Presence::kNullable);
  }
};

struct Seeds {
  AnnouncedPeer peer{};
  bool refresh = false;  // the tracker need not store them durably
  std::vector<Seed> blobs{};
  void fields(this auto& s, auto each) { KR_REQUIRED(peer) KR_ADDED(refresh) KR_REQUIRED(blobs) }
};

struct OutageRequest {
  AnnouncedPeer peer{};
  std::vector<Namespace> namespaces{};
  void fields(this auto& s, auto each) { KR_REQUIRED(peer, namespaces) }
};

struct OutageCapabilities {
  using Map = std::map<std::string, std::string>;
  Map by_repository{};  // the one for "" covers all

  static Result<OutageCapabilities> from_wire(Map all) { return OutageCapabilities{std::move(all)}; }
  Map wire() const { return by_repository; }
};

}  // namespace kraken::api

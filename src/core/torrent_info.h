#pragma once
// What a node tells a downloader about a blob: its metainfo, and the hashes that its pieces must match. While the blob
// is still arriving at a node it is *growing*, and the list of hashes is incomplete.
// Format: docs/design/peer-protocol.md. Threads: plain values.

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "src/core/metainfo.h"
#include "src/core/sha256_lanes.h"

namespace kraken {

/// The state of the blob's SHA-256 after a piece; for the last piece, the digest. Hashing a piece from its
/// predecessor's hash must give its own. Pieces can thus be verified in any order, and together prove the digest.
using PieceHash = Sha256State;

PieceHash last_piece_hash(const Digest& digest);
/// 32 bytes each, in big-endian words.
std::string encode_hashes(std::span<const PieceHash> hashes);
std::vector<PieceHash> decode_hashes(std::string_view bytes);

/// Which hashes a downloader asks for.
struct HashQuery {
  /// For `known`, where only the size matters.
  static constexpr std::uint32_t kNone = UINT32_MAX;
  std::uint32_t known = 0;  // it has so many; the last of those is repeated, so that it can compare
  bool waits = false;       // for more, up to a second
};

struct TorrentInfo {
  static constexpr std::size_t kJsonBytesMax = 8 << 20;

  struct Growth {
    /// Stands for the digest in handshakes and capabilities. It differs for a push: anybody can claim to push a digest,
    /// which must neither give access to that blob nor disturb its swarm.
    Digest swarm;
    std::string source;  // the label of the node that receives the blob
    friend bool operator==(const Growth&, const Growth&) = default;
  };

  MetaInfo metainfo;  // while growing, every piece sum is zero
  std::optional<Growth> growth = std::nullopt;
  std::uint32_t first = 0;  // the piece that `hashes` begins with
  std::vector<PieceHash> hashes = {};

  /// Without hashes yet. kInvalidArgument, kTooLarge.
  static Result<TorrentInfo> growing(Digest digest, std::uint64_t length, std::uint64_t piece_length, Growth growth);
  /// Also reads plain metainfo, which Uber Kraken returns.
  static Result<TorrentInfo> parse(std::string_view json);
  std::string json() const;

  /// Whether every piece has a hash, or will get one.
  bool is_hashed() const { return growth || hashes_end() == metainfo.piece_count(); }
  std::uint32_t hashes_end() const { return first + static_cast<std::uint32_t>(hashes.size()); }
  const Digest& swarm() const { return growth ? growth->swarm : metainfo.digest; }
  InfoHash infohash() const;

  /// The response to a downloader that has `known` hashes. REQUIRES: first == 0.
  TorrentInfo after(std::uint32_t known) const;
  /// Adds such a response. kDigestMismatch, without a change, if it describes other bytes. REQUIRES: first == 0.
  Result<> extend(TorrentInfo update);
};

/// Identifies the swarm of a blob whose piece sums are not known yet.
InfoHash provisional_infohash(const Digest& swarm, const MetaInfo& metainfo);

}  // namespace kraken

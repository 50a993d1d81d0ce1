#pragma once
// Verifies one piece against the hashes from a node (src/core/torrent_info.h). Threads: any that may block.

#include "src/p2p/download.h"
#include "src/p2p/piece_store.h"

namespace kraken::p2p {

class PieceProof {
 public:
  /// REQUIRES: `info` has the piece's hash.
  PieceProof(const TorrentInfo& info, std::uint32_t piece, std::shared_ptr<Midstates> midstates);

  bool matches(std::string_view content) const;
  /// The piece as it is in the blob's file.
  Result<bool> matches_file(int fd) const;

 private:
  void begin(BlobHasher& hasher) const;
  bool ends_well(BlobHasher& hasher) const;

  std::shared_ptr<Midstates> midstates_;
  std::uint64_t offset_;
  std::uint64_t end_;
  bool is_last_;
  PieceHash before_;
  PieceHash after_;
};

/// The bytes whose midstates are sent with a piece: the piece, or the span around a shorter one.
ByteRange midstate_range(const MetaInfo& metainfo, std::uint32_t piece);

}  // namespace kraken::p2p

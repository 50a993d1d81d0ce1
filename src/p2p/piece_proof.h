#pragma once
// Sums adjacent pieces as their bytes come, and verifies them: by the hashes from a node (src/core/torrent_info.h), or
// else by their CRC-32. Threads: one at a time.

#include "src/p2p/session.h"

namespace kraken::p2p {

class PieceProof {
 public:
  /// On the scheduler's loop.
  PieceProof(const Session& session, PieceRun run);

  /// REQUIRES: all but the last are whole spans.
  void update(std::string_view bytes);
  /// Once, after the last bytes.
  bool matches();
  /// Instead of both, for the pieces as they are in the blob's file. May block. REQUIRES: they have hashes.
  Result<bool> matches_file();

  /// After a match: stores the midstates, and marks the pieces. May block.
  Result<> keep() const;
  /// After a match: from now on the piece may be sent from the page cache.
  void trust(std::uint32_t piece) const;

 private:
  std::span<const std::uint32_t> sums_of(std::uint32_t piece) const;
  bool matches_sums() const;

  const std::shared_ptr<Torrent> torrent_;
  const PieceRun run_;
  const ByteRange range_;
  std::uint64_t at_ = range_.offset;
  std::vector<std::uint32_t> sums_;  // of each piece's units (blob::PieceChecks)
  std::vector<Sha256State> states_;  // after each lane, if there is a log for them
  std::optional<BlobHasher> hasher_;
  PieceHash expected_{};
};

ByteRange bytes_of(const MetaInfo& metainfo, PieceRun run);
/// The bytes whose midstates are sent with a payload: its own, or the span around a shorter one.
ByteRange midstate_range(ByteRange payload);

}  // namespace kraken::p2p

#include "src/p2p/piece_proof.h"

namespace kraken::p2p {

PieceProof::PieceProof(const TorrentInfo& info, std::uint32_t piece, std::shared_ptr<Midstates> midstates)
    : midstates_(std::move(midstates)),
      offset_(info.metainfo.piece_offset(piece)),
      end_(offset_ + info.metainfo.piece_bytes(piece)),
      is_last_(end_ == info.metainfo.length),
      before_(piece == 0 ? PieceHash{} : info.hashes.at(piece - 1)),
      after_(is_last_ ? last_piece_hash(info.metainfo.digest) : info.hashes.at(piece)) {}

void PieceProof::begin(BlobHasher& hasher) const {
  if (offset_ > 0) hasher.start_at(offset_, before_);
}

bool PieceProof::ends_well(BlobHasher& hasher) const {
  constexpr std::uint64_t kBlockBytes = 64;  // the state does not cover part of a block
  if (hasher.bytes() != end_) return false;
  return is_last_ ? last_piece_hash(hasher.finish()) == after_ : end_ % kBlockBytes == 0 && hasher.state() == after_;
}

bool PieceProof::matches(std::string_view content) const {
  BlobHasher hasher(midstates_);
  begin(hasher);
  hasher.update(content);
  return ends_well(hasher);
}

Result<bool> PieceProof::matches_file(int fd) const {
  BlobHasher hasher(midstates_);
  begin(hasher);
  KR_CHECK(blob::hash_file(hasher, fd, end_));
  return ends_well(hasher);
}

ByteRange midstate_range(const MetaInfo& metainfo, std::uint32_t piece) {
  const ByteRange range{metainfo.piece_offset(piece), metainfo.piece_bytes(piece)};
  if (range.length < Midstates::kUsefulBytesMin || range.length >= Midstates::kSpanBytes) return range;
  return {range.offset - range.offset % Midstates::kSpanBytes, Midstates::kSpanBytes};
}

}  // namespace kraken::p2p

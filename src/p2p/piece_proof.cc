#include "src/p2p/piece_proof.h"

namespace kraken::p2p {
namespace {

constexpr std::uint64_t kUnitBytes = blob::PieceChecks::kUnitBytes;
static_assert(Midstates::kSpanBytes % kUnitBytes == 0, "no unit lies in two spans");

/// Where a piece is one lane, the piece hashes are the midstates. The smallest blobs have no others.
std::shared_ptr<Midstates> midstates_for(const Session& session, PieceRun run) {
  if (session.metainfo().piece_length != Midstates::kLaneBytes || run.count == 1) return session.midstates();
  Sha256Lanes lanes{BlobHasher(nullptr).state()};
  for (std::uint32_t piece = std::max(run.first, 1U); piece < run.end(); ++piece)
    lanes[piece % lanes.size()] = session.info().hashes.at(piece - 1);
  auto midstates = std::make_shared<Midstates>();
  midstates->set(run.first / lanes.size(), lanes);
  return midstates;
}

}  // namespace

PieceProof::PieceProof(const Session& session, PieceRun run)
    : torrent_(session.torrent()), run_(run), range_(bytes_of(session.metainfo(), run)) {
  const TorrentInfo& info = session.info();
  if (!session.is_hashed() || run.end() > info.hashes_end()) return;
  BlobHasher::Observer observer;
  if (torrent_->midstate_log() != nullptr && range_.offset % Midstates::kLaneBytes == 0)
    observer = [this](const Sha256State& state) { states_.push_back(state); };
  hasher_.emplace(midstates_for(session, run), std::move(observer));
  if (run.first > 0) hasher_->start_at(range_.offset, info.hashes.at(run.first - 1));
  const bool is_last = range_.end() == info.metainfo.length;
  expected_ = is_last ? last_piece_hash(info.metainfo.digest) : info.hashes.at(run.end() - 1);
}

void PieceProof::update(std::string_view bytes) {
  if (hasher_) hasher_->update(bytes);
  const std::uint64_t piece_length = torrent_->metainfo().piece_length;
  while (!bytes.empty()) {
    const std::string_view unit = bytes.substr(0, std::min(kUnitBytes, piece_length - at_ % piece_length));
    sums_.push_back(crc32(unit));
    at_ += unit.size();
    bytes.remove_prefix(unit.size());
  }
}

bool PieceProof::matches() {
  constexpr std::uint64_t kBlockBytes = 64;  // the state does not cover part of a block
  if (!hasher_) return at_ == range_.end() && matches_sums();
  if (hasher_->bytes() != range_.end()) return false;
  if (range_.end() == torrent_->metainfo().length) return last_piece_hash(hasher_->finish()) == expected_;
  return range_.end() % kBlockBytes == 0 && hasher_->state() == expected_;
}

Result<bool> PieceProof::matches_file() {
  KR_CHECK(blob::hash_file(*hasher_, torrent_->fd(), range_.end()));
  return matches();
}

bool PieceProof::matches_sums() const {
  const MetaInfo& metainfo = torrent_->metainfo();
  for (std::uint32_t piece = run_.first; piece < run_.end(); ++piece) {
    std::uint32_t sum = 0;
    std::uint64_t left = metainfo.piece_bytes(piece);
    for (const std::uint32_t unit : sums_of(piece)) {
      sum = crc32_combine(sum, unit, std::min(left, kUnitBytes));
      left -= std::min(left, kUnitBytes);
    }
    if (sum != metainfo.piece_sums[piece]) return false;
  }
  return true;
}

std::span<const std::uint32_t> PieceProof::sums_of(std::uint32_t piece) const {
  const MetaInfo& metainfo = torrent_->metainfo();
  return std::span(sums_).subspan((piece - run_.first) * blob::PieceChecks::units_in(metainfo.piece_length),
                                  blob::PieceChecks::units_in(metainfo.piece_bytes(piece)));
}

Result<> PieceProof::keep() const {
  if (!states_.empty()) torrent_->midstate_log()->put(range_.offset, states_);
  return torrent_->mark(run_.first, run_.count);
}

void PieceProof::trust(std::uint32_t piece) const { torrent_->checks()->arrived(piece, sums_of(piece)); }

ByteRange bytes_of(const MetaInfo& metainfo, PieceRun run) {
  const std::uint64_t offset = metainfo.piece_offset(run.first);
  return {offset, std::min(metainfo.piece_offset(run.end()), metainfo.length) - offset};
}

ByteRange midstate_range(ByteRange payload) {
  if (payload.length < Midstates::kUsefulBytesMin || payload.length >= Midstates::kSpanBytes) return payload;
  return {payload.offset - payload.offset % Midstates::kSpanBytes, Midstates::kSpanBytes};
}

}  // namespace kraken::p2p

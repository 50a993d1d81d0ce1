#include "src/p2p/swarm/piece_choice.h"

#include <algorithm>
#include <bit>

namespace kraken::p2p::swarm {

namespace {

constexpr std::uint32_t kSlackMin = 32;  // pieces
constexpr std::uint32_t kRoundsAhead = 6;
constexpr std::uint32_t kOneInSoManyIgnoresRanges = 12;  // requests
constexpr std::uint32_t kOneInSoManyLooksAhead = 16;     // requests to origins
constexpr std::uint32_t kAheadPieces = 32;

}  // namespace

PieceChoice::PieceChoice(const Bitfield& have)
    : open_(have.word_count()), leechers_having_(have.all() ? 0 : have.size()) {
  for (std::uint32_t piece = 0; piece < have.size(); ++piece) set_open(piece, !have.test(piece));
}

void PieceChoice::set_open(std::uint32_t piece, bool open) {
  if (is_open(piece) == open) return;
  open_[piece / 64] ^= std::uint64_t{1} << (piece % 64);
  open_count_ += open ? 1 : -1U;
}

void PieceChoice::count_leecher(const Bitfield& bitfield, bool more) {
  leechers_ += more ? 1 : -1U;
  if (leechers_having_.empty()) return;
  for (std::size_t word = 0; word < bitfield.word_count(); ++word) {
    for (std::uint64_t bits = bitfield.word(word); bits != 0; bits &= bits - 1) {
      const std::size_t piece = word * 64 + static_cast<std::size_t>(std::countr_zero(bits));
      leechers_having_[piece] = static_cast<std::uint16_t>(leechers_having_[piece] + (more ? 1 : -1));
    }
  }
}

void PieceChoice::leecher_has(std::uint32_t piece) {
  if (!leechers_having_.empty()) ++leechers_having_[piece];
}

void PieceChoice::leecher_lost(std::uint32_t piece) {
  if (!leechers_having_.empty() && leechers_having_[piece] > 0) --leechers_having_[piece];
}

void PieceChoice::reader_at(MonotonicTime now, std::uint32_t reader, std::optional<std::uint32_t> piece) {
  if (!piece) {
    readers_.erase(reader);
    ranges_.erase(reader);
    return;
  }
  auto [entry, added] = readers_.try_emplace(reader);
  if (!added && entry->second.position == *piece) return;
  // `head` only moves forward while the reader does; one that jumps back begins anew.
  if (added || *piece < entry->second.position) entry->second = {*piece, *piece, now};
  entry->second.position = *piece;
}

bool PieceChoice::is_in_range(std::uint32_t piece) const {
  return std::ranges::any_of(ranges_,
                             [&](const auto& one) { return one.second.first <= piece && piece < one.second.end; });
}

std::uint32_t PieceChoice::Reader::advance(MonotonicTime now, const Bitfield& have) {
  const std::uint32_t missing = have.first_missing(std::max(position, head));
  if (missing != head) head_since = now;
  return head = missing;
}

std::vector<std::uint32_t> PieceChoice::awaited(MonotonicTime now, Duration least, const Bitfield& have) {
  std::vector<std::uint32_t> pieces;
  for (auto& [number, reader] : readers_)
    if (reader.advance(now, have) < have.size() && now - reader.head_since >= least) pieces.push_back(reader.head);
  return pieces;
}

bool PieceChoice::leaves_to_another(MonotonicTime now, const Options& options, Duration usual_service,
                                    std::uint32_t piece, std::uint32_t run) const {
  if (!is_in_fleet() && piece / run % turn_.of == turn_.place) return false;
  const Duration patience = is_in_fleet() ? std::max(usual_service * 2, options.urgent_after)
                                          : std::max(usual_service * 4, options.silence_min);
  return std::ranges::none_of(
      readers_, [&](const auto& one) { return one.second.head == piece && now - one.second.head_since >= patience; });
}

/// Of the first pieces that no neighbour has, the one whose turn is this host's. So a few hosts get a blob from its
/// seeders about once, and front first. Where others have left too many of theirs, one of those by chance.
std::optional<std::uint32_t> PieceChoice::in_turn(std::uint32_t run, Rng& rng) const {
  std::optional<std::uint32_t> any;
  std::uint32_t seen = 0;
  for (std::uint32_t word = 0; word < open_.size(); ++word) {
    for (std::uint64_t bits = open_[word]; bits != 0; bits &= bits - 1) {
      const std::uint32_t piece = word * 64 + static_cast<std::uint32_t>(std::countr_zero(bits));
      if (leechers_having_[piece] > 0) continue;
      if (piece / run % turn_.of == turn_.place) return piece;
      if (rng.below(++seen) == 0) any = piece;
      if (seen == kRoundsAhead * turn_.of * run) return any;
    }
  }
  return any;
}

/// What a fleet needs soon and no neighbour has: a piece of a range, or now and then one just ahead of a reader. By
/// chance alone some of the first pieces would leave the origins only after a second.
std::optional<std::uint32_t> PieceChoice::for_fleet(const Options& options, const Bitfield& theirs, Rng& rng) const {
  const auto new_in = [&](Range range) {
    const auto piece = rarest(theirs, range, options.candidates_max, rng);
    return piece && leechers_having_[*piece] == 0 ? piece : std::nullopt;
  };
  for (const auto& [number, range] : ranges_) {
    if (rng.below(kOneInSoManyIgnoresRanges) == 0) break;
    if (const auto piece = new_in(range)) return piece;
  }
  for (const auto& [number, reader] : readers_) {
    if (rng.below(kOneInSoManyLooksAhead) != 0) break;
    const Range ahead{.first = reader.head, .end = std::min(reader.head + kAheadPieces, theirs.size())};
    if (const auto piece = new_in(ahead)) return piece;
  }
  return std::nullopt;
}

std::optional<std::uint32_t> PieceChoice::choose(MonotonicTime now, const Options& options, Duration usual_service,
                                                 bool alone, const Bitfield& have, const Connection& giver,
                                                 const Bitfield& theirs, Rng& rng) {
  const std::uint32_t count = have.size();
  const bool strict = alone && leechers_ == 0;
  for (auto& [number, reader] : readers_) {
    const std::uint32_t head = reader.advance(now, have);
    // With other leechers about, only what the reader has waited for comes out of turn: hosts that all read in order
    // would all ask for the same pieces, and the swarm would have nothing to exchange.
    if (!strict && now - reader.head_since < options.reader_wait(options.urgent_after, usual_service * 2)) continue;
    if (!strict && giver.origin && !giver.is_far && leaves_to_another(now, options, usual_service, head, giver.run))
      continue;
    const std::uint32_t end = (strict && ranges_.empty()) || head == count ? count : head + 1;
    if (const auto piece = lowest(theirs, head, end)) return piece;
  }
  if (!strict && is_in_fleet() && giver.origin) {
    if (const auto piece = for_fleet(options, theirs, rng)) return piece;
    return rarest(theirs, {.first = 0, .end = count}, options.candidates_max, rng);
  }
  for (const auto& [number, range] : ranges_) {
    // A fleet that had nothing but the same range would have nothing to exchange next, and start from its seeders
    // again.
    if (!strict && is_in_fleet() && rng.below(kOneInSoManyIgnoresRanges) == 0) break;
    const auto piece =
        strict ? lowest(theirs, range.first, range.end) : rarest(theirs, range, options.candidates_max, rng);
    if (piece) return piece;
  }
  // The parts of one answer ascend, and each would else wait behind requests that were made by chance.
  if (strict && !ranges_.empty())
    if (const auto piece = lowest(theirs, ranges_.begin()->second.end, count)) return piece;
  if (!strict && turn_.of > 1 && theirs.all())
    if (const auto piece = in_turn(giver.run, rng)) return piece;
  // A window moves only when its front is complete.
  for (const auto& [number, reader] : readers_) {
    if (window_ == 0 || theirs.all()) break;
    const Range front{.first = reader.head, .end = std::min(reader.head + window_ / 3, count)};
    if (const auto piece = rarest(theirs, front, options.candidates_max, rng)) return piece;
  }
  // A blob is hashed and unpacked in order. By rarity alone its front has holes until the very end, and all of that
  // work would follow the last piece. Seeders are left out: many hosts would ask them for the same few pieces.
  const auto slack = std::max(kSlackMin, static_cast<std::uint32_t>(options.slack * count));
  if (have.count() > slack && !theirs.all()) {
    const Range overdue{.first = 0, .end = have.count() - slack};
    if (const auto piece = rarest(theirs, overdue, options.candidates_max, rng)) return piece;
  }
  return rarest(theirs, {.first = 0, .end = count}, options.candidates_max, rng);
}

std::uint32_t PieceChoice::run_length(std::uint32_t pieces, std::uint32_t most) const {
  constexpr std::uint32_t kRunsPerHost = 2;
  constexpr std::uint32_t kHostsMax = 16;
  const std::uint32_t hosts = is_in_fleet() ? kHostsMax : std::min(turn_.of, kHostsMax);
  most = std::min(most, kRunPiecesMax);
  // Less than a quarter of a full run is hashed sequentially.
  return std::bit_floor(std::clamp(pieces / (kRunsPerHost * hosts), std::max(most / 4, 1U), most));
}

PieceChoice::Range PieceChoice::run_around(std::uint32_t piece, std::uint32_t run, const Bitfield& theirs) const {
  // A node should not send what an agent has.
  const auto fits = [&](std::uint32_t other) {
    return other / run == piece / run && is_open(other) && theirs.test(other) &&
           (leechers_having_[piece] > 0 || leechers_having_[other] == 0);
  };
  Range around{.first = piece, .end = piece + 1};
  if (run == 1) return around;
  while (around.first > 0 && fits(around.first - 1)) --around.first;
  while (around.end < theirs.size() && fits(around.end)) ++around.end;
  return around;
}

std::optional<std::uint32_t> PieceChoice::only_at(const Bitfield& theirs) const {
  auto piece = lowest(theirs, 0, theirs.size());
  while (piece && leechers_having_[*piece] > 0) piece = lowest(theirs, *piece + 1, theirs.size());
  return piece;
}

std::uint64_t PieceChoice::open_in(std::uint32_t word, Range range) const {
  std::uint64_t bits = open_[word];
  if (word == range.first / 64) bits &= ~std::uint64_t{0} << (range.first % 64);
  if (word == range.end / 64) bits &= ~(~std::uint64_t{0} << (range.end % 64));
  return bits;
}

std::optional<std::uint32_t> PieceChoice::lowest(const Bitfield& theirs, std::uint32_t first,
                                                 std::uint32_t last) const {
  for (std::uint32_t word = first / 64; word * 64 < last; ++word) {
    const std::uint64_t bits = open_in(word, {.first = first, .end = last}) & theirs.word(word);
    if (bits != 0) return word * 64 + static_cast<std::uint32_t>(std::countr_zero(bits));
  }
  return std::nullopt;
}

std::optional<std::uint32_t> PieceChoice::rarest(const Bitfield& theirs, Range among, std::uint32_t candidates_max,
                                                 Rng& rng) const {
  const std::uint32_t words = (among.end + 63) / 64 - among.first / 64;
  if (words == 0) return std::nullopt;
  // From a word by chance on: where only some candidates are looked at, they are others each time.
  const auto turn = static_cast<std::uint32_t>(rng.below(words));
  // The least of these wins: how many have the piece, a lot that is drawn for it, its number.
  std::uint64_t best = UINT64_MAX;
  std::uint64_t lot = rng.next();
  std::uint32_t looked_at = 0;
  for (std::uint32_t i = 0; i < words && looked_at < candidates_max; ++i) {
    const std::uint32_t word = among.first / 64 + (turn + i < words ? turn + i : turn + i - words);
    for (std::uint64_t bits = open_in(word, among) & theirs.word(word); bits != 0; bits &= bits - 1) {
      const std::uint32_t piece = word * 64 + static_cast<std::uint32_t>(std::countr_zero(bits));
      ++looked_at;
      lot = lot * 6364136223846793005U + 1;  // Knuth's generator, whose high bits are good
      best = std::min(best, std::uint64_t{leechers_having_[piece]} << 48 | lot >> 48 << 32 | piece);
    }
  }
  if (looked_at == 0) return std::nullopt;
  return static_cast<std::uint32_t>(best);
}

}  // namespace kraken::p2p::swarm

#include "src/p2p/swarm/piece_choice.h"

#include <algorithm>
#include <array>
#include <bit>

namespace kraken::p2p::swarm {

namespace {

constexpr std::size_t kTiesMax = 512;
constexpr std::uint32_t kSlackMin = 32;  // pieces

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

std::optional<std::uint32_t> PieceChoice::choose(MonotonicTime now, const Options& options, Duration usual_service,
                                                 bool alone, const Bitfield& have, const Bitfield& theirs, Rng& rng) {
  const std::uint32_t count = have.size();
  const bool strict = alone && leechers_ == 0;
  for (auto& [number, reader] : readers_) {
    std::uint32_t head = std::max(reader.position, reader.head);
    while (head < count && have.test(head)) ++head;
    if (head != reader.head) {
      reader.head = head;
      reader.head_since = now;
    }
    // With other leechers about, only what the reader has waited for comes out of turn: hosts that all read in order
    // would all ask for the same pieces, and the swarm would have nothing to exchange.
    if (!strict && now - reader.head_since < std::max(options.urgent_after, usual_service * 4)) continue;
    const std::uint32_t end = (strict && ranges_.empty()) || head == count ? count : head + 1;
    if (const auto piece = lowest(theirs, head, end)) return piece;
  }
  for (const auto& [number, range] : ranges_) {
    const auto piece =
        strict ? lowest(theirs, range.first, range.end) : rarest(theirs, range, options.candidates_max, rng);
    if (piece) return piece;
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
  // Of the rarest so far; a word's pieces are looked at together.
  std::array<std::uint32_t, kTiesMax> ties;
  std::size_t tied = 0;
  std::uint16_t fewest = UINT16_MAX;
  std::uint32_t looked_at = 0;
  for (std::uint32_t i = 0; i < words && looked_at < candidates_max; ++i) {
    const std::uint32_t word = among.first / 64 + (turn + i < words ? turn + i : turn + i - words);
    for (std::uint64_t bits = open_in(word, among) & theirs.word(word); bits != 0; bits &= bits - 1) {
      const std::uint32_t piece = word * 64 + static_cast<std::uint32_t>(std::countr_zero(bits));
      ++looked_at;
      const std::uint16_t having = leechers_having_[piece];
      if (having > fewest) continue;
      if (having < fewest) tied = 0;
      fewest = having;
      if (tied < ties.size()) ties[tied++] = piece;
    }
  }
  if (tied == 0) return std::nullopt;
  return ties[rng.below(tied)];
}

}  // namespace kraken::p2p::swarm

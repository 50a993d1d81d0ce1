// Which pieces Swarm imports from other zones. Each piece should enter a zone once, so neighbours in a zone divide the
// pieces that none of them has.

#include <array>

#include "src/p2p/swarm/swarm.h"

namespace kraken::p2p::swarm {
namespace {

/// A peer's claims to the 64 classes of pieces, by index modulo 64. The highest claim wins.
std::array<std::uint16_t, 64> claims_of(const PeerId& id) {
  std::uint64_t state = 0;
  for (const char byte : id.raw()) state = (state ^ static_cast<std::uint8_t>(byte)) * 0x100000001b3;
  std::array<std::uint16_t, 64> claims{};
  for (std::uint16_t& claim : claims) {
    state = state * 6364136223846793005U + 1;
    claim = static_cast<std::uint16_t>(state >> 48);
  }
  return claims;
}

}  // namespace

/// Rendezvous hashing: hosts agree on most pieces even if their neighbours differ.
std::uint64_t Swarm::own_imports() const {
  const auto own = claims_of(self_);
  std::uint64_t classes = ~std::uint64_t{0};
  bool has_neighbour = false;
  for (std::size_t at = 0; at < connections_.size(); ++at) {
    const Connection& other = connections_[at];
    if (other.is_far || other.origin || !other.trusted()) continue;
    has_neighbour = true;
    const auto theirs = claims_of(other.peer_id);
    for (std::size_t i = 0; i < own.size(); ++i)
      if (theirs[i] > own[i]) classes &= ~(std::uint64_t{1} << i);
  }
  return !has_neighbour && peers_.dials_own_zone() ? 0 : classes;
}

Bitfield Swarm::importable(MonotonicTime now, const Connection& far) {
  Bitfield pieces = far.bitfield;
  bool is_idle = true;
  for (std::size_t at = 0; at < connections_.size(); ++at) {
    const Connection& other = connections_[at];
    if (!other.is_far && other.trusted()) pieces.subtract(other.bitfield);
    is_idle &= other.asked == 0;
  }
  if (is_idle && pieces.count_common(needed_) > 0) {
    // A neighbour may be slow, read only ranges, or have no way out of the zone.
    if (!abstains_since_) abstains_since_ = now;
    imports_for_others_ |=
        now - *abstains_since_ >= options_.reader_wait(options_.urgent_after, silence_.usual_service());
  }
  if (imports_for_others_ || pieces.count() == 0) return pieces;
  auto overdue = choice_.awaited(now, options_.reader_wait(options_.silence_min, 6 * silence_.usual_service()), have_);
  std::erase_if(overdue, [&](std::uint32_t piece) { return !pieces.test(piece); });
  pieces.keep_pattern(own_imports());
  for (const std::uint32_t piece : overdue) pieces.set(piece);
  return pieces;
}

}  // namespace kraken::p2p::swarm

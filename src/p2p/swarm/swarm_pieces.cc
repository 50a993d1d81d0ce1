// How Swarm's own pieces change other than by downloading: a blob grows, a window moves, or only ranges are wanted.

#include <bit>

#include "src/p2p/swarm/swarm.h"

namespace kraken::p2p::swarm {
namespace {

constexpr std::uint32_t kAtSourceMax = 12;  // requests; a peer accepts 16
constexpr std::size_t kToRelayMax = 32;

}  // namespace

void Swarm::want(MonotonicTime now, Bitfield wanted, bool is_background) {
  if (verified_) return;
  wanted.subtract(have_);
  if (needed_.count() == 0) stall_.reset(now);  // waiting for the source or a reader is no stall
  for (std::uint32_t word = 0; word < wanted.word_count(); ++word) {
    for (std::uint64_t changed = wanted.word(word) ^ needed_.word(word); changed != 0; changed &= changed - 1) {
      const std::uint32_t piece = word * 64 + static_cast<std::uint32_t>(std::countr_zero(changed));
      choice_.set_open(piece, wanted.test(piece) && holder_[piece] == kNobody);
    }
  }
  needed_ = std::move(wanted);
  is_background_ = is_background;
  for (std::size_t at = 0; at < connections_.size(); ++at)
    connections_[at].useful_pieces = connections_[at].bitfield.count_common(needed_);
  ask_all(now);
}

void Swarm::add_local(MonotonicTime now, std::uint32_t piece) {
  if (!offers_) return add_piece(now, ConnectionId(kNobody), piece);
  have_.set(piece);
  make_offers(now);
}

void Swarm::remove_local(std::uint32_t piece) {
  have_.set(piece, false);
  for (std::size_t at = 0; at < connections_.size(); ++at)
    if (!connections_[at].bitfield.test(piece)) actions_.emplace_back(SendDropped{connections_.id(at), piece});
}

void Swarm::start_as_source(MonotonicTime now) {
  want(now, Bitfield(have_.size()));
  offers_.emplace();
  started_ = true;
  dials_ = false;
  next_tick_ = now;
}

void Swarm::source_changed() {
  peers_.forget_nodes();
  if (have_.all()) return;
  announces_.began();
  actions_.emplace_back(Announce{.complete = false});
}

Bitfield Swarm::shown() const {
  if (!offers_) return have_;
  Bitfield published(have_.size());
  published.set_range(0, offers_->published());
  return published;
}

Scarcity Swarm::requested(MonotonicTime now, ConnectionId id, std::uint32_t piece) {
  if (offers_ ? offers_->requested(now, id, piece) : std::erase(to_relay_, piece) > 0) return Scarcity::kOnlyCopy;
  if (offers_ || verified_) return Scarcity::kCommon;
  std::size_t holders = 0;
  for (std::size_t at = 0; at < connections_.size(); ++at)
    holders += !connections_[at].origin && connections_[at].bitfield.test(piece) ? 1 : 0;
  return 3 * holders <= connections_.size() ? Scarcity::kRare : Scarcity::kCommon;
}

void Swarm::make_offers(MonotonicTime now) {
  if (!offers_) return;
  for (const auto [connection, piece] : offers_->step(now, have_.count(), connections_))
    actions_.emplace_back(SendHave{connection, piece});
}

/// Beyond the usual limit for nodes: the whole swarm waits for these pieces.
void Swarm::accept_offers(MonotonicTime now) {
  for (std::size_t at = 0; at < connections_.size(); ++at) {
    Connection& source = connections_[at];
    while (source.is_source() && source.useful_pieces > source.asked && source.asked < kAtSourceMax) {
      const auto piece = choice_.only_at(source.bitfield);
      if (!piece) break;
      request(now, connections_.id(at), source, *piece);
      if (to_relay_.size() == kToRelayMax) to_relay_.erase(to_relay_.begin());
      to_relay_.push_back(*piece);
    }
  }
}

}  // namespace kraken::p2p::swarm

// What Swarm does when its peers deliver nothing: it turns to the nodes, at the times that Stall chooses.

#include "src/p2p/swarm/swarm.h"

namespace kraken::p2p::swarm {

void Swarm::watch_stall(MonotonicTime now) {
  if (!dials_ || needed_.count() == 0) return;
  has_stalled_ |= stall_.stalled_for(now) >= 1s;
  if (stall_.should_dial(now, connections_.empty())) {
    if (auto node = peers_.choose_node()) {
      stall_.dialed(now);
      actions_.emplace_back(Dial{*std::move(node)});
    }
  }
  if (stall_.should_fetch(now, peers_.downloaders(), useful() == 0)) {
    stall_.fetch_began();
    const auto awaited = choice_.awaited(now, Duration::zero(), have_);
    actions_.emplace_back(
        FetchPiece{awaited.empty() || !needed_.test(awaited.front()) ? needed_.first_set(0) : awaited.front()});
  }
}

bool Swarm::claim_fetched(std::uint32_t piece) {
  if (have_.test(piece)) return false;
  const ConnectionId holder(holder_[piece]);
  if (Connection* connection = connections_.find(holder)) withdraw(holder, *connection, piece);
  holder_[piece] = receiver_[piece] = kFallback;
  choice_.set_open(piece, false);
  return true;
}

void Swarm::fetch_ended(MonotonicTime now, std::uint32_t piece, bool succeeded) {
  stall_.fetch_ended(now, succeeded);
  const ConnectionId fallback(kFallback);
  if (succeeded && may_write(fallback, piece)) {
    add_piece(now, fallback, piece);
  } else {
    release(fallback, piece);
  }
  watch_stall(now);
}

}  // namespace kraken::p2p::swarm

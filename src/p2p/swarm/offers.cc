#include "src/p2p/swarm/offers.h"

namespace kraken::p2p::swarm {
namespace {

constexpr std::size_t kOpenOffersMax = 12;
constexpr int kOfferAttempts = 3;
constexpr Duration kAcceptWithin = 400ms;  // the peer must first get the piece's hash from a tracker
constexpr Duration kSendWithin = 5s;
constexpr Duration kSpreadWithin = 1s;
constexpr Duration kPassedOverFor = 3s;

}  // namespace

Offers::Offer* Offers::find(std::uint32_t piece) {
  return piece >= published_ && piece - published_ < offers_.size() ? &offers_[piece - published_] : nullptr;
}

bool Offers::requested(MonotonicTime now, ConnectionId id, std::uint32_t piece) {
  Offer* const offer = find(piece);
  if (offer == nullptr || offer->state != State::kOffered) return false;
  *offer = {State::kRequested, id, now, offer->attempts};
  return true;
}

void Offers::sent(MonotonicTime now, std::uint32_t piece) {
  if (std::erase(open_, piece) > 0) *find(piece) = {State::kSent, {}, now};
}

ConnectionId Offers::choose(MonotonicTime now, const ByConnection<Connection>& connections) {
  std::size_t best = 0;
  std::pair<bool, std::ptrdiff_t> least{true, PTRDIFF_MAX};
  for (std::size_t i = 1; i <= connections.size(); ++i) {
    const std::size_t at = (turn_ + i) % connections.size();
    const auto is_for_it = [&](std::uint32_t piece) { return find(piece)->to == connections.id(at); };
    const std::pair load{now < connections[at].passed_over_until, std::ranges::count_if(open_, is_for_it)};
    if (load >= least) continue;
    best = at;
    least = load;
  }
  turn_ = best;
  return connections.id(best);
}

std::vector<Offers::Notice> Offers::step(MonotonicTime now, std::uint32_t available,
                                         ByConnection<Connection>& connections) {
  std::vector<Notice> notices;
  if (connections.empty()) return notices;
  const auto offer = [&](std::uint32_t piece) {
    Offer& entry = *find(piece);
    bool is_out = false;  // from an earlier source
    for (std::size_t at = 0; at < connections.size(); ++at) is_out |= connections[at].bitfield.test(piece);
    if (is_out) return sent(now, piece);
    if (entry.attempts == kOfferAttempts) return sent(now - kSpreadWithin, piece);
    entry = {State::kOffered, choose(now, connections), now, entry.attempts + 1};
    notices.push_back({entry.to, piece});
  };
  for (const std::uint32_t piece : std::vector(open_)) {
    const Offer& entry = *find(piece);
    if (Connection* const taker = connections.find(entry.to)) {
      if (now - entry.since < (entry.state == State::kOffered ? kAcceptWithin : kSendWithin)) continue;
      taker->passed_over_until = now + kPassedOverFor;
    }
    offer(piece);
  }
  while (open_.size() < kOpenOffersMax && published_ + offers_.size() < available) {
    open_.push_back(published_ + static_cast<std::uint32_t>(offers_.size()));
    offers_.emplace_back();
    offer(open_.back());
  }
  for (; !offers_.empty() && offers_.front().state == State::kSent && now - offers_.front().since >= kSpreadWithin;
       ++published_) {
    offers_.pop_front();
    for (std::size_t at = 0; at < connections.size(); ++at)
      if (!connections[at].bitfield.test(published_)) notices.push_back({connections.id(at), published_});
  }
  return notices;
}

}  // namespace kraken::p2p::swarm

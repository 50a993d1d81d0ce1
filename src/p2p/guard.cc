#include "src/p2p/guard.h"

#include "src/base/log.h"

namespace kraken::p2p {

net::Task<void> Guard::admit(Digest digest, PeerInfo peer, std::string capability) {
  if (admission_ == nullptr) co_return Result<>{};
  auto checked = admission_->check(digest, peer, capability, system_clock().wall());
  if (checked && *checked) {
    Result<bool> applies = false;
    if (announcer_ != nullptr) applies = co_await announcer_->honours_outage_capability(**checked, digest);
    if (!applies.value_or(false))
      checked = fail(Code::kDenied,
                     "the peer's capability covers only blobs of its repository, and only while all nodes are down");
  }
  co_return checked ? Result<>{} : note_denial(peer, fail(Code::kDenied, "{}: {}", digest, checked.error().detail));
}

bool Guard::still_admits(const Link& link) {
  const Terms& terms = link.terms;
  if (admission_ == nullptr || (terms.capability.empty() && !admission_->is_blocked(terms.name))) return true;
  const PeerInfo peer{terms.peer.peer_id, link.wire->remote_address()};
  const auto checked = admission_->check(terms.name, peer, terms.capability, system_clock().wall());
  return checked || note_denial(peer, std::unexpected(checked.error()));
}

Result<> Guard::note_denial(const PeerInfo& peer, Result<> result) {
  constexpr Duration kTellEvery = std::chrono::seconds(1);  // there may be a fleet of such peers
  if (result || result.error().code != Code::kDenied) return result;
  counters_.denied.add();
  if (now() - denial_told_ < kTellEvery) return result;
  denial_told_ = now();
  log::info("p2p.denied", "peer={} ip={} error=\"{}\"", peer.peer_id.hex(), peer.ip, result.error().detail);
  return result;
}

void Guard::breach(const PeerInfo& peer, const Violation& violation) {
  counters_.breaches[static_cast<std::size_t>(violation.breach)]->add();
  log::info("p2p.breach", "peer={} ip={} reason={} detail={}", peer.peer_id.hex(), peer.ip, name_of(violation.breach),
            violation.detail);
}

}  // namespace kraken::p2p

#include "src/agent/cluster/neighbours.h"

#include "src/net/listen.h"

namespace kraken::agent {

void Neighbours::set_self(PeerInfo self) {
  const std::scoped_lock lock(mutex_);
  self_ = std::move(self);
}

void Neighbours::announce_image(net::Scope& scope, std::string ns, Digest image, std::vector<Digest> layers) {
  const std::scoped_lock lock(mutex_);
  if (self_.ip.empty() || !access_.is_known()) return;
  scope.spawn("agent.announce_image",
              images_.begin(std::move(ns), image, std::move(layers), self_, access_.has_rights()));
}

net::Task<p2p::AnnounceReply> Neighbours::announce(InfoHash infohash, Digest digest, PeerInfo self, p2p::Claim claim) {
  if (self.ip.empty())
    co_return fail(Code::kUnavailable, "this host has no route to the cluster yet, so it has no address to announce");
  const std::string ns = claim.repository;
  if (!access_.has_rights())
    claim = {.repository = claim.is_growing ? claim.repository : "", .is_growing = claim.is_growing};
  if (self.complete) {
    seeding_.completed({digest, infohash, std::move(claim.repository)});
    co_return p2p::AnnounceReply{};
  }
  seeding_.downloading(digest);
  const bool is_reachable = !net::is_loopback(self.ip);
  auto found = co_await images_.take(ns, digest, self);
  if (!found || claim.is_growing)
    found = co_await cluster_.announce(infohash, digest, std::move(self), std::move(claim));
  KR_CO_TRY(p2p::AnnounceReply reply, std::move(found));
  if (!reply.capability.empty()) outage_.note_pull(ns);
  // Uber Kraken's trackers hand out any address that a peer has announced. A loopback address would be this host.
  if (is_reachable) std::erase_if(reply.peers, [](const PeerInfo& peer) { return net::is_loopback(peer.ip); });
  co_return reply;
}

}  // namespace kraken::agent

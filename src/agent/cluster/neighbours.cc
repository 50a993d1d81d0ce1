#include "src/agent/cluster/neighbours.h"

#include "src/net/listen.h"

namespace kraken::agent {

net::Task<p2p::AnnounceReply> Neighbours::announce(InfoHash infohash, Digest digest, PeerInfo self, p2p::Claim claim) {
  if (self.ip.empty())
    co_return fail(Code::kUnavailable, "this host has no route to the cluster yet, so it has no address to announce");
  if (!access_.has_rights())
    claim = {.repository = claim.is_growing ? claim.repository : "", .is_growing = claim.is_growing};
  if (self.complete) {
    seeding_.completed({digest, infohash, std::move(claim.repository)});
    co_return p2p::AnnounceReply{};
  }
  seeding_.downloading(digest);
  const bool is_reachable = !net::is_loopback(self.ip);
  KR_CO_TRY(p2p::AnnounceReply reply, co_await cluster_.announce(infohash, digest, std::move(self), std::move(claim)));
  // Agents of an older version tell 127.0.0.1 where their configuration does not name their address: it would be this
  // host.
  if (is_reachable) std::erase_if(reply.peers, [](const PeerInfo& peer) { return net::is_loopback(peer.ip); });
  co_return reply;
}

}  // namespace kraken::agent

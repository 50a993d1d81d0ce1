#include "src/node/tracker/grants.h"

#include <algorithm>

#include "http/request_info.h"
#include "http/rules.h"
#include "src/node/tracker/routes.h"

namespace kraken::tracker {
namespace {

/// Agents announce every few seconds. What was found in a repository is looked up again after this.
constexpr std::chrono::minutes kMemberKept{1};

}  // namespace

Grants::Grants(MetaInfoSource& metainfo, std::shared_ptr<const net::Certificates> certificates,
               std::function<bool()> is_on, RepositoriesOf repositories_of)
    : metainfo_(metainfo),
      capabilities_(std::move(certificates)),
      is_on_(std::move(is_on)),
      repositories_of_(std::move(repositories_of)) {}

net::Task<std::string> Grants::grant(const http::RequestHead& head, Announce announce) {
  if (announce.peer.complete && http::may(head, http::Verb::kPull, http::kEveryRepository)) co_return std::string();
  auto granted = co_await examine(head, std::move(announce));
  if (!granted && granted.error().code != Code::kCancelled && !is_on_()) co_return std::string();
  co_return granted;
}

net::Task<std::string> Grants::examine(const http::RequestHead& head, Announce announce) {
  if (announce.peer.complete) {  // a seed may have forgotten where it pulled the blob from
    announce.wants_capability = false;
    if (!announce.ns) {
      KR_CO_TRY(const auto repositories, co_await repositories_of_(announce.digest));
      const auto readable = std::ranges::find_if(
          repositories, [&](const Repository& one) { return http::may(head, http::Verb::kPull, one.str()); });
      if (readable == repositories.end())
        co_return fail(Code::kDenied, "no pull permission on a repository with this blob");
      KR_CO_TRY(announce.ns, Namespace::parse(readable->str()));
    }
  }
  if (!announce.ns)
    co_return fail(Code::kDenied,
                   "the announce request has no repository; upgrade the agent, or set p2p.access: off on the nodes");
  const std::string& repository = announce.ns->str();
  if (!http::may(head, http::Verb::kPull, repository))
    co_return fail(Code::kDenied, "no pull permission on {}", repository);
  KR_CO_TRY(const auto permit, content::Permit::for_request(head, *announce.ns));
  const WallTime now = system_clock().wall();
  std::string name(Digest::of(fmt::format("{}@{}", repository, announce.digest)).raw());
  auto infohash = members_.find(name, now);
  Digest swarm = announce.digest;
  if (announce.is_growing) {
    KR_CO_TRY(const auto described, co_await metainfo_.describe(permit, announce.digest, {.known = HashQuery::kNone}));
    swarm = described.info.swarm();
    infohash = provisional_infohash(swarm, described.info.metainfo);
  } else if (!infohash && announce.peer.complete) {  // an idle agent's report must not bring an evicted blob back
    KR_CO_TRY(const auto blob, co_await metainfo_.at_hand(permit, announce.digest, 0, false));
    infohash = blob.metainfo->infohash;
  } else if (!infohash) {
    KR_CO_TRY(const auto known, co_await metainfo_.metainfo(permit, announce.digest));
    infohash = known->infohash;
    members_.add(std::move(name), *infohash, now + kMemberKept, now);
  }
  // Peers are found by the infohash, and the right is to the digest.
  if (announce.infohash != infohash)
    co_return fail(Code::kNotFound, "the infohash does not match blob {}", announce.digest);
  if (!announce.wants_capability) co_return std::string();
  co_return sign(head, announce.peer, repository, swarm);
}

Result<std::string> Grants::sign(const http::RequestHead& head, const PeerInfo& peer, std::string repository,
                                 const Digest& digest) const {
  // Neighbours see the same address as this node, unless there is a translation on the way that the agent names.
  return capabilities_.sign({.repository = std::move(repository),
                             .digest = digest,
                             .peer_id = peer.peer_id,
                             .addresses = {head.remote_address, peer.ip},
                             .until = system_clock().wall() + p2p::kCapabilityLasts,
                             .holder = head.certificate ? p2p::describe_holder(head.certificate->chain.front()) : ""});
}

std::map<std::string, std::string> Grants::for_outage(const http::RequestHead& head,
                                                      const api::OutageRequest& request) const {
  std::map<std::string, std::string> granted;
  const auto add = [&](const std::string& repository) {
    if (!http::may(head, http::Verb::kPull, repository)) return;
    if (auto capability = sign(head, request.peer.info, repository, Digest()))
      granted[repository] = *std::move(capability);
  };
  add(std::string(http::kEveryRepository));
  if (!granted.empty()) return granted;
  for (const Namespace& ns : request.namespaces) add(ns.str());
  return granted;
}

}  // namespace kraken::tracker

#include "src/node/tracker/batches.h"

#include "src/api/binder.h"
#include "src/api/uber.h"
#include "src/core/base64.h"
#include "src/core/bundle.h"
#include "src/net/parallel.h"
#include "src/node/tracker/announce.h"
#include "src/node/tracker/grants.h"

namespace kraken::tracker {
namespace {

constexpr std::size_t kNamespacesMax = 64;
constexpr std::size_t kLookupResponseBytes = 512 << 10;  // no further blob is added beyond this
constexpr std::uint64_t kContentBytesMax = 16 << 10;
constexpr std::size_t kReadsAtOnce = 8;
constexpr std::size_t kAgentsPerBlob = 8;  // besides those of the image

Result<content::Permit> permit_of(const http::Exchange& exchange, const api::InNamespace& where) {
  KR_TRY(const auto ns, Namespace::parse(where.ns));
  return content::Permit::for_request(exchange.request(), ns);
}

std::string entry_json(const MetaInfoSource::Blob& blob) {
  if (!blob.content)
    return fmt::format(R"({{"metainfo":{}}})", blob.hashed_json.empty() ? blob.metainfo->json : blob.hashed_json);
  return fmt::format(R"({{"metainfo":{},"content":"{}"}})", blob.metainfo->json, base64(*blob.content));
}

/// Leaves out any blob that is not at hand. The agent asks for that one when a client needs it, and learns why.
net::Task<> look_up(const Deps& deps, http::Exchange& exchange, api::InNamespace where, api::Lookup lookup) {
  KR_CO_TRY(const auto permit, permit_of(exchange, where));
  std::string blobs;
  for (auto digest = lookup.digests.begin(); digest != lookup.digests.end() && blobs.size() < kLookupResponseBytes;) {
    std::vector<net::Task<MetaInfoSource::Blob>> reads;
    while (digest != lookup.digests.end() && reads.size() < kReadsAtOnce)
      reads.push_back(
          deps.metainfo->at_hand(permit, *digest++, std::min(lookup.content_max, kContentBytesMax), lookup.hashes));
    const auto results = co_await net::parallel(std::move(reads), kReadsAtOnce);
    for (const auto& blob : results)
      if (blob && blobs.size() < kLookupResponseBytes) blobs += (blobs.empty() ? "" : ",") + entry_json(*blob);
  }
  co_return co_await exchange.reply(200, {{"Content-Type", "application/json"}}, R"({"blobs":[)" + blobs + "]}\n");
}

/// Like `look_up`, for the content of small blobs.
net::Task<> send_bundle(const Deps& deps, http::Exchange& exchange, api::InNamespace where, api::Lookup lookup) {
  KR_CO_TRY(const auto permit, permit_of(exchange, where));
  KR_CO_CHECK(co_await exchange.start(200, {{"Content-Type", "application/octet-stream"}}, std::nullopt));
  for (auto digest = lookup.digests.begin(); digest != lookup.digests.end();) {
    std::vector<net::Task<MetaInfoSource::Blob>> reads;
    while (digest != lookup.digests.end() && reads.size() < kReadsAtOnce)
      reads.push_back(deps.metainfo->at_hand(permit, *digest++, kBundledBlobBytesMax, false));
    std::string part;
    for (const auto& blob : co_await net::parallel(std::move(reads), kReadsAtOnce))
      if (blob && blob->content) add_to_bundle(part, blob->metainfo->json, *blob->content);
    if (!part.empty()) KR_CO_CHECK(co_await exchange.write(part));
  }
  co_return co_await exchange.finish();
}

/// What a host needs for one blob besides the image's agents: a node, other agents that have the blob, and a
/// capability.
net::Task<std::string> blob_handout(const http::RequestHead& head, const Deps& deps, const content::Permit& permit,
                                    const api::ImageAnnounce& announce, std::size_t image_agents, Digest digest) {
  KR_CO_TRY(const auto blob, co_await deps.metainfo->at_hand(permit, digest, 0, false));
  KR_CO_TRY(auto holders, co_await deps.holders->holders(digest));
  const Zone zone = Zone::of(announce.peer.info.peer_id);
  Handout others =
      deps.peers->sample(blob.metainfo->infohash, announce.peer.info.peer_id, sample_size(zone, kAgentsPerBlob));
  keep_near(others.peers, zone, kAgentsPerBlob);
  others.peers_known = std::max(others.peers_known, image_agents);
  // The same order for all layers, so that a host keeps its connection to one node.
  std::ranges::sort(holders, {},
                    [&](const PeerInfo& holder) { return Digest::of(announce.image.hex() + holder.peer_id.hex()); });
  const auto peers = peers_for_ours(std::move(others), std::move(holders),
                                    [&](const PeerInfo& holder) { return deps.holders->is_in_zone(holder, zone); });
  std::string capability;
  if (deps.grants != nullptr && announce.capability) {
    KR_CO_TRY(capability, deps.grants->sign(head, announce.peer.info, permit.name(), digest));
  }
  co_return fmt::format(R"("{}":{})", digest, announce_json(&peers, deps.announce_interval, nullptr, capability));
}

/// Like `look_up`, it leaves out blobs that are not at hand.
net::Task<> announce_image(const Deps& deps, http::Exchange& exchange, api::InNamespace where,
                           api::ImageAnnounce announce) {
  KR_CO_TRY(const auto permit, permit_of(exchange, where));
  announce.peer.info.complete = false;
  // The repository is part of the key: the permission covers no other.
  const InfoHash swarm = provisional_infohash(Digest::of(permit.name() + "@" + announce.image.str()), {});
  const Zone zone = Zone::of(announce.peer.info.peer_id);
  Handout agents =
      deps.peers->announce(swarm, announce.image, announce.peer.info, sample_size(zone, deps.announce_limit));
  keep_near(agents.peers, zone, deps.announce_limit);
  std::vector<net::Task<std::string>> handouts;
  handouts.reserve(announce.digests.size());
  for (const Digest& digest : announce.digests)
    handouts.push_back(blob_handout(exchange.request(), deps, permit, announce, agents.peers_known, digest));
  const auto results = co_await net::parallel(std::move(handouts), kReadsAtOnce);
  std::string blobs;
  for (const auto& blob : results)
    if (blob) blobs += (blobs.empty() ? "" : ",") + *blob;
  co_return co_await exchange.reply(200, {{"Content-Type", "application/json"}},
                                    fmt::format(R"({{"image":{},"blobs":{{{}}}}})",
                                                announce_json(&agents.peers, deps.announce_interval, nullptr), blobs));
}

Result<api::OutageCapabilities> grant_for_outage(const Deps& deps, const http::RequestHead& head,
                                                 const api::OutageRequest& request) {
  if (request.namespaces.size() > kNamespacesMax)
    return fail(Code::kInvalidArgument, "\"namespaces\" must be an array of at most {} names", kNamespacesMax);
  if (deps.grants == nullptr) return api::OutageCapabilities();
  return api::OutageCapabilities{deps.grants->for_outage(head, request)};
}

net::Task<RawJson> add_seeds(const Deps& deps, const http::RequestHead& head, api::Seeds seeds) {
  for (const api::Seed& blob : seeds.blobs) {
    KR_CO_TRY(const Announce seed, announce_of(blob, seeds.peer.info));
    if (deps.grants != nullptr) {
      const auto granted = co_await deps.grants->grant(head, seed);
      if (!granted) continue;
    }
    if (seeds.refresh) {
      deps.peers->refresh(blob.info_hash.value, seed.peer);
    } else {
      deps.peers->announce(blob.info_hash.value, seed.digest, seed.peer, 0);
    }
  }
  co_return RawJson{"{}"};
}

}  // namespace

void add_batch_routes(http::Router& router, Deps deps) {
  const api::Binder serve(router, deps);
  serve(api::kTracker.lookup, look_up);
  serve(api::kTracker.bundle, send_bundle);
  serve(api::kTracker.announce_image, announce_image);
  serve(api::kTracker.capabilities, grant_for_outage);
  serve(api::kTracker.seeds, add_seeds);
}

}  // namespace kraken::tracker

// Cluster's requests for many blobs at once (src/node/tracker/batches.h).

#include <map>

#include "src/agent/cluster/cluster.h"
#include "src/core/base64.h"

namespace kraken::agent {

net::Task<std::vector<Cluster::LookedUp>> Cluster::look_up(std::string ns, std::vector<Digest> digests,
                                                           std::uint64_t content_max) {
  auto request = api::kTracker.lookup({std::move(ns)},
                                      {.digests = std::move(digests), .content_max = content_max, .hashes = true});
  KR_CO_TRY(const auto reply, co_await requests_.call(std::move(request), {.key = requests_.home}, "lookup"));
  std::vector<LookedUp> found;
  for (const api::LookupReply::Blob& entry : reply.blobs) {
    LookedUp& blob = found.emplace_back();
    KR_CO_TRY(blob.info, TorrentInfo::parse(entry.metainfo.text));
    if (entry.content) blob.content = from_base64(*entry.content);
    if (blob.content && Digest::of(*blob.content) != blob.info.metainfo.digest) blob.content.reset();
  }
  co_return found;
}

net::Task<std::vector<BundledBlob>> Cluster::bundle(std::string ns, std::vector<Digest> digests) {
  KR_CO_TRY(const std::string bundle,
            co_await call(api::kTracker.bundle({std::move(ns)}, {.digests = std::move(digests)})));
  co_return parse_bundle(bundle);
}

net::Task<Cluster::ImageReply> Cluster::announce_image(std::string ns, Digest image, std::vector<Digest> digests,
                                                       PeerInfo self, bool wants_capability) {
  auto request = api::kTracker.announce_image(
      {std::move(ns)}, {.peer = {std::move(self)}, .image = image, .capability = wants_capability, .digests = digests});
  KR_CO_TRY(auto reply, co_await requests_.call(std::move(request), {.key = image.prefix()}, "announce"));
  ImageReply result{reply_of(std::move(reply.image)).peers, {}};
  for (const Digest& digest : digests)
    if (auto blob = reply.blobs.extract(digest.str())) result.blobs[digest] = reply_of(std::move(blob.mapped()));
  co_return result;
}

net::Task<void> Cluster::announce_seeds(PeerInfo self, std::vector<Seed> seeds, bool is_refresh) {
  constexpr std::size_t kBatchMax = 500;
  std::map<std::pair<std::string, std::uint16_t>, std::vector<Seed>> by_tracker;
  for (Seed& seed : seeds) {
    KR_CO_TRY(const auto order, co_await hosts_.trackers->in_order(seed.digest.prefix()));
    by_tracker[{order.front().host, order.front().port}].push_back(std::move(seed));
  }
  for (const auto& [tracker, all] : by_tracker) {
    for (std::size_t at = 0; at < all.size(); at += kBatchMax)
      KR_CO_CHECK(
          co_await announce_batch(self, std::span(all).subspan(at, std::min(kBatchMax, all.size() - at)), is_refresh));
  }
  co_return Result<>{};
}

net::Task<void> Cluster::announce_batch(PeerInfo self, std::span<const Seed> seeds, bool is_refresh) {
  api::Seeds body{.peer = {self}, .refresh = is_refresh};
  for (const Seed& seed : seeds) body.blobs.push_back({seed.digest, {seed.infohash}, seed.repository});
  KR_CO_TRY(const auto answer,
            co_await requests_.send(api::kTracker.seeds({}, body), {.key = seeds.front().digest.prefix()}));
  if (api::is_success(answer.status)) co_return Result<>{};
  // Uber Kraken's trackers take one blob at a time.
  for (const Seed& seed : seeds) {
    const auto reply = co_await announce(seed.infohash, seed.digest, self, {.repository = seed.repository});
    if (!reply && (reply.error().code == Code::kUnavailable || reply.error().code == Code::kCancelled))
      co_return std::unexpected(reply.error());
  }
  co_return Result<>{};
}

}  // namespace kraken::agent

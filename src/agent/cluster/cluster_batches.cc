// Cluster's requests for many blobs at once (src/node/tracker/batches.h).

#include <map>
#include <nlohmann/json.hpp>

#include "http/errors.h"
#include "http/url.h"
#include "src/agent/cluster/cluster.h"
#include "src/core/base64.h"

namespace kraken::agent {

net::Task<std::vector<Cluster::LookedUp>> Cluster::look_up(std::string ns, std::vector<Digest> digests,
                                                           std::uint64_t content_max) {
  nlohmann::json body{{"content_max", content_max}, {"hashes", true}};
  for (const Digest& digest : digests) body["digests"].push_back(digest.str());
  NodeRequest question{.method = http::Method::kPost,
                       .target = fmt::format("/namespace/{}/lookup", http::path_escape(ns)),
                       .headers = {{"Content-Type", "application/json"}},
                       .body = body.dump(),
                       .key = requests_.home,
                       .bytes_max = 4 << 20,
                       .is_optional = true};
  KR_CO_TRY(const auto answer, co_await requests_.send(*hosts_.trackers, std::move(question)));
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, "lookup"));
  auto response = nlohmann::json::parse(answer.body, nullptr, false);
  if (!response.is_object()) co_return fail(Code::kProtocol, "lookup: the response is not a JSON object");
  std::vector<LookedUp> found;
  for (nlohmann::json& entry : response["blobs"]) {
    if (!entry.is_object()) continue;
    LookedUp& blob = found.emplace_back();
    KR_CO_TRY(blob.info, TorrentInfo::parse(entry["metainfo"].dump()));
    if (entry["content"].is_string()) blob.content = from_base64(entry["content"].get_ref<const std::string&>());
    if (blob.content && Digest::of(*blob.content) != blob.info.metainfo.digest) blob.content.reset();
  }
  co_return found;
}

net::Task<std::vector<BundledBlob>> Cluster::bundle(std::string ns, std::vector<Digest> digests) {
  nlohmann::json body;
  for (const Digest& digest : digests) body["digests"].push_back(digest.str());
  KR_CO_TRY(const std::string bundle,
            co_await post_tracker(fmt::format("/namespace/{}/bundle", http::path_escape(ns)), body.dump()));
  co_return parse_bundle(bundle);
}

net::Task<Cluster::ImageReply> Cluster::announce_image(std::string ns, Digest image, std::vector<Digest> digests,
                                                       PeerInfo self, bool wants_capability) {
  nlohmann::ordered_json body{{"peer", self.json()}, {"image", image.str()}, {"capability", wants_capability}};
  for (const Digest& digest : digests) body["digests"].push_back(digest.str());
  NodeRequest question{.method = http::Method::kPost,
                       .target = fmt::format("/namespace/{}/announce", http::path_escape(ns)),
                       .body = body.dump(),
                       .key = image.prefix(),
                       .bytes_max = 16 << 20,
                       .is_optional = true};
  KR_CO_TRY(const auto answer, co_await requests_.send(*hosts_.trackers, std::move(question)));
  if (answer.status != 200) co_return std::unexpected(http::error_from(answer.status, answer.body, "announce"));
  auto response = nlohmann::json::parse(answer.body, nullptr, false);
  if (!response.is_object()) co_return fail(Code::kProtocol, "announce: the response is not a JSON object");
  ImageReply reply{parse_reply(response["image"]).peers, {}};
  for (const Digest& digest : digests)
    if (response["blobs"].contains(digest.str())) reply.blobs[digest] = parse_reply(response["blobs"][digest.str()]);
  co_return reply;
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
  nlohmann::ordered_json body{{"peer", self.json()}, {"refresh", is_refresh}};
  for (const Seed& seed : seeds) {
    body["blobs"].push_back({{"digest", seed.digest.str()}, {"info_hash", seed.infohash.hex()}});
    if (!seed.repository.empty()) body["blobs"].back()["namespace"] = seed.repository;
  }
  NodeRequest question{.method = http::Method::kPost,
                       .target = "/seeds",
                       .headers = {{"Content-Type", "application/json"}},
                       .body = body.dump(),
                       .key = seeds.front().digest.prefix()};
  KR_CO_TRY(const auto answer, co_await requests_.send(*hosts_.trackers, std::move(question)));
  if (answer.status == 200) co_return Result<>{};
  // Uber Kraken's trackers take one blob at a time.
  for (const Seed& seed : seeds) {
    const auto reply = co_await announce(seed.infohash, seed.digest, self, {.repository = seed.repository});
    if (!reply && (reply.error().code == Code::kUnavailable || reply.error().code == Code::kCancelled))
      co_return std::unexpected(reply.error());
  }
  co_return Result<>{};
}

}  // namespace kraken::agent

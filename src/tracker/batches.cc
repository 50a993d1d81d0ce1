#include "src/tracker/batches.h"

#include "http/router.h"
#include "src/core/base64.h"
#include "src/net/parallel.h"
#include "src/tracker/announce.h"
#include "src/tracker/grants.h"

namespace kraken::tracker {
namespace {

constexpr std::size_t kSeedsBytesMax = 256 << 10;
constexpr std::size_t kLookupResponseBytes = 512 << 10;  // no further blob is added beyond this
constexpr std::uint64_t kContentBytesMax = 16 << 10;
constexpr std::size_t kReadsAtOnce = 8;

std::string entry_json(const MetaInfoSource::Blob& blob) {
  if (!blob.content)
    return fmt::format(R"({{"metainfo":{}}})", blob.hashed_json.empty() ? blob.metainfo->json : blob.hashed_json);
  return fmt::format(R"({{"metainfo":{},"content":"{}"}})", blob.metainfo->json, base64(*blob.content));
}

/// Leaves out any blob that is not at hand. The agent asks for that one when a client needs it, and learns why.
net::Task<> look_up(http::Exchange& exchange, MetaInfoSource& source) {
  KR_CO_TRY(const auto ns, Namespace::parse(exchange.param(0)));
  KR_CO_TRY(const auto body, co_await exchange.read_all(kAnnounceBytesMax));
  KR_CO_TRY(const Lookup lookup, parse_lookup(body));
  std::string blobs;
  for (auto digest = lookup.digests.begin(); digest != lookup.digests.end() && blobs.size() < kLookupResponseBytes;) {
    std::vector<net::Task<MetaInfoSource::Blob>> reads;
    while (digest != lookup.digests.end() && reads.size() < kReadsAtOnce)
      reads.push_back(
          source.at_hand(ns, *digest++, std::min(lookup.content_max, kContentBytesMax), lookup.with_hashes));
    const auto results = co_await net::parallel(std::move(reads), kReadsAtOnce);
    for (const auto& blob : results)
      if (blob && blobs.size() < kLookupResponseBytes) blobs += (blobs.empty() ? "" : ",") + entry_json(*blob);
  }
  co_return co_await exchange.reply(200, {{"Content-Type", "application/json"}}, R"({"blobs":[)" + blobs + "]}\n");
}

net::Task<> add_seeds(http::Exchange& exchange, PeerIndex& peers, Grants* grants) {
  KR_CO_TRY(const auto body, co_await exchange.read_all(kSeedsBytesMax));
  KR_CO_TRY(const Seeds seeds, parse_seeds(body));
  for (const Announce& seed : seeds.blobs) {
    if (grants != nullptr) {
      const auto granted = co_await grants->grant(exchange.request(), seed);
      if (!granted) continue;
    }
    if (seeds.is_refresh) {
      peers.refresh(*seed.infohash, seed.peer);
    } else {
      peers.announce(*seed.infohash, seed.digest, seed.peer, 0);
    }
  }
  co_return co_await exchange.reply(200, {{"Content-Type", "application/json"}}, "{}\n");
}

}  // namespace

void add_batch_routes(http::Router& router, Deps deps) {
  router.add(http::Method::kPost, "/namespace/<ns>/lookup", http::Need::right(http::Verb::kPull),
             [deps](http::Exchange& exchange) { return look_up(exchange, *deps.metainfo); });
  router.add(http::Method::kPost, "/seeds", http::Need::a_name(),
             [deps](http::Exchange& exchange) { return add_seeds(exchange, *deps.peers, deps.grants); });
}

}  // namespace kraken::tracker

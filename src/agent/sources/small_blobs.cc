#include "src/agent/sources/small_blobs.h"

#include "src/base/log.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

// What no client waits for is bounded by these two: 4 MB.
constexpr std::uint64_t kSmallestBytes = 64 << 10;
constexpr std::size_t kUnwrittenMax = 64;
// What no client waits for begins after this: the same pull's next requests come at once, and want the same threads.
constexpr Duration kClientsFirst = 10ms;

}  // namespace

SmallBlobs::Writes::FlightPtr SmallBlobs::keep(const Digest& digest, Bytes bytes, Sums metainfo, Duration delay) {
  auto flight = std::make_shared<Writes::Flight>();
  flight->bytes = std::move(bytes);
  return writes_.start(scope_, digest, std::bind_front(&SmallBlobs::write, this, digest, std::move(metainfo), delay),
                       std::move(flight));
}

net::Task<void> SmallBlobs::write(Digest digest, Sums metainfo, Duration delay, Writes::FlightPtr flight) {
  if (delay > Duration::zero()) KR_CO_CHECK(co_await net::sleep_for(delay));
  const auto kept = co_await storage_.put(digest, *flight->bytes, std::move(metainfo));
  if (!kept) log::info("agent.not_kept", "digest={} error={}", digest, kept.error().to_string());
  co_return kept;
}

net::Task<SmallBlobs::Bytes> SmallBlobs::fetch(std::string ns, Digest digest, std::uint64_t bytes_max, Sums metainfo) {
  return downloads_.run(digest, download(std::move(ns), digest, bytes_max, std::move(metainfo)));
}

net::Task<SmallBlobs::Bytes> SmallBlobs::download(std::string ns, Digest digest, std::uint64_t bytes_max,
                                                  Sums metainfo) {
  if (Bytes known = find(digest)) co_return known;
  const std::uint64_t known_bytes = metainfo ? metainfo->length : 0;
  KR_CO_TRY(auto content, co_await scheduler_.fetch_blob(std::move(ns), digest, known_bytes, bytes_max));
  const auto bytes = std::make_shared<const std::string>(std::move(content));
  const bool is_deferred = bytes->size() <= kSmallestBytes && writes_.keys().size() < kUnwrittenMax;
  const auto flight = keep(digest, bytes, std::move(metainfo), is_deferred ? kClientsFirst : Duration());
  if (!is_deferred) KR_CO_CHECK(co_await flight->wait());
  co_return bytes;
}

void SmallBlobs::take(const Digest& digest, std::string content, Sums metainfo) {
  if (writes_.keys().size() >= kUnwrittenMax || is_stored(digest)) return;
  keep(digest, std::make_shared<const std::string>(std::move(content)), std::move(metainfo), kClientsFirst);
}

net::Task<void> SmallBlobs::store(std::string content, Sums metainfo) {
  KR_CO_CHECK(co_await scheduler_.throttle(content.size()));
  if (is_stored(metainfo->digest)) co_return Result<>{};
  const auto flight = keep(metainfo->digest, std::make_shared<const std::string>(std::move(content)), metainfo, {});
  co_return co_await flight->wait();
}

SmallBlobs::Bytes SmallBlobs::find(const Digest& digest) const {
  const auto flight = writes_.find(digest);
  return flight ? flight->bytes : nullptr;
}

net::Task<void> SmallBlobs::wait_kept(Digest digest) {
  if (const auto flight = downloads_.find(digest)) KR_CO_CHECK(co_await flight->wait());
  if (const auto flight = writes_.find(digest)) KR_CO_CHECK(co_await flight->wait());
  co_return Result<>{};
}

}  // namespace kraken::agent

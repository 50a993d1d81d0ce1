#include "src/agent/sources/small_blobs.h"

#include "src/base/log.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

// What no client waits for is bounded by these two: 4 MB.
constexpr std::uint64_t kSmallestBytes = 64 << 10;
constexpr std::size_t kFlightsFew = 64;
constexpr Duration kGlance = 100ms;  // whoever finds nothing in that time goes on to wait in `fetch`
constexpr Duration kFlightMax = 30s;
// What no client waits for begins after this: the same pull's next requests come at once, and want the same threads.
constexpr Duration kClientsFirst = 10ms;

}  // namespace

SmallBlobs::FlightPtr SmallBlobs::flight_of(const Digest& digest) {
  const std::scoped_lock lock(mutex_);
  const auto found = flights_.find(digest);
  return found == flights_.end() ? nullptr : found->second;
}

std::pair<SmallBlobs::FlightPtr, bool> SmallBlobs::join(const Digest& digest) {
  const std::scoped_lock lock(mutex_);
  const auto [entry, is_new] = flights_.try_emplace(digest, std::make_shared<Flight>());
  return {entry->second, is_new};
}

bool SmallBlobs::has_few() {
  const std::scoped_lock lock(mutex_);
  return flights_.size() < kFlightsFew;
}

net::Task<SmallBlobs::Bytes> SmallBlobs::land(FlightPtr flight, std::string ns, Digest digest,
                                              std::uint64_t bytes_max) {
  auto fetched = co_await cluster_.blob(std::move(ns), digest, bytes_max);
  if (fetched) (void)co_await scheduler_.throttle(fetched->size());
  const Result<Bytes> result = fetched ? Result<Bytes>(std::make_shared<const std::string>(*std::move(fetched)))
                                       : std::unexpected(std::move(fetched).error());
  settle(*flight, digest, result);
  co_return result;
}

/// A flight that fails ends here.
void SmallBlobs::settle(Flight& flight, const Digest& digest, const Result<Bytes>& result) {
  {
    const std::scoped_lock lock(mutex_);
    flight.result = result;
  }
  if (!result) end(flight, digest);
  flight.changed.notify();
}

void SmallBlobs::end(Flight& flight, const Digest& digest) {
  {
    const std::scoped_lock lock(mutex_);
    flight.has_ended = true;
    flights_.erase(digest);
  }
  flight.changed.notify();
}

net::Task<void> SmallBlobs::wait(FlightPtr flight, bool until_ended, Duration timeout) {
  for (;;) {
    const auto seen = flight->changed.version();
    {
      const std::scoped_lock lock(mutex_);
      if (until_ended ? flight->has_ended : flight->result.has_value()) co_return Result<>{};
    }
    KR_CO_CHECK(co_await flight->changed.wait(seen, timeout));
  }
}

/// The client gets it also where the disk does not.
net::Task<void> SmallBlobs::keep(FlightPtr flight, Digest digest, Bytes bytes, Sums metainfo) {
  const auto kept = co_await storage_.put(digest, *bytes, std::move(metainfo));
  if (!kept) log::info("agent.not_kept", "digest={} error={}", digest.str(), kept.error().to_string());
  end(*flight, digest);
  co_return Result<>{};
}

net::Task<void> SmallBlobs::keep_later(FlightPtr flight, Digest digest, Bytes bytes, Sums metainfo) {
  KR_CO_CHECK(co_await net::sleep_for(kClientsFirst));
  co_return co_await keep(std::move(flight), digest, std::move(bytes), std::move(metainfo));
}

net::Task<SmallBlobs::Bytes> SmallBlobs::fetch(std::string ns, Digest digest, std::uint64_t bytes_max, Sums metainfo) {
  auto [flight, is_mine] = join(digest);
  if (!is_mine) {
    KR_CO_CHECK(co_await wait(flight, false, kFlightMax));
    if (!*flight->result && flight->result->error().code == Code::kCancelled)
      co_return fail(Code::kUnavailable, "the request for {} was cancelled", digest.str());
    co_return *flight->result;
  }
  KR_CO_TRY(const Bytes bytes, co_await land(flight, std::move(ns), digest, bytes_max));
  if (bytes->size() <= kSmallestBytes && has_few()) {
    scope_.spawn("agent.keep_small", keep_later(std::move(flight), digest, bytes, std::move(metainfo)));
  } else {
    KR_CO_CHECK(co_await keep(std::move(flight), digest, bytes, std::move(metainfo)));
  }
  co_return bytes;
}

void SmallBlobs::take(const Digest& digest, std::string content, Sums metainfo) {
  if (!has_few() || storage_.cached_bytes(digest) || storage_.has_part(digest)) return;
  auto [flight, is_mine] = join(digest);
  if (!is_mine) return;
  const auto bytes = std::make_shared<const std::string>(std::move(content));
  settle(*flight, digest, bytes);
  scope_.spawn("agent.keep_small", keep_later(std::move(flight), digest, bytes, std::move(metainfo)));
}

net::Task<void> SmallBlobs::store(std::string content, Sums metainfo) {
  const Digest digest = metainfo->digest;
  KR_CO_CHECK(co_await scheduler_.throttle(content.size()));
  if (storage_.cached_bytes(digest) || storage_.has_part(digest)) co_return Result<>{};
  auto [flight, is_mine] = join(digest);
  if (!is_mine) co_return Result<>{};
  const auto bytes = std::make_shared<const std::string>(std::move(content));
  settle(*flight, digest, bytes);
  co_return co_await keep(std::move(flight), digest, bytes, std::move(metainfo));
}

net::Task<SmallBlobs::Bytes> SmallBlobs::find(Digest digest) {
  const FlightPtr flight = flight_of(digest);
  if (!flight) co_return Bytes();
  const auto landed = co_await wait(flight, false, kGlance);
  if (!landed && landed.error().code == Code::kCancelled) co_return std::unexpected(landed.error());
  co_return landed ? flight->result->value_or(nullptr) : nullptr;
}

net::Task<void> SmallBlobs::wait_kept(Digest digest) {
  if (FlightPtr flight = flight_of(digest)) co_return co_await wait(std::move(flight), true, kFlightMax);
  co_return Result<>{};
}

}  // namespace kraken::agent

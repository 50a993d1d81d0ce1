#include "src/node/catalog/backends/upstream_lists.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/net/deadline.h"
#include "storage/backend/backends.h"
#include "storage/backend/listing_bounds.h"

namespace kraken::catalog {
namespace {

using namespace std::chrono_literals;

constexpr Duration kFirstPatience = 8s;  // without a list to fall back on
constexpr Duration kRefreshPatience = 1s;
constexpr Duration kRetryAfter = 15s;
constexpr Duration kListingMax = 30min;
constexpr Duration kKeptFor = std::chrono::days(30);
constexpr std::size_t kPage = 1000;
constexpr std::size_t kShortMax = 100;

/// Registries without the referrers API answer in many ways.
bool means_no_list(Code code, std::string_view prefix) {
  return code == Code::kNotFound || code == Code::kUnsupported ||
         (code == Code::kInvalidArgument && !prefix.ends_with("/tags/"));
}

net::Task<UpstreamList> fetch(const backend::Place& place, std::string prefix) {
  const auto all = std::make_shared<std::vector<std::string>>();
  auto names = co_await place.backend->names(prefix, "", backend::kUpstreamNamesMax + 1);
  if (!names && means_no_list(names.error().code, prefix)) co_return UpstreamList{all, false};
  KR_CO_TRY(*all, std::move(names));
  if (all->size() > backend::kUpstreamNamesMax)
    co_return fail(Code::kTooLarge, "the list {} exceeds the limit of {} entries", prefix, backend::kUpstreamNamesMax);
  all->shrink_to_fit();
  co_return UpstreamList{all};
}

}  // namespace

std::optional<UpstreamLists::Kept> UpstreamLists::find(const std::string& key) const {
  const WallTime time = system_clock().wall();
  return short_.find(key, time).or_else([&] { return long_.find(key, time); });
}

Duration UpstreamLists::period_of(const Kept& kept) const {
  if (kept.excess) return std::max(ttl_, kRetryAfter);
  const auto pages = static_cast<Duration::rep>(kept.list.names->size() / kPage + 1);
  return std::max<Duration>(ttl_, pages * 1s);
}

void UpstreamLists::keep(const std::string& key, Kept kept) {
  const WallTime time = system_clock().wall();
  const bool is_short = kept.list.names->size() <= kShortMax;
  (is_short ? short_ : long_).add(key, std::move(kept), time + kKeptFor, time);
  (is_short ? long_ : short_).remove(key);
}

net::Task<> UpstreamLists::refresh(const backend::Place& place, std::string prefix, std::string key) {
  auto list = co_await net::with_deadline(kListingMax, fetch(place, prefix), "the listing");
  if (list) {
    keep(key, {*std::move(list), monotonic_now()});
    co_return Result<>();
  }
  log::info("blobs.backend_not_listed", "backend={} list={} error=\"{}\"", place.name, prefix, list.error().detail);
  if (list.error().code == Code::kTooLarge) {
    // The callers may have lost their patience, so the next ones must hear it.
    const UpstreamList none{std::make_shared<std::vector<std::string>>()};
    keep(key, {.list = none, .listed = monotonic_now(), .excess = list.error().within(place.title())});
  } else if (auto kept = find(key)) {
    kept->failed = monotonic_now();
    keep(key, *std::move(kept));
  }
  co_return std::unexpected(std::move(list).error());
}

net::Task<UpstreamList> UpstreamLists::get(const backend::Place& place, std::string prefix) {
  const std::string key = place.name + " " + prefix;
  auto kept = find(key);
  const MonotonicTime began = monotonic_now();
  if (kept && began < kept->listed + period_of(*kept)) co_return kept->result();

  Result<> refreshed;
  if (!kept || began >= kept->failed + std::min(period_of(*kept), kRetryAfter)) {
    blobs::Runs::Work work = [this, &place, prefix, key](const std::shared_ptr<blobs::Run>&) {
      return refresh(place, prefix, key);
    };
    refreshed =
        co_await runs_.join(scope_, "the listing of " + key, std::move(work), kept ? kRefreshPatience : kFirstPatience);
    if (!refreshed && refreshed.error().code == Code::kCancelled) co_return std::unexpected(refreshed.error());
    kept = find(key);
  }
  if (!kept && !refreshed && refreshed.error().is_withheld()) co_return std::unexpected(refreshed.error());
  if (!kept)
    co_return fail(Code::kUnavailable, "{} has not given a complete list: {}", place.title(),
                   refreshed ? "try again" : refreshed.error().detail);
  if (kept->listed < began) kept->list.stale_age = monotonic_now() - kept->listed;
  co_return kept->result();
}

}  // namespace kraken::catalog

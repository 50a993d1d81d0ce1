#include "src/node/upkeep/pin_keeper.h"

#include <algorithm>

#include "src/base/log.h"

namespace kraken::tasks {
namespace {

constexpr Duration kInterval = std::chrono::seconds(10);
constexpr int kRestPerRefresh = 100;
constexpr Duration kImportInterval = std::chrono::hours(6);  // for new signatures

}  // namespace

void PinKeeper::start() {
  scope_.spawn("tasks.pins.follow", settings_.follow(metadata_.settings(), metadata::kPins.prefix,
                                                     [this](const auto&) { changed_.notify(); }));
  scope_.spawn("tasks.pins", run());
}

void PinKeeper::leadership(metadata::ShardId shard, bool leads) {
  if (shard != metadata_.shards().at(0)) return;
  leads_ = leads;
  changed_.notify();
}

bool PinKeeper::is_pinned(const Digest& digest) const {
  const std::scoped_lock lock(mutex_);
  return blobs_.contains(digest);
}

net::Task<> PinKeeper::run() {
  for (;;) {
    const std::uint64_t seen = changed_.version();
    const MonotonicTime began = system_clock().monotonic();
    auto done = co_await refresh();
    const Duration rest =
        std::max(kInterval, done ? kRestPerRefresh * (system_clock().monotonic() - began) : kInterval);
    if (done) done = co_await complete_all();
    if (!done && done.error().code == Code::kCancelled) co_return done;
    if (!done) log::info("pins.not_checked", "error=\"{}\"", done.error().detail);
    const auto woken = co_await changed_.wait(seen, std::min<Duration>(rest, std::chrono::minutes(10)));
    if (!woken && woken.error().code == Code::kCancelled) co_return woken;
  }
}

net::Task<> PinKeeper::refresh() {
  std::set<Digest> blobs;
  if (!settings_.below(metadata::kPins.prefix).empty()) {
    KR_CO_TRY(blobs, co_await pinned_blobs(metadata_));
  }
  std::unique_lock lock(mutex_);
  const bool has_more = !std::ranges::includes(blobs_, blobs);
  blobs_ = std::move(blobs);
  lock.unlock();
  if (has_more) on_more_();
  co_return Result<>();
}

net::Task<> PinKeeper::complete_all() {
  std::vector<std::string> failures;
  for (const metadata::Setting& row : settings_.below(metadata::kPins.prefix)) {
    if (!leads_) break;
    const std::string pin = metadata::kPins.rest_of(row.name);
    const auto done = co_await complete(pin);
    if (!done && done.error().code == Code::kCancelled) co_return done;
    if (!done) failures.push_back(fmt::format("the pinned image {} is incomplete: {}", pin, done.error().detail));
  }
  problems_.replace_all(std::move(failures));
  co_return Result<>();
}

net::Task<> PinKeeper::complete(std::string pin) {
  KR_CO_TRY(const auto name, ImageName::parse(pin));
  KR_CO_TRY(const auto root, co_await resolve_image(metadata_, name));
  if (!root || metadata_.options().importer == nullptr) co_return Result<>();
  Result<> result;
  if (const std::string key = name.repository.str() + root->str(); !imported_.find(key, system_clock().wall())) {
    result = co_await import_pinned(metadata_, name.repository, *root);
    const WallTime now = system_clock().wall();
    if (result) imported_.add(key, true, now + kImportInterval, now);
  }
  KR_CO_CHECK(co_await fetch_pinned(metadata_, name.repository, *root));
  co_return result;
}

}  // namespace kraken::tasks

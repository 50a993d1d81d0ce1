#include "src/node/upkeep/pin_keeper.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/node/upkeep/pin_budget.h"

namespace kraken::upkeep {
namespace {

constexpr Duration kInterval = std::chrono::seconds(10);
constexpr int kRestPerRefresh = 100;
constexpr Duration kImportInterval = std::chrono::hours(6);  // for new signatures

}  // namespace

PinKeeper::PinKeeper(catalog::Catalog& catalog, blobs::Service& service, metadata::SettingsFollower& settings,
                     std::function<void()> on_more, jobs::Leadership& leadership, net::Workers& workers,
                     net::Loop& loop)
    : catalog_(catalog),
      service_(service),
      settings_(settings),
      on_more_(std::move(on_more)),
      leadership_(leadership),
      scope_(workers, loop.executor()) {
  scope_.add(settings.follow(metadata_.settings(), metadata::kPins.prefix, [this](const auto&) { changed_.notify(); }));
  scope_.add(leadership.follow("pins.leadership", [this](metadata::ShardId shard, bool /*leads*/) {
    if (shard == metadata_.shards().at(0)) changed_.notify();
  }));
  scope_.add({.name = "pins",
              .step = [this] { return step(); },
              .pause = [this] { return std::clamp<Duration>(pause_, kInterval, std::chrono::minutes(10)); },
              .first = net::Worker::kAtOnce,
              .woken_by = &changed_,
              .on_failure = {log::Level::kInfo, "pins.not_checked"}});
}

bool PinKeeper::is_pinned(const Digest& digest) const {
  const std::scoped_lock lock(mutex_);
  return blobs_.contains(digest);
}

/// Only the refresh lengthens the pause, because a download may take any time.
net::Task<> PinKeeper::step() {
  const MonotonicTime began = system_clock().monotonic();
  pause_ = kInterval;
  KR_CO_CHECK(co_await refresh());
  pause_ = kRestPerRefresh * (system_clock().monotonic() - began);
  co_return co_await complete_all();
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
    if (!leadership_.leads(metadata_.shards().at(0))) break;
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
  if (!root || !catalog_.has_backends()) co_return Result<>();
  Result<> result;
  if (const std::string key = name.repository.str() + root->str(); !imported_.find(key, system_clock().wall())) {
    result = co_await import_pinned(catalog_, name.repository, *root);
    const WallTime now = system_clock().wall();
    if (result) imported_.add(key, true, now + kImportInterval, now);
  }
  KR_CO_CHECK(co_await check_pin_fetch(catalog_, service_, name.repository, *root));
  KR_CO_CHECK(co_await fetch_pinned(catalog_, name.repository, *root));
  co_return result;
}

}  // namespace kraken::upkeep

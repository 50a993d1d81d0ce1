#include "src/agent/cluster/seeding.h"

#include <algorithm>

#include "src/base/log.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

constexpr Duration kNextLayerWithin = 100ms;
constexpr Duration kReportDelayMax = 30s;
constexpr Duration kRefreshEvery = 30min;
constexpr Duration kRefreshSpreadMin = 10s;
constexpr Duration kRefreshSpreadPerAgent = 100ms;

}  // namespace

MonotonicTime Seeding::random_time(Duration from, Duration to) {
  return system_clock().monotonic() + from + std::chrono::duration_cast<Duration>((to - from) * rng_.unit());
}

void Seeding::downloading(const Digest& digest) {
  const std::scoped_lock lock(mutex_);
  downloading_.insert(digest);
  report_at_ = report_by_;
}

void Seeding::completed(Cluster::Seed seed) {
  const MonotonicTime now = system_clock().monotonic();
  const std::scoped_lock lock(mutex_);
  downloading_.erase(seed.digest);
  completed_.push_back(std::move(seed));
  report_by_ = std::min(report_by_, now + kReportDelayMax);
  report_at_ = downloading_.empty() ? std::min(report_by_, now + kNextLayerWithin) : report_by_;
  changed_.notify();
}

void Seeding::set_fleet_size(std::size_t agents) {
  const std::scoped_lock lock(mutex_);
  fleet_size_ = std::clamp<std::size_t>(agents, fleet_size_, kRefreshEvery / kRefreshSpreadPerAgent);
}

void Seeding::schedule_refresh() {
  const Duration spread = std::max(kRefreshSpreadMin, kRefreshSpreadPerAgent * static_cast<Duration::rep>(fleet_size_));
  refresh_at_ = std::min(refresh_at_, random_time(1s, spread));
}

void Seeding::refresh_soon() {
  const std::scoped_lock lock(mutex_);
  schedule_refresh();
  changed_.notify();
}

net::Task<std::vector<Cluster::Seed>> Seeding::cached_seeds() {
  std::vector<Cluster::Seed> seeds;
  for (const Digest& digest : storage_.complete()) {
    if (cluster_.knows_origins() && storage_.cached_bytes(digest).value_or(0) <= direct_max_) continue;
    const auto infohash = co_await storage_.infohash(digest);
    if (infohash) seeds.push_back({digest, *infohash});
  }
  co_return seeds;
}

net::Worker Seeding::worker(std::function<PeerInfo()> self) {
  return {.name = "agent.announce",
          .step = [this, self = std::move(self)] { return announce_if_due(self); },
          .pause = [this] { return time_until_due(); },
          .woken_by = &changed_};
}

Duration Seeding::time_until_due() {
  const std::scoped_lock lock(mutex_);
  const Duration left = std::min(report_at_, refresh_at_) - system_clock().monotonic();
  return left > 0s ? std::min(left, kRefreshEvery) : kNextLayerWithin;
}

net::Task<void> Seeding::announce_if_due(std::function<PeerInfo()> self) {
  std::unique_lock lock(mutex_);
  if (std::min(report_at_, refresh_at_) > system_clock().monotonic()) co_return Result<>();
  const bool is_refresh = refresh_at_ < report_at_;
  std::vector<Cluster::Seed> seeds;
  downloading_.clear();
  if (is_refresh) {
    refresh_at_ = random_time(kRefreshEvery * 3 / 4, kRefreshEvery * 5 / 4);
  } else {
    seeds.swap(completed_);
    report_at_ = report_by_ = MonotonicTime::max();
  }
  lock.unlock();
  if (is_refresh) {
    KR_CO_TRY(seeds, co_await cached_seeds());
    if (!seeds.empty()) log::info("agent.announcing_again", "blobs={}", seeds.size());
  }
  if (self().ip.empty()) co_return Result<>();  // Getting an address causes a refresh.
  const auto announced = co_await cluster_.announce_seeds(self(), std::move(seeds), is_refresh);
  if (!announced) {
    const std::scoped_lock relock(mutex_);
    schedule_refresh();
  }
  co_return announced;
}

}  // namespace kraken::agent

#include "src/node/blobs/upkeep/evictor.h"

#include <algorithm>
#include <vector>

#include "src/base/log.h"
#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/blobs/counters.h"
#include "src/node/blobs/runs.h"
#include "src/node/blobs/upkeep/disk.h"
#include "src/node/blobs/upkeep/eviction_queue.h"
#include "src/node/metadata/pages.h"

namespace kraken::blobs {
namespace {

constexpr Duration kRestPerRow = std::chrono::milliseconds(1);  // between two scans that nobody waits for
constexpr std::uint32_t kQuietPercent = 5;
constexpr int kRecentLooks = 5;  // within so many intervals
constexpr int kFailuresMax = 5;  // of a backend, in one round

std::uint64_t share(std::uint64_t bytes, std::uint32_t percent) { return bytes / 100 * percent; }

}  // namespace

struct Evictor::Impl {
  Impl(EvictorOptions with, metadata::Client& client, Service& service, blob::Store& files, net::FilePool& on,
       net::Workers& workers, net::Loop& loop)
      : options(std::move(with)),
        metadata(client),
        blobs(service),
        store(files),
        pool(on),
        scope(workers, loop.executor()) {}

  net::Task<void> round();
  net::Task<bool> reclaim(std::uint64_t bytes, blob::Reserve reserve, Evictable what);
  struct Goal {
    Evictable what;
    WallTime read_before;
    std::function<bool(std::uint64_t)> is_enough;  // of the bytes freed; may block
    std::uint64_t freed = 0;
    bool is_met = false;
    std::optional<std::set<Digest>> pinned = {};
    int failures = 0;
  };
  /// Uses up the queue, and then a new one if `may_scan`.
  net::Task<void> evict(Goal& goal, bool may_scan);
  net::Task<void> evict_queued(Goal& goal, bool with_unknown);
  /// Fills the queue from the blobs' rows. Callers share a running scan.
  net::Task<void> scan();
  net::Task<void> scan_now();
  net::Task<std::size_t> scan_shard(metadata::ShardId shard);
  bool is_scan_due() const { return system_clock().monotonic() >= scan_after; }
  /// Nobody has read it for Options::idle if not since then; none while this process is younger than that. Counted from
  /// the start by the monotonic clock: a wall clock that jumps makes nothing old.
  std::optional<WallTime> idle_before() const;
  /// Bytes that have to go. Tells the service whether any do.
  Result<std::uint64_t> excess() const;

  const EvictorOptions options;
  metadata::Client& metadata;
  Service& blobs;
  blob::Store& store;
  net::FilePool& pool;
  const MonotonicTime began = system_clock().monotonic();
  const WallTime began_wall = system_clock().wall();
  std::array<MonotonicTime, 2> reclaim_after{};  // by Evictable::cached; the service runs one reclaim at a time
  EvictionQueue queue;
  MonotonicTime scan_after{};
  Runs scans;
  net::WorkerScope scope;
};

Result<std::uint64_t> Evictor::Impl::excess() const {
  KR_TRY(const file::DiskSpace space, options.space());
  const bool has_room = store.check_space(share(space.total_bytes, kQuietPercent)).has_value();
  if (options.above == 0) {
    if (has_room) blobs.disk.set_evicts(false);
    return std::uint64_t{0};
  }
  const std::uint64_t used = space.total_bytes - std::min(space.available_bytes, space.total_bytes);
  const std::uint32_t down_to = std::min(options.down_to, options.above);
  if (used <= share(space.total_bytes, options.above)) {
    // Not at once: repair would bring back what has just gone.
    if (has_room && used <= share(space.total_bytes, down_to - std::min(down_to, kQuietPercent)))
      blobs.disk.set_evicts(false);
    return std::uint64_t{0};
  }
  blobs.disk.set_evicts(true);
  return used - share(space.total_bytes, down_to);
}

net::Task<std::size_t> Evictor::Impl::scan_shard(metadata::ShardId shard) {
  std::size_t rows = 0;
  for (metadata::Pages pages(metadata, shard, metadata::state::ListBlobs(), metadata::Read::kLocal);
       pages.has_next();) {
    KR_CO_TRY(const auto page, co_await pages.next());
    std::vector<std::pair<EvictionQueue::Kind, EvictionQueue::Entry>> found;
    for (const auto& [digest, row] : page.blobs)
      if (const auto kind = EvictionQueue::kind_of(row); kind && row.holder(store.id()) != nullptr)
        found.push_back({*kind, {{}, digest}});
    const auto add_times = [&] {
      for (auto& [kind, entry] : found) entry.read_at = store.read_at(entry.digest).value_or(WallTime::max());
      return Result<>();
    };
    if (!found.empty()) KR_CO_CHECK(co_await pool.run(add_times));
    for (const auto& [kind, entry] : found) queue.add(kind, entry);
    rows += page.blobs.size();
  }
  co_return rows;
}

net::Task<void> Evictor::Impl::scan_now() {
  queue.begin_scan();
  Duration rest{};
  for (std::uint32_t i = 0; i < metadata.shards().count(); ++i) {
    const auto rows = co_await scan_shard(metadata.shards().at(i));
    if (!rows && rows.error().code == Code::kCancelled) co_return std::unexpected(rows.error());
    rest += kRestPerRow * static_cast<std::int64_t>(rows.value_or(0));
  }
  scan_after = system_clock().monotonic() + rest;
  co_return Result<>();
}

net::Task<void> Evictor::Impl::scan() {
  return scans.join(scope, "eviction scan", [this](const auto&) { return scan_now(); }, std::chrono::hours(1));
}

std::optional<WallTime> Evictor::Impl::idle_before() const {
  const Duration age = system_clock().monotonic() - began;
  if (options.idle <= Duration::zero() || age < options.idle) return std::nullopt;
  return began_wall + std::chrono::duration_cast<WallTime::duration>(age - options.idle);
}

net::Task<void> Evictor::Impl::evict_queued(Goal& goal, bool with_unknown) {
  while (!goal.is_met) {
    const auto next = queue.pop(goal.what, goal.read_before, with_unknown);
    if (!next) break;
    if (!goal.pinned) {
      KR_CO_TRY(goal.pinned, co_await options.pinned());
    }
    const auto read_at = co_await pool.run([&] { return store.read_at(next->digest); });
    if (!read_at || *read_at != next->read_at || goal.pinned->contains(next->digest)) continue;
    const auto evicted = co_await blobs.cache.evict(next->digest, goal.what);
    if (evicted) {
      goal.freed += *evicted;
      KR_CO_TRY(goal.is_met, co_await pool.run([&]() -> Result<bool> { return goal.is_enough(goal.freed); }));
      continue;
    }
    const Code code = evicted.error().code;
    if (code == Code::kCancelled) co_return std::unexpected(evicted.error());
    if (code == Code::kConflict || code == Code::kNotFound) continue;
    log::info("blobs.not_evicted", "digest={} error=\"{}\"", next->digest.str(), evicted.error().detail);
    if (++goal.failures == kFailuresMax) goal.what.durable = false;  // cached blobs need no backend's answer
  }
  co_return Result<>();
}

net::Task<void> Evictor::Impl::evict(Goal& goal, bool may_scan) {
  KR_CO_CHECK(co_await evict_queued(goal, false));
  for (; !goal.is_met && (may_scan || queue.has_more(goal.what)); may_scan = false) {
    KR_CO_CHECK(co_await scan());
    KR_CO_CHECK(co_await evict_queued(goal, true));
  }
  if (goal.freed > 0) log::info("blobs.evicted", "bytes={}", goal.freed);
  co_return Result<>();
}

net::Task<bool> Evictor::Impl::reclaim(std::uint64_t bytes, blob::Reserve reserve, Evictable what) {
  const MonotonicTime started = system_clock().monotonic();
  if (started < reclaim_after.at(what.cached)) co_return false;
  KR_CO_TRY(const file::DiskSpace space, co_await pool.run([this] { return options.space(); }));
  if (bytes > space.total_bytes) co_return false;
  blobs.disk.set_evicts(true);
  // A little more, so that the next upload does not wait as well.
  const auto fits = [this, reserve, wanted = bytes + share(space.total_bytes, 1)](std::uint64_t) {
    return store.check_space(wanted, reserve).has_value();
  };
  Goal goal{what, WallTime::max(), fits};
  KR_CO_CHECK(co_await evict(goal, true));
  // Scans that free nothing take at most a tenth of the time. The number of rows limits the rest too, because a scan
  // may have spent its time waiting for an election.
  if (goal.freed == 0)
    reclaim_after.at(what.cached) = std::min(started + 10 * (system_clock().monotonic() - started), scan_after);
  co_return goal.freed > 0;
}

net::Task<void> Evictor::Impl::round() {
  KR_CO_TRY(const std::uint64_t excess, co_await pool.run([this] { return this->excess(); }));
  // What has just come back would go in the middle of being pulled.
  WallTime before = system_clock().wall() - kRecentLooks * options.interval;
  if (excess == 0) {
    const std::optional<WallTime> idle = idle_before();
    if (!idle) co_return Result<>();
    before = *idle;
  }
  const auto is_enough = [excess](std::uint64_t freed) { return excess > 0 && freed >= excess; };
  Goal goal{{.cached = excess > 0}, before, is_enough};
  KR_CO_CHECK(co_await evict(goal, is_scan_due()));
  if (goal.freed < excess)
    log::warn("blobs.disk_stays_full",
              "missing_bytes={} what=\"no remaining blob has a copy in a durable backend, so none can be evicted; add "
              "disk space\"",
              excess - goal.freed);
  co_return Result<>();
}

Evictor::Evictor(EvictorOptions options, metadata::Client& metadata, Service& blobs, blob::Store& store,
                 net::FilePool& pool, net::Workers& workers, net::Loop& loop)
    : impl_(std::make_unique<Impl>(std::move(options), metadata, blobs, store, pool, workers, loop)) {
  Impl* const impl = impl_.get();
  blobs.disk.set_reclaimer([impl](std::uint64_t bytes, blob::Reserve reserve, Evictable what) {
    return net::on(impl->scope.executor(), impl->reclaim(bytes, reserve, what));
  });
  impl->scope.add({.name = "blobs.evict",
                   .step = [impl] { return impl->round(); },
                   .every = impl->options.interval,
                   .on_failure = {log::Level::kWarn, "blobs.eviction_failed"}});
}

Evictor::~Evictor() = default;

}  // namespace kraken::blobs

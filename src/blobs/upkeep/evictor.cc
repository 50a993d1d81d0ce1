#include "src/blobs/upkeep/evictor.h"

#include <algorithm>
#include <queue>
#include <vector>

#include "src/base/log.h"
#include "src/blobs/counters.h"
#include "src/net/scope.h"

namespace kraken::blobs {
namespace {

/// Of one round. Where those that were read longest ago are not to be had back, the next ones have to do.
constexpr std::size_t kCandidatesMax = 100'000;
constexpr std::uint32_t kQuietPercent = 5;
constexpr int kRecentLooks = 5;  // within so many intervals
constexpr int kFailuresMax = 5;  // of a backend, in one round

struct File {
  WallTime read_at{};
  Digest digest;
  friend bool operator<(const File& a, const File& b) { return a.read_at < b.read_at; }
};

std::uint64_t share(std::uint64_t bytes, std::uint32_t percent) { return bytes / 100 * percent; }

}  // namespace

struct Evictor::Impl : std::enable_shared_from_this<Impl> {
  Impl(EvictorOptions with, Service& service, blob::Store& files, net::FilePool& on, net::Loop& loop)
      : options(std::move(with)), blobs(service), store(files), pool(on), scope(loop.executor()) {}

  net::Task<void> run();
  net::Task<void> round();
  net::Task<void> reclaim(std::uint64_t bytes, blob::Reserve reserve, Evictable what);
  /// Evicts files in order until `is_enough(bytes freed)`, which may block. Returns the bytes freed.
  net::Task<std::uint64_t> evict(std::vector<File> files, Evictable what, std::function<bool(std::uint64_t)> is_enough);
  /// Nobody has read it for Options::idle if not since then; none while this process is younger than that. Counted from
  /// the start by the monotonic clock: a wall clock that jumps makes nothing old.
  std::optional<WallTime> idle_before() const;
  /// Bytes that have to go. Tells the service whether any do.
  Result<std::uint64_t> excess() const;
  /// Those that nobody has read since `before`, oldest first; where there are many, those that were read longest ago.
  Result<std::vector<File>> oldest(WallTime before) const;

  const EvictorOptions options;
  Service& blobs;
  blob::Store& store;
  net::FilePool& pool;
  const MonotonicTime began = system_clock().monotonic();
  const WallTime began_wall = system_clock().wall();
  std::array<MonotonicTime, 2> reclaim_after{};  // by Evictable::cached; the service runs one reclaim at a time
  net::Scope scope;
};

Result<std::uint64_t> Evictor::Impl::excess() const {
  KR_TRY(const file::DiskSpace space, options.space());
  const bool has_room = store.check_space(share(space.total_bytes, kQuietPercent)).has_value();
  if (options.above == 0) {
    if (has_room) blobs.set_evicts(false);
    return std::uint64_t{0};
  }
  const std::uint64_t used = space.total_bytes - std::min(space.available_bytes, space.total_bytes);
  const std::uint32_t down_to = std::min(options.down_to, options.above);
  if (used <= share(space.total_bytes, options.above)) {
    // Not at once: repair would bring back what has just gone.
    if (has_room && used <= share(space.total_bytes, down_to - std::min(down_to, kQuietPercent)))
      blobs.set_evicts(false);
    return std::uint64_t{0};
  }
  blobs.set_evicts(true);
  return used - share(space.total_bytes, down_to);
}

Result<std::vector<File>> Evictor::Impl::oldest(WallTime before) const {
  std::priority_queue<File> found;  // the most recently read on top
  KR_CHECK(store.list([&](const Digest& digest, std::uint64_t) {
    const auto read_at = store.read_at(digest);
    if (!read_at || *read_at >= before) return true;
    found.push({.read_at = *read_at, .digest = digest});
    if (found.size() > kCandidatesMax) found.pop();
    return true;
  }));
  std::vector<File> files(found.size());
  for (auto to = files.rbegin(); to != files.rend(); ++to) {
    *to = found.top();
    found.pop();
  }
  return files;
}

std::optional<WallTime> Evictor::Impl::idle_before() const {
  const Duration age = system_clock().monotonic() - began;
  if (options.idle <= Duration::zero() || age < options.idle) return std::nullopt;
  return began_wall + std::chrono::duration_cast<WallTime::duration>(age - options.idle);
}

net::Task<std::uint64_t> Evictor::Impl::evict(std::vector<File> files, Evictable what,
                                              std::function<bool(std::uint64_t)> is_enough) {
  std::uint64_t gone = 0;
  std::size_t blobs_gone = 0;
  int failures = 0;
  for (const File& file : files) {
    const auto evicted = co_await blobs.evict(file.digest, what);
    if (evicted) {
      gone += *evicted;
      ++blobs_gone;
      KR_CO_TRY(const bool is_done, co_await pool.run([is_enough, gone]() -> Result<bool> { return is_enough(gone); }));
      if (is_done) break;
      continue;
    }
    const Code code = evicted.error().code;
    if (code == Code::kCancelled) co_return std::unexpected(evicted.error());
    const bool stays = code == Code::kConflict || code == Code::kNotFound;
    if (!stays) log::info("blobs.not_evicted", "digest={} error=\"{}\"", file.digest.str(), evicted.error().detail);
    if (!stays && ++failures == kFailuresMax) what.durable = false;  // cached blobs need no backend's answer
  }
  if (gone > 0) log::info("blobs.evicted", "blobs={} bytes={}", blobs_gone, gone);
  co_return gone;
}

net::Task<void> Evictor::Impl::reclaim(std::uint64_t bytes, blob::Reserve reserve, Evictable what) {
  const MonotonicTime started = system_clock().monotonic();
  if (started < reclaim_after.at(what.cached)) co_return Result<>();
  KR_CO_TRY(const file::DiskSpace space, co_await pool.run([this] { return options.space(); }));
  if (bytes > space.total_bytes) co_return Result<>();
  blobs.set_evicts(true);
  KR_CO_TRY(auto files, co_await pool.run([this] { return oldest(WallTime::max()); }));
  // A little more, so that the next upload does not scan the store again.
  const auto fits = [this, reserve, wanted = bytes + share(space.total_bytes, 1)](std::uint64_t) {
    return store.check_space(wanted, reserve).has_value();
  };
  KR_CO_TRY(const std::uint64_t gone, co_await evict(std::move(files), what, fits));
  // Scans that free nothing take at most a tenth of the time.
  if (gone == 0) reclaim_after.at(what.cached) = started + 10 * (system_clock().monotonic() - started);
  co_return Result<>();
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
  KR_CO_TRY(const std::vector<File> files, co_await pool.run([this, before] { return oldest(before); }));
  const auto is_enough = [excess](std::uint64_t freed) { return excess > 0 && freed >= excess; };
  KR_CO_TRY(const std::uint64_t gone, co_await evict(files, {.cached = excess > 0}, is_enough));
  if (gone < excess)
    log::warn("blobs.disk_stays_full",
              "missing_bytes={} what=\"no remaining blob has a copy in a durable backend, so none can be evicted; add "
              "disk space\"",
              excess - gone);
  co_return Result<>();
}

net::Task<void> Evictor::Impl::run() {
  auto self = shared_from_this();
  for (;;) {
    KR_CO_CHECK(co_await net::sleep_for(options.interval));
    const auto done = co_await round();
    if (!done && done.error().code == Code::kCancelled) co_return done;
    if (!done) log::warn("blobs.eviction_failed", "error=\"{}\"", done.error().to_string());
  }
}

Evictor::Evictor(EvictorOptions options, Service& blobs, blob::Store& store, net::FilePool& pool, net::Loop& loop)
    : impl_(std::make_shared<Impl>(std::move(options), blobs, store, pool, loop)) {}
Evictor::~Evictor() { stop(); }
void Evictor::start() {
  impl_->blobs.set_reclaimer(std::bind_front(&Impl::reclaim, impl_.get()));
  impl_->scope.spawn("blobs.evict", impl_->run());
}
void Evictor::stop() { impl_->scope.stop_and_wait(); }

}  // namespace kraken::blobs

#include <sys/stat.h>

#include <algorithm>

#include "src/agent/cache/eviction.h"
#include "src/agent/cache/layout.h"
#include "src/agent/cache/storage_impl.h"
#include "src/base/log.h"

// What makes room for what. A blob that left gives its space back when the last who has it open closes it: the
// scheduler is told to, and that is waited for before anything else has to go.

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

constexpr int kRoundsMax = 8;
constexpr Duration kClosingMax = 2s;
constexpr Duration kLook = 5ms;
constexpr Duration kTurnMax = 60s;

}  // namespace

Storage::Impl::Claim::~Claim() {
  if (bytes_ == 0) return;
  std::scoped_lock lock(store_->mutex);
  settle();
}

std::uint64_t Storage::Impl::held_bytes() {
  std::erase_if(still_open, [](const auto& entry) { return entry.first.expired(); });
  std::uint64_t held = 0;
  for (const auto& [digest, blob] : cached) held += blob.bytes;
  for (const auto& [digest, part] : parts) held += part.bytes;
  for (const auto& [checks, bytes] : still_open) held += bytes;
  return held;
}

void Storage::Impl::note_open(const std::shared_ptr<blob::PieceChecks>& checks, std::uint64_t bytes) {
  if (checks) still_open.emplace_back(checks, bytes);
}

Result<std::uint64_t> Storage::Impl::claim(std::uint64_t bytes) {
  KR_CHECK(restore_directories());
  std::scoped_lock on_disk(disk);
  KR_TRY(const auto space, file::disk_space(options.cache_dir));
  std::scoped_lock lock(mutex);
  const auto beyond = [](std::uint64_t wanted, std::uint64_t there) { return wanted > there ? wanted - there : 0; };
  // A claim counts in full while its file grows, so a mere check of the limits would count those bytes twice.
  const std::uint64_t promised = bytes == 0 ? 0 : claimed + bytes;
  std::uint64_t missing = beyond(promised + options.reserve.of(space.total_bytes), space.available_bytes);
  if (options.size_max > 0) missing = std::max(missing, beyond(held_bytes() + claimed + bytes, options.size_max));
  if (missing == 0) claimed += bytes;
  return missing;
}

Result<std::uint64_t> Storage::Impl::unused_bytes() {
  constexpr std::uint64_t kMoreThanAnyDisk = std::uint64_t{1} << 62;
  KR_TRY(const std::uint64_t missing, claim(kMoreThanAnyDisk));
  return kMoreThanAnyDisk - std::min(missing, kMoreThanAnyDisk);
}

std::optional<std::vector<Digest>> Storage::Impl::leaving(std::uint64_t missing, const std::set<Digest>& in_use,
                                                          bool or_all) {
  std::vector<Evictable> idle;
  {
    std::scoped_lock lock(mutex);
    for (const auto& [digest, blob] : cached)
      if (blob.readers.use_count() == 1 && !in_use.contains(digest))
        idle.push_back({digest, blob.bytes, blob.last_use, blob.used_at});
    for (const auto& [digest, part] : parts)
      if ((part.torrent.expired() || scheduler != nullptr) && !in_use.contains(digest))
        idle.push_back({digest, part.bytes, part.last_use, 0});
  }
  auto chosen = choose_leaving(idle, missing);
  if (chosen || !or_all) return chosen;
  std::vector<Digest> all;
  for (const Evictable& blob : idle) all.push_back(blob.digest);
  return all;
}

Result<std::vector<Digest>> Storage::Impl::expire(const std::set<Digest>& in_use) {
  std::vector<std::pair<Digest, std::int64_t>> changes;  // of parts: when a piece was last marked
  {
    std::scoped_lock lock(mutex);
    for (const auto& [digest, part] : parts) changes.emplace_back(digest, 0);
  }
  for (auto& [digest, changed_at] : changes) {
    struct stat status{};
    if (::stat((folder_of(options.download_dir, digest) / kStatusName).c_str(), &status) == 0)
      changed_at = status.st_mtim.tv_sec;
  }
  std::vector<Digest> gone;
  const MonotonicTime now = system_clock().monotonic();
  {
    std::scoped_lock lock(mutex);
    for (auto& [digest, blob] : cached) {
      if (blob.readers.use_count() > 1 || in_use.contains(digest)) blob.idle_since = now;
      if (options.cache_ttl > Duration::zero() && now - blob.idle_since > options.cache_ttl) gone.push_back(digest);
    }
    for (const auto& [digest, changed_at] : changes) {
      const auto found = parts.find(digest);
      if (found == parts.end()) continue;
      Part& part = found->second;
      if (std::exchange(part.changed_at, changed_at) != changed_at) part.idle_since = now;
      if (options.download_ttl > Duration::zero() && now - part.idle_since > options.download_ttl)
        gone.push_back(digest);
    }
  }
  for (const Digest& digest : gone) KR_CHECK(remove(digest));
  return gone;
}

namespace {

/// One at a time, in any order.
class Turn {
 public:
  explicit Turn(std::shared_ptr<Storage::Impl> impl) : impl_(std::move(impl)) {}
  Turn(const Turn&) = delete;
  Turn& operator=(const Turn&) = delete;
  ~Turn() {
    if (!mine_) return;
    {
      std::scoped_lock lock(impl_->mutex);
      impl_->making_room = false;
    }
    impl_->room_made.notify();
  }
  net::Task<void> wait() {
    for (;;) {
      const auto seen = impl_->room_made.version();
      {
        std::scoped_lock lock(impl_->mutex);
        mine_ = !std::exchange(impl_->making_room, true);
      }
      if (mine_) co_return Result<>{};
      KR_CO_CHECK(co_await impl_->room_made.wait(seen, kTurnMax));
    }
  }

 private:
  std::shared_ptr<Storage::Impl> impl_;
  bool mine_ = false;
};

}  // namespace

net::Task<Storage::Impl::Claim> make_room(std::shared_ptr<Storage::Impl> impl, std::uint64_t bytes, bool or_all) {
  Turn turn(impl);
  KR_CO_CHECK(co_await turn.wait());
  MonotonicTime closed_by{};
  for (int round = 0;;) {
    auto claim = [impl, bytes] { return impl->claim(bytes); };
    KR_CO_TRY(const std::uint64_t missing, co_await impl->pool.run(claim));
    if (missing == 0) co_return Storage::Impl::Claim(impl, bytes);
    if (system_clock().monotonic() < closed_by) {
      KR_CO_CHECK(co_await net::sleep_for(kLook));
      continue;
    }
    p2p::Scheduler* const scheduler = impl->scheduler.load();
    std::set<Digest> in_use;
    if (scheduler != nullptr) {
      KR_CO_TRY(in_use, co_await scheduler->in_use());
    }
    const auto leaving = impl->leaving(missing, in_use, or_all);
    if (!leaving || leaving->empty() || ++round > kRoundsMax)
      co_return fail(
          Code::kDiskFull,
          "not enough space on the agent's disk for {} bytes: {} more are needed, and blobs in use cannot be evicted",
          bytes, missing);
    for (const Digest& digest : *leaving) {
      log::info("agent.evicted", "digest={} to free disk space", digest);
      if (scheduler != nullptr) KR_CO_CHECK(co_await scheduler->remove(digest));
      auto remove = [impl, digest] { return impl->remove(digest); };
      KR_CO_CHECK(co_await impl->pool.run(remove));
    }
    closed_by = system_clock().monotonic() + kClosingMax;
  }
}

}  // namespace kraken::agent

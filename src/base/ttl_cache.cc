#include "src/base/ttl_cache.h"

#include <algorithm>
#include <list>
#include <map>
#include <mutex>
#include <unordered_map>
#include <vector>

#include "src/base/memory_limit.h"
#include "src/base/metrics.h"

namespace kraken {
namespace {

struct CacheKindRow {
  const char* label;
  std::uint64_t kibibytes;
};

constexpr CacheKindRow kCacheKinds[] = {
#define KR_CACHE(enumerator, label, kibibytes) {label, kibibytes},
#include "src/base/cache_kinds.def"
#undef KR_CACHE
};

constexpr std::uint64_t kSmallNodeBytes = 512 << 20;

constexpr std::uint64_t node_cache_budgets() {
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < std::to_underlying(CacheKind::kApprovals); ++i) bytes += kCacheKinds[i].kibibytes << 10;
  return bytes;
}
static_assert(node_cache_budgets() <= kSmallNodeBytes / 4, "together they may take a quarter of the memory limit");

}  // namespace

class UntypedCache::Entries {
 public:
  Entries(CacheKind kind, std::size_t budget_bytes) : kind_(kind), budget_bytes_(budget_bytes) {}

  const char* label() const { return kCacheKinds[std::to_underlying(kind_)].label; }
  std::size_t budget_bytes() const { return budget_bytes_; }
  std::size_t bytes() const {
    const std::scoped_lock lock(mutex_);
    return bytes_;
  }

  std::shared_ptr<const void> find(const std::string& key, WallTime now) {
    const std::scoped_lock lock(mutex_);
    const auto found = entries_.find(key);
    if (found == entries_.end() || found->second.expiry->first <= now) return nullptr;
    by_use_.splice(by_use_.end(), by_use_, found->second.use);
    return found->second.value;
  }

  void add(std::string key, std::shared_ptr<const void> value, std::size_t value_bytes, WallTime until, WallTime now) {
    const std::size_t entry_bytes = kBookkeepingBytes + heap_bytes(key) + value_bytes;
    Dropped dropped;
    const std::scoped_lock lock(mutex_);
    drop(key, dropped);
    while (!entries_.empty() && bytes_ + entry_bytes > budget_bytes_)
      drop(has_expired(now) ? *by_expiry_.begin()->second : *by_use_.front(), dropped);
    auto& [stored_key, entry] = *entries_.emplace(std::move(key), Entry{std::move(value), entry_bytes}).first;
    entry.expiry = by_expiry_.emplace_hint(by_expiry_.end(), until, &stored_key);
    entry.use = by_use_.insert(by_use_.end(), &stored_key);
    bytes_ += entry_bytes;
  }

  void remove(const std::string& key) {
    Dropped dropped;
    const std::scoped_lock lock(mutex_);
    drop(key, dropped);
  }

  /// Takes so few that no request waits long for the lock. Returns whether more have expired.
  bool drop_some_expired(WallTime now) {
    constexpr std::size_t kAtOnce = 128;
    Dropped dropped;
    const std::scoped_lock lock(mutex_);
    while (dropped.size() < kAtOnce && has_expired(now)) drop(*by_expiry_.begin()->second, dropped);
    return has_expired(now);
  }

 private:
  /// The nodes of the three containers, a bucket, and the value's reference count.
  static constexpr std::size_t kBookkeepingBytes = 216;
  /// Declared before a lock, so that large values are destroyed after it has been released.
  using Dropped = std::vector<std::shared_ptr<const void>>;
  // Both point to the keys of entries_.
  using ByExpiry = std::multimap<WallTime, const std::string*>;
  using ByUse = std::list<const std::string*>;
  struct Entry {
    std::shared_ptr<const void> value;
    std::size_t bytes = 0;
    ByExpiry::iterator expiry = {};
    ByUse::iterator use = {};
  };

  bool has_expired(WallTime now) const { return !by_expiry_.empty() && by_expiry_.begin()->first <= now; }

  void drop(const std::string& key, Dropped& dropped) {
    const auto found = entries_.find(key);
    if (found == entries_.end()) return;
    dropped.push_back(std::move(found->second.value));
    bytes_ -= found->second.bytes;
    by_expiry_.erase(found->second.expiry);
    by_use_.erase(found->second.use);
    entries_.erase(found);
  }

  const CacheKind kind_;
  const std::size_t budget_bytes_;
  mutable std::mutex mutex_;  // guards the rest
  std::size_t bytes_ = 0;
  std::unordered_map<std::string, Entry> entries_;
  ByExpiry by_expiry_;
  ByUse by_use_;  // least recently used first
};

namespace {

/// Holds them weakly, so that a cache ends without a lock. A cached value may own another cache.
class LiveCaches {
 public:
  static LiveCaches& of_process() {
    static auto& caches = *new LiveCaches;
    return caches;
  }

  void add(const std::shared_ptr<UntypedCache::Entries>& cache) {
    const std::scoped_lock lock(mutex_);
    std::erase_if(caches_, [](const auto& one) { return one.expired(); });
    caches_.emplace_back(cache);
  }

  std::vector<std::shared_ptr<UntypedCache::Entries>> all() const {
    std::vector<std::shared_ptr<UntypedCache::Entries>> live;
    const std::scoped_lock lock(mutex_);
    for (const auto& one : caches_)
      if (auto cache = one.lock()) live.push_back(std::move(cache));
    return live;
  }

 private:
  mutable std::mutex mutex_;
  std::vector<std::weak_ptr<UntypedCache::Entries>> caches_;
};

}  // namespace

std::size_t cache_budget(CacheKind kind, std::uint64_t memory_bytes) {
  const std::uint64_t counted = std::clamp(memory_bytes, kSmallNodeBytes / 2, 4 * kSmallNodeBytes);
  return (kCacheKinds[std::to_underlying(kind)].kibibytes << 10) * counted / kSmallNodeBytes;
}

std::size_t cache_budget(CacheKind kind) {
  static const std::uint64_t memory_bytes = memory_limit();
  return cache_budget(kind, memory_bytes);
}

void sweep_caches() {
  const WallTime now = system_clock().wall();
  for (const auto& cache : LiveCaches::of_process().all())
    for (bool has_more = true; has_more;) has_more = cache->drop_some_expired(now);
}

void measure_caches() {
  std::map<std::string, double> sizes;
  std::map<std::string, double> budgets;
  for (const auto& cache : LiveCaches::of_process().all()) {
    sizes[cache->label()] += static_cast<double>(cache->bytes());
    budgets[cache->label()] += static_cast<double>(cache->budget_bytes());
  }
  metrics::set_gauges("kraken_memory_cache_bytes", "Estimated size of a cache in memory", "cache", sizes);
  metrics::set_gauges("kraken_memory_cache_budget_bytes", "Size at which a cache in memory evicts entries", "cache",
                      budgets);
}

UntypedCache::UntypedCache(CacheKind kind, std::size_t budget_bytes)
    : entries_(std::make_shared<Entries>(kind, budget_bytes)) {
  LiveCaches::of_process().add(entries_);
}

std::shared_ptr<const void> UntypedCache::find(const std::string& key, WallTime now) const {
  return entries_->find(key, now);
}

void UntypedCache::add(std::string key, std::shared_ptr<const void> value, std::size_t value_bytes, WallTime until,
                       WallTime now) {
  entries_->add(std::move(key), std::move(value), value_bytes, until, now);
}

void UntypedCache::remove(const std::string& key) { entries_->remove(key); }

std::size_t UntypedCache::bytes() const { return entries_->bytes(); }

}  // namespace kraken

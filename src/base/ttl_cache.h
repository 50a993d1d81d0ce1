#pragma once
// A cache with a budget in bytes, whose entries expire. Over its budget, it evicts expired entries, and then the least
// recently used. The newest entry stays even if it alone exceeds the budget, since its user is about to read it. Keys
// should be hard to choose, such as hashes. Threads: any.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "src/base/clock.h"
#include "src/base/heap_bytes.h"

namespace kraken {

enum class CacheKind : std::uint8_t {
#define KR_CACHE(enumerator, label, kibibytes) enumerator,
#include "src/base/cache_kinds.def"
#undef KR_CACHE
};

/// In proportion to the memory limit, between limits of 256 MiB and 2 GiB.
std::size_t cache_budget(CacheKind kind, std::uint64_t memory_bytes);
/// The same for this process. The first call blocks.
std::size_t cache_budget(CacheKind kind);

/// Frees what has expired in all caches of the process. Nodes and agents call it every kCacheSweepInterval.
void sweep_caches();
inline constexpr Duration kCacheSweepInterval = std::chrono::seconds(30);
/// Sets the metrics of all caches.
void measure_caches();

/// The part of TtlCache that does not depend on the type of its values.
class UntypedCache {
 public:
  class Entries;

  UntypedCache(CacheKind kind, std::size_t budget_bytes);
  UntypedCache(const UntypedCache&) = delete;
  UntypedCache& operator=(const UntypedCache&) = delete;

  std::shared_ptr<const void> find(const std::string& key, WallTime now) const;
  void add(std::string key, std::shared_ptr<const void> value, std::size_t value_bytes, WallTime until, WallTime now);
  void remove(const std::string& key);
  std::size_t bytes() const;

 private:
  const std::shared_ptr<Entries> entries_;  // a sweep may hold them a little longer
};

template <class Value>
class TtlCache {
 public:
  explicit TtlCache(CacheKind kind) : TtlCache(kind, cache_budget(kind)) {}
  TtlCache(CacheKind kind, std::size_t budget_bytes) : entries_(kind, budget_bytes) {}

  std::optional<Value> find(const std::string& key, WallTime now) const {
    const auto found = entries_.find(key, now);
    if (found == nullptr) return std::nullopt;
    return std::optional<Value>(std::in_place, *static_cast<const Value*>(found.get()));
  }

  /// Replaces the key's entry. If `until` has passed, it only removes it.
  void add(std::string key, Value value, WallTime until, WallTime now) {
    const std::size_t held_bytes = until > now ? heap_bytes(value) : 0;
    add(std::move(key), std::move(value), held_bytes, until, now);
  }

  /// The same for a value that heap_bytes cannot look into.
  void add(std::string key, Value value, std::size_t held_bytes, WallTime until, WallTime now) {
    if (until <= now) return remove(key);
    entries_.add(std::move(key), std::make_shared<Value>(std::move(value)), sizeof(Value) + held_bytes, until, now);
  }

  void remove(const std::string& key) { entries_.remove(key); }
  std::size_t bytes() const { return entries_.bytes(); }

 private:
  UntypedCache entries_;
};

}  // namespace kraken

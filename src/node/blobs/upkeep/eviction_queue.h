#pragma once
// The evictable blobs that were read longest ago. One scan fills it for many evictions. No I/O. Threads: one owner.

#include <array>
#include <set>

#include "src/node/blobs/upkeep/evictable.h"
#include "src/node/metadata/state/rows.h"

namespace kraken::blobs {

class EvictionQueue {
 public:
  enum class Kind : std::uint8_t {
    kDurable,
    kCached,
    kSmall,    // and cached
    kUnknown,  // usually pushed, but an upstream may have it
  };
  struct Entry {
    WallTime read_at;
    Digest digest;
    friend auto operator<=>(const Entry&, const Entry&) = default;
  };
  /// None: it is never evicted.
  static std::optional<Kind> kind_of(const metadata::state::BlobRow& row);

  /// Per kind; a hundredth of it for kUnknown.
  explicit EvictionQueue(std::size_t capacity = 100'000) : capacity_(capacity) {}

  /// Empties the queue. Where a full one was used up, the scan continues after it, so blobs that must stay block
  /// nothing.
  void begin_scan();
  void add(Kind kind, const Entry& entry);
  /// The oldest that `what` allows and that was read before `before`. Those of kUnknown come last.
  std::optional<Entry> pop(Evictable what, WallTime before, bool with_unknown);
  /// Whether the next scan has entries that did not fit.
  bool has_more(Evictable what) const;

 private:
  struct Part {
    std::set<Entry> entries;
    std::optional<Entry> after, last_popped;
    bool was_full = false;
    bool is_used_up() const { return was_full && entries.empty(); }
  };
  static std::array<bool, 3> allowed(Evictable what) { return {what.durable, what.cached, what.cached && what.small}; }

  const std::size_t capacity_;
  std::array<Part, 4> parts_;  // by Kind
};

}  // namespace kraken::blobs

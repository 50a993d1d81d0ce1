#pragma once
// Finds the tags that were pushed under a name that belongs to an upstream, for `kraken status`. Such pushes are
// refused, but a tag may be older than its upstream, or come from a backup. Threads: any. The references outlive the
// worker.

#include <mutex>
#include <string>
#include <vector>

#include "src/base/ttl_cache.h"
#include "src/net/workers.h"
#include "src/node/metadata/client.h"
#include "storage/backend/backends.h"

namespace kraken::upkeep {

class MisplacedTags {
 public:
  MisplacedTags(metadata::Client& metadata, const backend::Backends& backends)
      : metadata_(metadata), backends_(backends) {}

  /// A worker that scans for at most a thousandth of the time, and again when a tag that `note` names has gone.
  net::Worker watch();
  /// From memory. Empty if the last scan found none.
  std::string note() const;
  /// Whether the repository had such a tag, or a loaded one, a few seconds ago.
  /// REQUIRES: its name belongs to an upstream.
  net::Task<bool> are_in(Repository repository) const;

 private:
  struct Found {
    std::vector<QualifiedTag> first;
    std::size_t count = 0;
    bool has_own = false;  // those, or loaded ones
  };
  enum class Until : std::uint8_t { kEnd, kFirst };
  net::Task<> scan_if_due();
  net::Task<Found> scan() const;
  net::Task<> scan_below(std::string prefix, Found& found) const;
  net::Task<> scan_repository(Repository repository, Found& found, Until until = Until::kEnd) const;
  net::Task<bool> has_any_gone() const;
  Found found() const;

  metadata::Client& metadata_;
  const backend::Backends& backends_;
  MonotonicTime scan_at_{};                                     // only the worker uses it
  mutable TtlCache<bool> verdicts_{CacheKind::kMisplacedTags};  // of `are_in`, by repository
  mutable std::mutex mutex_;
  Found found_;  // guarded by mutex_
};

}  // namespace kraken::upkeep

#pragma once
// Forgets cached images that nobody pulls (docs/guides/pull-through-cache.md). They leave no tombstone, so the next
// pull imports them again. Threads: any loop. The client outlives it.

#include "src/jobs/run.h"
#include "src/tasks/cache_pins.h"

namespace kraken::tasks {

class CacheExpiry {
 public:
  static constexpr Duration kDefaultPeriod = std::chrono::days(30);

  struct Options {
    Duration period{};  // zero: the cluster's default
    bool is_disabled = false;
    Duration pulls_lag{};  // by which a recorded pull time may be too early
    /// Where an evicted image is kept only as long as a deleted one, instead of kDefaultPeriod.
    std::function<bool(const Repository&)> has_retention = [](const Repository&) { return false; };
  };
  CacheExpiry(Options options, metadata::Client& metadata) : options_(std::move(options)), metadata_(metadata) {}

  /// For a cluster that has just formed. An upgraded one has no default.
  net::Task<> set_default() const;
  /// None: images that can still be pulled stay.
  net::Task<std::optional<Duration>> period() const;

  /// Emits a line for each manifest.
  net::Task<> expire(jobs::Run& run, metadata::ShardId shard) const;
  /// Forgets an image or a repository's images at once, and ends the image's deletion. Returns the number of manifests.
  /// kConflict: one must stay.
  net::Task<std::uint64_t> drop(std::string name) const;

 private:
  using Use = metadata::state::ManifestUse;

  /// Empty if nothing keeps it.
  net::Task<std::string> why_kept(Use use) const;
  /// Whether the nodes have lost some of its layers, and hold none for this image alone.
  net::Task<bool> is_evicted(Use use) const;
  /// For how long it must be unused to go. None: it stays.
  net::Task<std::optional<Duration>> due_after(Use use, std::optional<Duration> period) const;
  net::Task<std::vector<Use>> list_cached(Repository repository) const;
  net::Task<> clear_tombstones(ImageName name) const;

  const Options options_;
  metadata::Client& metadata_;
};

}  // namespace kraken::tasks

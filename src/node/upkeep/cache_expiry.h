#pragma once
// Forgets cached images that nobody pulls (docs/guides/pull-through-cache.md). They leave no tombstone, so the next
// pull imports them again. Threads: any loop. The client outlives it.

#include "src/node/catalog/catalog.h"
#include "src/node/jobs/run.h"
#include "src/node/upkeep/cache_pins.h"

namespace kraken::upkeep {

class CacheExpiry {
 public:
  static constexpr Duration kDefaultPeriod = std::chrono::days(30);

  struct Options {
    Duration period{};  // zero: the cluster's default
    bool is_disabled = false;
    Duration pulls_lag{};  // by which a recorded pull time may be too early
    /// Where an evicted image is kept only as long as a deleted one, instead of kDefaultPeriod.
    std::function<bool(const Repository&)> has_retention = [](const Repository&) { return false; };
    /// Asks the upstream whether a pull of the image would succeed.
    std::function<net::Task<bool>(const metadata::state::ManifestUse&)> can_fetch = nullptr;  // null: there is none
    std::function<bool()> has_upstream = [] { return true; };
  };
  CacheExpiry(Options options, catalog::Catalog& catalog) : options_(std::move(options)), catalog_(catalog) {}

  bool is_on() const { return !options_.is_disabled && options_.can_fetch != nullptr && options_.has_upstream(); }
  /// For a cluster that has just formed. An upgraded one has no default.
  net::Task<> set_default() const;
  /// None: images that can still be pulled stay.
  net::Task<std::optional<Duration>> period() const;

  /// Emits a line for each manifest.
  net::Task<> expire(jobs::Run& run, metadata::ShardId shard) const;
  /// Forgets an image or a repository's images at once, and ends the image's deletion. Returns the number of manifests.
  /// A tag that was pushed under an upstream's name goes without its image, and counts as one. kConflict: one must
  /// stay.
  net::Task<std::uint64_t> drop(std::string name) const;

 private:
  using Use = metadata::state::ManifestUse;

  /// Empty if nothing keeps it.
  net::Task<std::string> why_kept(Use use) const;
  /// What the nodes have of an image's layers.
  enum class Layers : std::uint8_t {
    kUsable,
    kNone,     // none was ever fetched
    kEvicted,  // some are gone, and none is held for this image alone
  };
  net::Task<Layers> layers_of(Use use) const;
  struct Due {
    Duration idle;  // for how long it must be unused
    Layers layers;
  };
  /// From the catalog alone. None: it stays.
  net::Task<std::optional<Due>> due(Use use, std::optional<Duration> period) const;
  /// False: it stays after all.
  net::Task<bool> forget(Use use, Due due) const;
  net::Task<> clear_tombstones(ImageName name) const;
  /// Whether the tag was pushed under an upstream's name. It leaves no tombstone, which would hide the upstream's.
  net::Task<bool> drop_misplaced(QualifiedTag name) const;

  const Options options_;
  catalog::Catalog& catalog_;
  metadata::Client& metadata_ = catalog_.metadata();
};

}  // namespace kraken::upkeep

#pragma once
// Pinned images are the part of the pull-through cache that is in every backup. Threads: the job's loop.

#include <set>

#include "src/node/backup/job.h"

namespace kraken::backup {

/// The pinned images among a shard's records, with their platforms and signatures. It is computed from the records, so
/// that it fits them even if a pinned tag moves meanwhile. Threads: one at a time.
class PinnedImages {
 public:
  /// `pins` as upkeep::list_pins has them.
  explicit PinnedImages(std::set<std::string> pins) : pins_(std::move(pins)) {}

  /// Adds the manifests that belong to a pin, as far as that is known yet. Pass all records until size() stays the
  /// same.
  void add(const Records& records);
  std::size_t size() const { return manifests_.size(); }
  /// Removes the records that are cached and not pinned.
  void filter(Records& records) const;

 private:
  bool has(const Repository& repository, const std::optional<Digest>& manifest) const {
    return manifest && manifests_.contains({repository, *manifest});
  }

  std::set<std::string> pins_;
  std::set<std::pair<Repository, Digest>> manifests_;
};

/// Fetches what the nodes lack of pinned images, as just after `kraken cache pin`. Returns those still incomplete.
net::Task<std::vector<std::string>> complete_pins(Job& job);
/// Like export_shards, for the repositories without the cached images that are not pinned.
net::Task<Parts> export_with_pins(Job& job, Parts parts);

}  // namespace kraken::backup

#pragma once
// What `kraken gc free` would delete. Deletes nothing. Threads: one loop. The client outlives it.

#include <map>
#include <set>

#include "src/node/upkeep/garbage_run.h"

namespace kraken::upkeep {

/// Its steps are called in the order of their declarations.
class FreePlan {
 public:
  FreePlan(metadata::Client& metadata, RepositoryPattern pattern) : metadata_(metadata), pattern_(std::move(pattern)) {}

  /// Plans to delete the repository's untagged images, and returns them.
  net::Task<std::vector<Digest>> add_untagged(Repository repository);
  /// Passes on the shard's kept uploads that would be deleted.
  net::Task<> each_upload(metadata::ShardId shard, DuePage freed);
  /// Passes on the shard's other blobs that would be deleted, those of the untagged images too.
  net::Task<> each_blob(metadata::ShardId shard, DuePage freed);
  /// Those of `kraken repo deleted` that could then no longer be undeleted.
  net::Task<std::vector<metadata::state::NamedManifest>> deleted_images();

 private:
  using Name = std::pair<Repository, Digest>;

  /// The blob's size, if it would be deleted.
  net::Task<std::optional<std::uint64_t>> freed_bytes(Digest digest);
  net::Task<> pass_on(std::vector<Digest> candidates, DuePage freed);

  metadata::Client& metadata_;
  const RepositoryPattern pattern_;
  std::set<Name> manifests_, released_;  // as in Untagged
  std::map<metadata::ShardId, std::set<Digest>> released_by_shard_;
  std::set<Digest> uploads_;
  std::set<Repository> losers_;  // of a blob
};

}  // namespace kraken::upkeep

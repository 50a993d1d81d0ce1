#pragma once
// Garbage collection on request: `kraken gc run` and `kraken gc free`. Threads: any loop.

#include <functional>
#include <vector>

#include "src/core/repository_pattern.h"
#include "src/node/metadata/client.h"

namespace kraken::upkeep {

struct DueGarbage {
  metadata::state::Task task;
  std::uint64_t bytes = 0;
  bool goes = false;  // its grace is over; else it is condemned, and goes a grace later
};
using DuePage = std::function<net::Task<void>(std::vector<DueGarbage>)>;
/// blobs::Collector::collect.
using Collector = std::function<net::Task<void>(metadata::state::Task)>;

/// All of the shard, page by page.
net::Task<void> each_due(metadata::Client& metadata, metadata::ShardId shard, DuePage page);
/// Applies a `gc.hold` that was lowered to the shard's garbage from before. That also brings back the tasks that
/// stored data may have postponed by years while deletion was paused.
net::Task<void> apply_hold(metadata::Client& metadata, metadata::ShardId shard);
/// Waits until deleted manifests have released their blobs.
net::Task<void> await_released(metadata::Client& metadata, metadata::ShardId shard);
/// Whether only matching repositories have a blob with these users.
bool is_only_in(const RepositoryPattern& pattern, const std::vector<metadata::state::BlobUser>& users);
/// The shard's uploads through Uber Kraken's API that no manifest references, and that count for matching repositories.
net::Task<std::vector<metadata::state::KeptUpload>> kept_uploads(metadata::Client& metadata, metadata::ShardId shard,
                                                                 RepositoryPattern pattern);
/// Deletes the shard's garbage and kept uploads that only matching repositories had, without hold or grace, and leaves
/// the rest of theirs to the other repositories. `collector` must apply no grace.
net::Task<void> free_now(metadata::Client& metadata, metadata::ShardId shard, RepositoryPattern pattern,
                         Collector collector, DuePage freed);
/// What the shard's leader would do with them. Those that it did; a push or another node may have been quicker.
net::Task<std::vector<DueGarbage>> collect_now(metadata::Client& metadata, Collector collector,
                                               std::vector<DueGarbage> due);

}  // namespace kraken::upkeep

#pragma once
// The operations of `kraken backup`, one per file. Each is safe to
// interrupt and repeat. docs/design/backup.md explains their order of steps.

#include "src/api/messages/backup.h"
#include "src/node/backup/location.h"

namespace kraken::backup {

net::Task<CreateResult> create(Job& job);
net::Task<ListResult> list(Job& job);
net::Task<VerifyResult> verify(Job& job);
net::Task<PruneResult> prune(Job& job);
net::Task<RestoreResult> restore(Job& job);
net::Task<ResumeResult> resume(Job& job);
/// Restores a backup's images into an empty cluster, and pulls them.
net::Task<RestoreResult> drill(Job& job);
/// Refills lost blobs, and rebuilds references after a quorum loss.
net::Task<RepairResult> repair(Job& job);

/// A row of `ls` and of the status.
Overview overview_of(const Summary& summary, std::string_view state, std::uint64_t verified_at);
/// Sends a note for each backend without which the set cannot restore every image, and returns their names.
net::Task<std::vector<std::string>> report_dependencies(Job& job, const Summary& summary, const Contents& contents);
/// Makes the location's docker/registry/v2/repositories match these records.
net::Task<> write_registry_links(Job& job, const Location& location, Parts repositories);
/// What restore() does once it has loaded a set.
net::Task<RestoreResult> restore_contents(Job& job, const Location& location, const Set& set, Contents contents,
                                          bool must_be_full);

}  // namespace kraken::backup

#pragma once
// The jobs of `kraken repair` and `kraken repair scrub`. Every node does its own share, and would go on without them. A
// job starts that work everywhere, and ends when all of it is done. Threads: the runner's loop.

#include "src/node/jobs/run.h"
#include "src/node/servers/admin/cluster/repair.h"

namespace kraken::admin {

/// Of the blobs that `origin` owns or holds; empty: of all. Fails after `patience` without progress.
net::Task<> repair_job(SharedRepairDeps deps, std::string origin, Duration patience, jobs::Run& run);
/// Hashes every file, and repairs the corrupt ones.
net::Task<> scrub_job(SharedRepairDeps deps, jobs::Run& run);

}  // namespace kraken::admin

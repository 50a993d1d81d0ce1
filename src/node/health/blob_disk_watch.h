#pragma once
// Has this node step aside while its blob disk fails or hangs, so that the others work around it (peers/liveness.h).

#include "consensus/group/node.h"
#include "src/net/file_pool.h"
#include "src/net/workers.h"
#include "storage/blob/store.h"

namespace kraken::health {

/// The references outlive the worker.
net::Worker watch_blob_disk(const blob::Store& store, net::FilePool& pool, group::Node& groups);

}  // namespace kraken::health

#pragma once
// What an operator changes by hand, on the admin port; `kraken repair` and `kraken rollout` type it. Threads: as
// status.h.
//
//   POST /rollout/finish       puts `next` of /status' "rollout" into force; 409 with the names of those that are
//   behind (docs/operations/upgrade.md) POST /ring/replace?label=  takes the folder that knocks as that label in place
//   of the one that is gone POST /ring/adopt?force=true  for 30 s this node, if it leads group 0, adopts a new
//   hashstate without waiting POST /raft/release?shard=N   this node's replica, which was fenced since its rows differ
//   from others', serves again
//                              (docs/design/consensus.md "State digests"); 409 if it is not fenced

#include "src/admin/status.h"

namespace kraken::admin {

/// `cluster` outlives the server.
void add_ring_routes(http::Router& router, const StatusDeps& cluster);

}  // namespace kraken::admin

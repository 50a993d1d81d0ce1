#pragma once
// What a cluster's nodes said of themselves, put together: the parts of /status that are about all of them. Threads:
// pure.

#include <cstddef>
#include <nlohmann/json_fwd.hpp>

#include "src/base/clock.h"

namespace kraken::admin {

/// Takes "shards" out of `nodes`, which are the answers to /status?scope=node in any order, and "up": false with
/// "error" for those that gave none. Gives /status without what the asked node alone knows ("asked", "rollout").
nlohmann::ordered_json cluster_status(nlohmann::ordered_json nodes, std::size_t nodes_in_ring, std::size_t max_replica,
                                      WallTime now);

}  // namespace kraken::admin

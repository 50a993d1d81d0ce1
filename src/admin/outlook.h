#pragma once
// What a cluster survives now, and when the next node may go, out of what its nodes said of themselves. Threads: pure.

#include <cstddef>
#include <nlohmann/json_fwd.hpp>
#include <set>
#include <string>

namespace kraken::admin {

/// {"restart", "replace", "words", "waits_for", "lag"?}: whether any one more node may be restarted, or lose its disk,
/// without a shard that cannot be written or a blob that is on too few disks; and that as one line, with what is waited
/// for; "lag": true if that is only that some have not caught up. `nodes`, `shards` and `repair` as in /status; a
/// shard's "lacks" are labels that its leader misses among its voters. `max_replica`: on how many disks each blob is.
nlohmann::ordered_json next_node(const nlohmann::ordered_json& nodes, const nlohmann::ordered_json& shards,
                                 const nlohmann::ordered_json& repair, std::size_t max_replica);

/// The voters, unreachable or on an empty disk, without which some shard has no majority.
std::set<std::string> missing_for_quorum(const nlohmann::ordered_json& nodes, const nlohmann::ordered_json& shards);

/// The first line of `kraken status`, from the rest of /status: {"state": "ok" | "degraded" | "unavailable",
/// "tolerance": how many more nodes may fail, "since": the start of the oldest problem, "text"}.
nlohmann::ordered_json health_of(const nlohmann::ordered_json& status);

/// What a cluster of so many nodes survives while all of them are ready.
std::string promise(std::size_t nodes, std::size_t max_replica);
/// What it survives now; `next` as above.
std::string promise(std::size_t nodes, std::size_t max_replica, const nlohmann::ordered_json& next);

}  // namespace kraken::admin

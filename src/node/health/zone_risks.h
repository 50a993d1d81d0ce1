#pragma once
// What the cluster would lose with one zone. Placement ignores zones, so only the number of nodes in each protects it.

#include <map>
#include <string>
#include <vector>

namespace kraken::health {

/// A sentence for each zone that holds a shard's quorum, or enough nodes for all copies of a blob.
/// `zones`: by node label. `voters`: the labels of each shard.
std::vector<std::string> zone_risks(const std::map<std::string, std::string>& zones,
                                    const std::vector<std::vector<std::string>>& voters, std::size_t copies);

}  // namespace kraken::health

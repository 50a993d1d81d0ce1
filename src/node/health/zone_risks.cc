#include "src/node/health/zone_risks.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "src/core/zone.h"

namespace kraken::health {

std::vector<std::string> zone_risks(const std::map<std::string, std::string>& zones,
                                    const std::vector<std::vector<std::string>>& voters, std::size_t copies) {
  std::map<std::uint32_t, std::set<std::string>> members;
  for (const auto& [label, zone] : zones)
    if (!zone.empty()) members[Zone::named(zone).hash].insert(label);
  std::vector<std::string> risks;
  for (const auto& [hash, labels] : members) {
    const auto shards = std::ranges::count_if(voters, [&](const std::vector<std::string>& all) {
      return !all.empty() &&
             2 * std::ranges::count_if(all, [&](const std::string& one) { return labels.contains(one); }) >=
                 std::ssize(all);
    });
    std::vector<std::string> losses;
    if (shards > 0) losses.push_back(fmt::format("the quorum of {} of {} shards", shards, voters.size()));
    if (labels.size() >= copies) losses.emplace_back("all of the nodes' copies of some blobs");
    if (!losses.empty())
      risks.push_back(fmt::format("Losing zone {} ({}) would lose {}", zones.at(*labels.begin()),
                                  fmt::join(labels, ", "), fmt::join(losses, " and ")));
  }
  return risks;
}

}  // namespace kraken::health

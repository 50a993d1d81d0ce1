#pragma once
// What quotas and pull secrets need to know from the other nodes. Only those that are up are asked, and one that fails
// is left out. Threads: any loop.

#include "src/api/messages/teams.h"
#include "src/node/peers/nodes.h"

namespace kraken::teams {

struct OtherNodes {
  const peers::Nodes& nodes;
  std::function<bool(const std::string& label)> is_up;

  /// The pull secrets that clients have lent to them.
  net::Task<Names> lent_secrets(std::string repository) const;
  net::Task<std::vector<Usage>> open_uploads() const;
};

}  // namespace kraken::teams

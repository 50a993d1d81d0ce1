#pragma once
// What a host reports through `scripts/host.sh facts`, and whether it can be deployed to. Pure.

#include <map>
#include <string>
#include <vector>

#include "src/api/messages/status.h"
#include "tools/deploy/goal.h"

namespace kraken::tools::deploy {

class Facts {
 public:
  /// Lines of NAME=value. Others, such as login banners, are ignored.
  explicit Facts(const std::string& report);

  /// Empty if it was not reported.
  std::string get(const std::string& name) const;
  const std::vector<std::string>& problems() const { return problems_; }
  bool is_running() const { return get("unit") == "active"; }
  /// The node's `kraken status -o json`, and its own row in it. That is not `up` if it does not respond.
  const health::ClusterStatus& status() const { return status_; }
  const health::NodeStatus& self() const { return self_; }
  /// What the node says, or the installed version if it does not respond. Empty if it is stopped.
  std::string running_release() const;

 private:
  std::map<std::string, std::string> values_;
  std::vector<std::string> problems_;
  health::ClusterStatus status_;
  health::NodeStatus self_;
};

/// All reasons not to deploy to the host, each with its remedy.
std::vector<std::string> obstacles(const Goal& goal, const HostGoal& host, const Facts& facts, bool is_node);

}  // namespace kraken::tools::deploy

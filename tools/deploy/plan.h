#pragma once
// The steps from what the hosts report to the goal. Pure, and without memory: the caller runs the first step, gathers
// facts and plans again, so an interrupted rollout simply continues.

#include <map>
#include <string>
#include <vector>

#include "src/base/error.h"
#include "tools/deploy/facts.h"

namespace kraken::tools::deploy {

struct Step {
  std::string action;              // of scripts/host.sh
  std::vector<std::string> hosts;  // in parallel
  std::string description;
  bool sends_package = false;
};

struct Plan {
  std::vector<Step> steps;
  std::string waits_for;              // before the first step or, without steps, before the rollout is done
  std::vector<std::string> left_out;  // hosts, with the reasons
};

using FactsByHost = std::map<std::string, Facts>;

/// An error means that no step is safe. REQUIRES: facts for each host of that role.
Result<Plan> plan_nodes(const Goal& goal, const FactsByHost& facts);
Result<Plan> plan_agents(const Goal& goal, const FactsByHost& facts);

}  // namespace kraken::tools::deploy

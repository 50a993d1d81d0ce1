#pragma once
// The list of all groups of routes, with their types. table.h has them without. Threads: constants.

#include <boost/pfr/core.hpp>

#include "src/api/admin.h"
#include "src/api/nodes.h"
#include "src/api/teams.h"
#include "src/api/uber.h"

namespace kraken::api {

/// Calls `visit` with each Route or Typed.
void for_each_route(auto visit) {
  const auto visit_groups = [&](const auto&... groups) { (boost::pfr::for_each_field(groups, visit), ...); };
  visit_groups(kRegistry, kModels, kProbes, kCredentials, kBuildIndex, kOrigin, kTracker, kAgentApi, kBetweenNodes,
               kStatus, kRing, kRepair, kUpkeep, kCache, kBackup, kJobs, kInspect, kConsole, kCatalog, kRepositories,
               kPermissions, kTeams, kPreheat);
}

}  // namespace kraken::api

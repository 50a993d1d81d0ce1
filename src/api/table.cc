#include "src/api/table.h"

#include <algorithm>
#include <boost/pfr/core.hpp>

#include "src/api/admin.h"
#include "src/api/teams.h"
#include "src/api/uber.h"
#include "src/base/assert.h"

namespace kraken::api {
namespace {

std::vector<Route> members_of(const auto&... groups) {
  std::vector<Route> all;
  (boost::pfr::for_each_field(groups, [&](const Route& route) { all.push_back(route); }), ...);
  return all;
}

bool is_declared(const Route& route) {
  const bool is_alias = route.api == kOci && route.path.ends_with('/');
  return route.action == kReject || std::ranges::any_of(route_table(), [&](const Route& one) {
           return one.path == route.path.substr(0, route.path.size() - is_alias) && one.query == route.query &&
                  one.methods.bits == route.methods.bits && one.ports.bits == route.ports.bits;
         });
}

}  // namespace

const std::vector<Route>& route_table() {
  static const auto table =
      members_of(kRegistry, kModels, kProbes, kCredentials, kBuildIndex, kOrigin, kTracker, kAgentApi, kBetweenNodes,
                 kStatus, kRing, kRepair, kUpkeep, kCache, kBackup, kJobs, kInspect, kConsole, kCatalog, kRepositories,
                 kPermissions, kTeams, kPreheat);
  return table;
}

http::Router routes_on(const http::Router& router, http::Ports ports) {
  KR_ASSERT(std::ranges::all_of(router.routes(), is_declared));
  return router.on(ports);
}

}  // namespace kraken::api

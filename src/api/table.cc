#include "src/api/table.h"

#include <algorithm>

#include "src/api/groups.h"
#include "src/base/assert.h"

namespace kraken::api {
namespace {

std::vector<Route> all_routes() {
  std::vector<Route> all;
  for_each_route([&](const Route& route) { all.push_back(route); });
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
  static const auto table = all_routes();
  return table;
}

http::Router routes_on(const http::Router& router, http::Ports ports) {
  KR_ASSERT(std::ranges::all_of(router.routes(), is_declared));
  return router.on(ports);
}

}  // namespace kraken::api

// kraken routes: the table of HTTP routes (src/api).

#include "config/config.h"
#include "http/admission.h"
#include "src/api/registry.h"
#include "src/api/table.h"
#include "src/base/json_fields.h"
#include "src/registry/auth/rules.h"
#include "tools/command.h"
#include "tools/openapi.h"

namespace kraken::tools {
namespace {

struct RouteRow {
  std::vector<std::string> methods{};
  std::string path{}, query{};
  std::set<std::uint16_t> ports{};
  std::string permission{}, action{};
  std::set<std::uint16_t> client_certificate{};  // the ports on which a write needs one
  void fields(this auto& s, auto each) {
    KR_REQUIRED(methods, path, query, ports, permission, action, client_certificate)
  }
};

std::uint16_t default_port(http::Port port) {
  static const config::NodeConfig node;
  static const config::AgentConfig agent;
  switch (port) {
    using enum http::Port;
    case kAdminPort:
      return node.admin.port;
    case kRegistryPort:
    case kTeamsPort:
      return node.proxy.port;
    case kOriginPort:
      return node.origin.port;
    case kTrackerPort:
      return node.tracker.port;
    case kIndexPort:
      return node.build_index.port;
    case kAgentRegistryPort:
      return agent.agent.registry_port;
    case kAgentApiPort:
      return agent.agent.server_port;
  }
  std::unreachable();
}

std::string_view permission_of(const http::Need& need) {
  constexpr std::array kNames{"undeclared", "none",  "token",   "authenticated", "",
                              "admin",      "agent", "monitor", "team admin"};
  static_assert(kNames.size() == std::to_underlying(http::Need::Who::kTeamAdmin) + 1);
  return need.who == http::Need::Who::kRight ? access::name_of(need.verb) : kNames.at(std::to_underlying(need.who));
}

std::string_view name_of(http::Action action) {
  constexpr std::array kNames{"probe",           "log in",       "show",    "list repositories", "list referrers",
                              "read manifest",   "read blob",    "enroll",  "prefetch",          "start upload",
                              "continue upload", "put manifest", "set tag", "delete manifest",   "delete blob",
                              "administer",      "coordinate"};
  static_assert(kNames.size() == std::to_underlying(http::Action::kReject));
  return kNames.at(std::to_underlying(action));
}

RouteRow row_of(const http::Route& route) {
  RouteRow row{.path = std::string(route.path),
               .query = std::string(route.query),
               .permission = std::string(permission_of(route.need)),
               .action = std::string(name_of(route.action))};
  for (const http::Method method : http::kMethods)
    if (route.methods.has(method)) row.methods.emplace_back(http::name_of(method));
  for (std::uint8_t i = 0; i <= std::to_underlying(api::kAgentApiPort); ++i) {
    const http::Port port{i};
    if (!route.ports.has(port)) continue;
    row.ports.insert(default_port(port));
    if (api::kRolePorts.has(port) && http::needs_client_certificate(route) &&
        route.methods.overlaps({api::kPost, api::kPut, api::kPatch, api::kDelete}))
      row.client_certificate.insert(default_port(port));
  }
  return row;
}

struct RoutesArguments {
  bool openapi = false;

  void declare(Options& options) {
    options.output();
    options.add("--openapi", openapi, "Print an OpenAPI description of the routes that teams automate");
  }
};

Outcome list_routes(const RoutesArguments& arguments) {
  if (arguments.openapi) return Value{openapi_document()};
  std::map<std::string, std::vector<RouteRow>> all;
  Rows table{{"METHODS", "PORTS", "PERMISSION", "ACTION", "PATH"}};
  for (const http::Route& route : api::route_table()) {
    const RouteRow& row = all["routes"].emplace_back(row_of(route));
    table.push_back({fmt::to_string(fmt::join(row.methods, ",")), fmt::to_string(fmt::join(row.ports, ",")),
                     row.permission, row.action, row.path + (row.query.empty() ? "" : "?") + row.query});
  }
  return value_of(all, format_table(table));
}

}  // namespace

Commands routes_commands() {
  return {command<list_routes, RoutesArguments>("routes",
                                                "List the HTTP routes, with their default ports and permissions",
                                                "Example:\n  kraken routes | grep 15000\n\n"
                                                "Port 5000 serves the routes of 15000, and 5003 those of 15003.")};
}

}  // namespace kraken::tools

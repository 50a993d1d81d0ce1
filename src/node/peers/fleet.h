#pragma once
// The running agents of all nodes. Threads: any loop.

#include "src/node/health/status.h"

namespace kraken::admin {

struct FleetAgent {
  std::string name{}, address{};
  std::string identity{};  // the label in its certificate
  std::string policy{};    // the version of the AgentPolicy that it enforces
  std::uint16_t port = 0;
  double heard_s = 0;
  bool can_encrypt = false;  // as in AgentHealth
  std::string title() const { return name + " (" + address + ")"; }
  void fields(this auto& s, auto each) {
    KR_REQUIRED(name, address, identity, policy, port, heard_s) KR_SPARSE(can_encrypt)
  }
};

struct Fleet {
  std::vector<FleetAgent> agents{};
  std::vector<std::string> unanswered{};  // nodes, with their errors

  /// kConflict if the host of that name has another name's certificate. Returns a warning if several hosts share it.
  Result<std::string> check_revocation(const std::string& name) const;
  /// Before peers refuse plaintext. kConflict names the agents that would be left out; kUnavailable the silent nodes.
  Result<> check_encryption() const;
  void fields(this auto& s, auto each) { KR_REQUIRED(agents) }
};

net::Task<Fleet> list_fleet(const StatusDeps& cluster);
/// Fleet::check_encryption, if nothing else holds up a rollout that ends plaintext.
net::Task<> check_agents_for_rollout(const StatusDeps& cluster);
/// The response of each agent. Those that are not reached within `timeout` fail.
net::Task<std::vector<Result<std::string>>> ask_agents(http::Client& client, std::vector<FleetAgent> agents,
                                                       const http::Route& route, std::string body, Duration timeout);
void add_fleet_route(http::Router& router, const StatusDeps& cluster);

}  // namespace kraken::admin

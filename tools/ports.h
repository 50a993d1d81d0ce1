#pragma once
// The ports that commands try where none is named. Threads: plain values.

#include "config/config.h"

namespace kraken::tools {

/// The defaults, unless a configuration file of this host has others.
struct Ports {
  /// Another port than a node's own is a load balancer's, which has no admin port or agent beside it.
  bool is_load_balancer(std::uint16_t port) const { return port != admin && port != proxy && port != balanced; }

  std::uint16_t admin = decltype(config::NodeConfig::admin)().port;
  std::uint16_t proxy = decltype(config::NodeConfig::proxy)().port;
  std::uint16_t balanced = decltype(config::NodeConfig::proxy)().balanced_port;
  std::uint16_t agent = decltype(config::AgentConfig::agent)().registry_port;
  std::uint16_t agent_api = decltype(config::AgentConfig::agent)().server_port;
};

}  // namespace kraken::tools

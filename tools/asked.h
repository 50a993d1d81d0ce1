#pragma once
// Which running process a subcommand asks: the one that --host names, else the environment's KRAKEN_HOST, else the one
// that this host's own configuration (/etc/kraken/node.yaml, then agent.yaml) tells of, else loopback.
//
// KRAKEN_HOST is also the address that `kraken node` and `kraken agent` bind. Such a value does not mislead here:
// 0.0.0.0 is this host, and an agent's own address stands for the cluster that this agent belongs to.

#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "config/load.h"
#include "tools/caller.h"

namespace kraken::tools {

enum class ServerKind : std::uint8_t {
  kAnyNode,   // the admin port of a node; each of them answers for the cluster
  kOwnNode,   // the same, but of this host's node alone: what is asked for differs from node to node
  kPush,      // a registry that takes pushes: a node's
  kPull,      // a registry to pull from: this host's agent, else a node's
  kCatalog,   // a node's admin port or, where a firewall blocks that, its port for clients
  kOwnAgent,  // the API of this host's agent
};

/// The process to ask. Of several that would do, the first that accepts connections; kUnavailable, with all that were
/// tried, if none does. One that was named is not tried before it is asked. `caller` then uses the scheme that was
/// written before it. Blocks.
Result<Target> find_asked(Caller& caller, const std::string& host, ServerKind asked = ServerKind::kAnyNode);

/// What this machine knows, as far as it matters here.
struct Surroundings {
  std::filesystem::path folder = "/etc/kraken";
  std::function<std::optional<std::string>(const std::string&)> environment;
  config::HostIdentity identity;
  /// Fills in the files; never names the process to ask.
  std::function<std::optional<std::string>(const std::string&)> service_environment = nullptr;
  std::vector<Target> logins = {};  // of `kraken login`, the latest first
};
/// In the order to try; never empty. `notes` gets a sentence about each configuration that could not be read.
Result<std::vector<Target>> places_to_ask(const std::string& host, ServerKind asked, const Surroundings& here,
                                          std::vector<std::string>& notes);

}  // namespace kraken::tools

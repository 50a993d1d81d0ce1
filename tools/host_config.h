#pragma once
// Reads configuration files for subcommands the way this host's services read them. Blocks.

#include <filesystem>
#include <optional>
#include <string>

#include "config/load.h"

namespace kraken::tools {

inline constexpr const char* kNodeFile = "/etc/kraken/node.yaml";
inline constexpr const char* kAgentFile = "/etc/kraken/agent.yaml";
/// The tls.dir of an agent that enrolls without one.
inline constexpr const char* kJoinedFolder = "/var/lib/kraken/agent/tls";

/// From the process's environment, or else from /etc/default/kraken.
std::optional<std::string> service_variable(const std::string& name);

/// For loading `file` with `service_variable`.
config::LoadOptions service_options(std::filesystem::path file);

/// Like config::load_agent, with kJoinedFolder for this host's agent if it has enrolled there.
Result<config::Loaded<config::AgentConfig>> load_enrolled_agent(const config::LoadOptions& options);

/// Fails if the certificates, keys or CAs would prevent a start. `role` is "node" or "agent".
Result<> check_tls_files(const config::Tls& tls, const std::string& role);

}  // namespace kraken::tools

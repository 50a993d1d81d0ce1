#pragma once
// Reads configuration files for subcommands the way this host's services read them. Blocks.

#include <filesystem>
#include <optional>
#include <string>

#include "config/load.h"
#include "tools/deploy/service_files.h"

namespace kraken::tools {

inline constexpr const char* kNodeFile = "/etc/kraken/node.yaml";
inline constexpr const char* kAgentFile = "/etc/kraken/agent.yaml";

/// For loading `file` with `service_variable`.
config::LoadOptions service_options(std::filesystem::path file);

/// Like config::load_agent, with kJoinedFolder for this host's agent if it has enrolled there.
Result<config::Loaded<config::AgentConfig>> load_enrolled_agent(const config::LoadOptions& options);

/// What the configuration needs besides itself: a token, users, issuers' keys, the audit log, certificates and secret
/// files. `config check`, the start and a reload all call it. A secret file that is missing or unreadable passes,
/// because it may be mounted later; its backend is down until then.
Result<> check_node_files(const config::NodeConfig& config);
/// The same for an agent, whose certificate may be missing until it enrolls.
Result<> check_agent_files(const config::AgentConfig& config);

}  // namespace kraken::tools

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

}  // namespace kraken::tools

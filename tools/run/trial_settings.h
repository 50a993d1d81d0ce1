#pragma once
// The configuration files of `kraken serve`. For each role, ROLE.generated.yaml is written at every start, and
// ROLE.yaml extends it and belongs to the user. Blocks.

#include <filesystem>
#include <string>
#include <vector>

#include "config/config.h"

namespace kraken::tools {

struct TrialWishes {
  std::vector<std::string> mirrors;
  std::vector<std::string> names;
  bool all_addresses = false;
  std::string file;        // It has further settings for the node.
  std::uint16_t port = 0;  // It takes pushes. Zero leaves the default.
  int port_offset = 0;
};

struct Trial {
  config::NodeConfig node;
  config::AgentConfig agent;
  std::vector<std::string> notes;  // These are sentences for the user.
};

/// Returns the settings as the two processes will read them.
Result<Trial> write_trial_settings(const std::filesystem::path& data, const TrialWishes& wishes);

}  // namespace kraken::tools

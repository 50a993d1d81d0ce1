#pragma once
// The directories that a configuration writes to, as variables for scripts/host_checks.sh. Pure.

#include <string>

#include "config/config.h"
#include "src/base/error.h"

namespace kraken::tools::deploy {

/// kInvalidArgument if the systemd unit could not be allowed to write there.
Result<std::string> directory_settings(const config::NodeConfig& node);
Result<std::string> directory_settings(const config::AgentConfig& agent);

}  // namespace kraken::tools::deploy

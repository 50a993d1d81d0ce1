#pragma once
// What `kraken status` and `kraken rollout status` say of an upgrade.

#include <string>

#include "src/api/messages/status.h"

namespace kraken::tools {

/// Lines, from a node's /status: the version in force, and what the next one waits for.
std::string rollout_text(const std::optional<health::RolloutStatus>& rollout);

}  // namespace kraken::tools

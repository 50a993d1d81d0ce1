#pragma once
// What `docker login` and `podman login` have saved. Blocks.

#include <optional>

#include "src/client/target.h"
#include "tools/credentials.h"

namespace kraken::tools {

/// None if they have nothing for that registry.
std::optional<Login> docker_login(const client::Target& registry);

}  // namespace kraken::tools

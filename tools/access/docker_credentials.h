#pragma once
// What `docker login` and `podman login` have saved. Blocks.

#include <optional>

#include "tools/client/target.h"
#include "tools/credentials.h"

namespace kraken::tools {

/// None if they have nothing for that repository or its registry. A file that cannot be read or parsed is an error.
Result<std::optional<Login>> docker_login(const client::Target& registry, const std::string& repository);

}  // namespace kraken::tools

#pragma once
// What `docker login` and `podman login` have saved. Blocks.

#include <optional>

#include "tools/client/target.h"
#include "tools/credentials.h"

namespace kraken::tools {

/// Returns no login if they have nothing for that repository or its registry. It is an error if a file cannot be read
/// or parsed, or if a credential helper is missing, hangs or fails.
Result<std::optional<Login>> docker_login(const client::Target& registry, const std::string& repository);

}  // namespace kraken::tools

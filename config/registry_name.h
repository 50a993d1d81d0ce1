#pragma once
// Registries as image references name them. Pure.

#include <string>
#include <string_view>

#include "src/base/error.h"

namespace kraken::config {

inline constexpr const char* kEveryRegistry = "*";

/// HOST or HOST:PORT. Such a name is safe as a directory name and in a quoted string.
Result<> check_registry_name(std::string_view name);
/// The same with an optional http:// or https://, or kEveryRegistry.
Result<> check_mirror_name(std::string_view name);

/// Lower case, without scheme, path or default port. All names of Docker Hub become "docker.io".
std::string canonical_host(std::string_view address);

}  // namespace kraken::config

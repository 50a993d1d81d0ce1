#pragma once
// The binary as docker-credential-kraken: it gives Docker, Podman and others the login of `kraken login`.

#include <string_view>

namespace kraken::tools {

/// With this sentence, a helper says that it has no login. Clients then go on without one.
inline constexpr std::string_view kCredentialsNotFound = "credentials not found in native keychain";

/// Returns the exit code. As the protocol demands, errors go to standard output.
int run_credential_helper(std::string_view action);

}  // namespace kraken::tools

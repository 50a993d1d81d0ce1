#pragma once
// The logins and certificates that Docker and Podman have for a registry, where containers-auth.json(5) and
// containers-certs.d(5) put them. Blocks.

#include <optional>

#include "config/tls.h"
#include "tools/access/credential_file.h"
#include "tools/client/target.h"

namespace kraken::tools {

/// Returns no login if they have nothing for that repository or its registry. It is an error if a file cannot be read
/// or parsed, or if a credential helper that a file names for the registry is missing, hangs or fails.
Result<std::optional<SavedCredential>> docker_login(const client::Target& registry, const std::string& repository);

/// Adds their CAs to `files`, and their client certificate unless it has one. Unreadable files are left out.
config::Tls with_docker_certificates(config::Tls files, const client::Target& registry);

}  // namespace kraken::tools

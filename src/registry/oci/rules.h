#pragma once
// The rules that resolve the names in a registry request. What is passed outlives them.

#include "http/rules.h"
#include "src/registry/oci/registry.h"

namespace kraken::registry {

/// Replaces the repository of a read that names a registry (mirror_request.h) with its name in this cluster. kNotFound:
/// the runtime is to try its next source.
http::Rule mirror_rule(Mirrors& mirrors);
/// Requires the pull permission on that name too. For a list whose permission rule saw only the client's name.
http::Rule mirror_permission_rule();
/// Looks up the content of a SHA-512, so that later rules and handlers know SHA-256 alone.
http::Rule alias_rule(Aliases& aliases);

}  // namespace kraken::registry

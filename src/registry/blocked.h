#pragma once
// Refuses reads and pushes whose path or query names a blocked digest. Handlers check what they reach by a tag.

#include "http/router.h"
#include "src/registry/registry.h"

namespace kraken::registry {

/// Both outlive the routes.
http::Wrapper refusing_blocked(const BlockList& blocks, Aliases& aliases);

}  // namespace kraken::registry

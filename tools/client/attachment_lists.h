#pragma once
// cosign's `.sig` and `.att` tags, and the fallback tag for referrers, each name a list that many signers add to.
// Blocks. Threads: not on a loop.

#include "tools/client/layout_index.h"
#include "tools/client/registry.h"

namespace kraken::client {

/// Returns what `tag` must name so that it has the entries of `ours`, and loses none that the registry has. That is
/// one of the two manifests if it has them all.
Result<LayoutManifest> with_present_entries(Registry& registry, const std::string& tag, LayoutManifest ours);

}  // namespace kraken::client

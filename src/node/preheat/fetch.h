#pragma once
// Brings blobs to the nodes. Transfers continue in the background. Threads: any loop. `blobs` outlives each call.

#include "src/node/blobs/service.h"
#include "src/node/catalog/backends/backend_importer.h"
#include "src/registry/content/store.h"

namespace kraken::preheat {

/// Starts a download from the repository's backend, unless a node has the blob.
net::Task<> begin_fetch(blobs::Service& blobs, content::Checked blob);

/// Takes a node's label.
using IsUp = std::function<bool(const std::string&)>;
/// Succeeds once an owner has the blob, and each other owner has it, has failed or is down; repair supplies those.
/// kPending: call it again.
net::Task<> fetch_to_owners(blobs::Service& blobs, IsUp is_up, content::Checked blob);

/// Updates the tag from its backend, if that has it. `importer` may be null.
net::Task<> refresh_tag(catalog::BackendImporter* importer, QualifiedTag name);

}  // namespace kraken::preheat

#pragma once
// Brings blobs to the nodes. Transfers continue in the background. Threads: any loop. `blobs` outlives each call.

#include "src/blobs/service.h"

namespace kraken::preheat {

/// Starts a download from the repository's backend, unless a node has the blob.
net::Task<> begin_fetch(blobs::Service& blobs, Repository repository, Digest digest);

/// Succeeds once a majority of the blob's owners has it, and no other is still copying it. kPending: call it again.
net::Task<> fetch_to_owners(blobs::Service& blobs, Repository repository, Digest digest);

}  // namespace kraken::preheat

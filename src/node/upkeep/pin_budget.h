#pragma once
// Pinned blobs cannot be evicted, so each node gives them only a part of its disk (blob::Ledger::pin_budget).
// Threads: any loop. References outlive each call.

#include "src/node/blobs/service.h"
#include "src/node/catalog/catalog.h"

namespace kraken::upkeep {

/// kTooLarge if the image and all pinned ones would exceed the budget of a node.
net::Task<> check_new_pin(catalog::Catalog& catalog, blobs::Service& blobs, Repository repository, Digest root);

/// The same before the nodes fetch what they lack of a pinned image, whose tag may have moved. Of the other pins only
/// stored blobs count, so that one that has outgrown the budget does not stop the rest.
net::Task<> check_pin_fetch(catalog::Catalog& catalog, blobs::Service& blobs, Repository repository, Digest root);

}  // namespace kraken::upkeep

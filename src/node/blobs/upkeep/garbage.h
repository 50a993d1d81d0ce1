#pragma once
// Whether anybody would miss a blob. Threads: pure.

#include "src/node/metadata/client.h"

namespace kraken::blobs {

/// No manifest references it, and garbage collection will delete it unless one does.
inline bool awaits_collection(const metadata::state::NeedsAnswer& needs) {
  return needs.refs.empty() && needs.collection && needs.collection->task && !needs.collection->is_kept;
}

}  // namespace kraken::blobs

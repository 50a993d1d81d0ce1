#pragma once
// A blob that no node has room for goes from its backend straight to the reader. Threads: any loop.

#include "src/node/metadata/client.h"
#include "src/registry/content/failover.h"
#include "storage/backend/backends.h"

namespace kraken::blobs {

/// Opens the blob in the backend of this namespace. As with a fetch, a read to the blob's end gets the last bytes only
/// if the digest matches. kNotFound: the backend does not have it for the namespace. References outlive the source.
net::Task<content::SourcePtr> pass_through(const backend::Place& place, metadata::Client& metadata, std::string name,
                                           Digest digest, content::Attempt attempt);

}  // namespace kraken::blobs

#pragma once
// Whether a backend has a blob for a particular repository. Threads: any loop. References outlive the call.

#include "src/node/metadata/client.h"
#include "storage/backend/backends.h"

namespace kraken::blobs {

/// Returns the blob's size there. kNotFound: the backend lacks it, the repository has deleted it, or (with access
/// control) nothing ties it to the repository.
net::Task<std::uint64_t> prove(const backend::Place& place, metadata::Client& metadata, Repository repository,
                               Digest digest);

/// Tells an upstream registry if the catalog knows the blob as a manifest of the repository, or as part of an index.
net::Task<> note_manifest(const backend::Place& place, metadata::Client& metadata, std::string repository,
                          Digest digest);

/// Whether the repository has the blob, or a manifest that references it.
net::Task<bool> is_used_by(metadata::Client& metadata, Repository repository, Digest digest);

/// Whether the repository has tags there whose manifests may lack links. Uber Kraken writes none.
net::Task<bool> may_lack_links(const backend::Place& place, Repository repository);

}  // namespace kraken::blobs

#pragma once
// When a backend's copy counts, and when one here may go for it: over the record and the backend alone, whoever keeps
// the bytes. The simulator runs these steps with a service that loses, delays and reorders requests. Threads: any loop.

#include "src/node/blobs/upkeep/evictable.h"
#include "src/node/metadata/client.h"
#include "storage/backend/backends.h"

namespace kraken::blobs {

/// Has the blobs whose records were lost with a quorum. No backend serves it, and it holds up no eviction.
inline constexpr std::string_view kRecoveredRepository = "kraken/recovered";

/// Brings a blob to a backend and notes it in the blob's record. An object that is there already counts only with a
/// proof of its content: one of the right name and size may be cut or damaged all the same. True: the bytes were sent.
/// kPending: it is still being deleted there.
net::Task<bool> bring(const backend::Place& place, metadata::Client& metadata, backend::File file);

/// Notes in the record that the backend has a blob which has just come from there.
net::Task<void> note_source(const backend::Place& place, metadata::Client& metadata, Digest digest);

/// Whether a delete may yet take what the backend has under this digest.
net::Task<bool> is_being_purged(const backend::Place& place, metadata::Client& metadata, Digest digest);

/// kConflict: the store's copy has to stay, whatever the backends say. kNotFound: no such blob.
Result<> may_leave(const Digest& digest, const metadata::BlobFound& found, const StoreId& store, Evictable what = {});

/// Whether any backend is only read, so that blobs can be cached from it.
bool has_upstream(const backend::Backends& backends);

/// Whether, by the records alone, every repository that uses the blob could fetch it again.
net::Task<bool> can_get_back(const backend::Backends& backends, metadata::Client& metadata, Digest digest,
                             metadata::BlobRow row, metadata::Read read);

struct Left {
  std::uint64_t bytes = 0;                  // that the store may remove now
  const backend::Place* lost_by = nullptr;  // or: the copy stays, as this backend lacks it and has to get it again
};
/// Takes the store out of the blob's record, if every repository that uses the blob can get it back: its durable
/// backend serves it at this moment, or it only caches the blob from an upstream.
/// kConflict: the copy stays. REQUIRES: nobody else adds or removes the store's copy meanwhile.
net::Task<Left> leave_to_backend(const backend::Backends& backends, metadata::Client& metadata, Digest digest,
                                 StoreId store, Evictable what = {});

}  // namespace kraken::blobs

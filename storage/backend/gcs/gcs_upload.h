#pragma once
// How objects get into Google Cloud Storage: small ones by one request, large ones by a session, which takes a file in
// chunks and says what it has kept of them.
//
// The service compares all bytes with an MD5. It comes from one reading of the file, which also shows that the file is
// its digest's: what the service accepts is then the blob. Threads: any loop.

#include <string>

#include "storage/backend/backend.h"
#include "storage/backend/gcs/gcs_json.h"
#include "storage/backend/gcs/gcs_service.h"

namespace kraken::net {
class FilePool;
}

namespace kraken::backend {

/// 16 bytes. kDigestMismatch: the file is not its digest's.
net::Task<std::string> md5_of(net::FilePool& files, File file);
/// REQUIRES: it fits into memory.
net::Task<std::string> content_of(net::FilePool& files, File file);

// Both write over the object's generation `over` alone, 0 being none: kConflict where another is there. So a request
// that arrives late undoes nothing, and one whose answer was lost can be repeated.

net::Task<void> insert(GcsService& service, gcs_json::Intended object, std::string content, std::uint64_t over);
net::Task<void> upload(GcsService& service, gcs_json::Intended object, File file, std::uint64_t chunk_bytes,
                       std::uint64_t over);

/// What a session takes as a chunk: whole units of 256 KiB, as near to the configured size as can be.
std::uint64_t chunk_bytes_for(std::uint64_t configured);

}  // namespace kraken::backend

#pragma once
// Files that are too large for one request: uploaded in parts, several at a time, and one object once all are there.
//
// The service compares each part with its digest, and nobody compares the whole with the blob's. So all digests come
// from one reading of the file, before anything is sent: parts that are accepted are then the blob. Threads: any loop.

#include <string>
#include <vector>

#include "storage/backend/backend.h"
#include "storage/backend/s3/s3_service.h"

namespace kraken::net {
class FilePool;
}

namespace kraken::backend {

struct FileParts {
  std::uint64_t bytes = 0;  // of each but the last
  std::vector<Digest> digests;
};

/// The configured size, or as much more as the file needs to have no more parts than S3 takes.
std::uint64_t part_bytes_for(std::uint64_t file_bytes, std::uint64_t configured);
/// kDigestMismatch: the file is not its digest's.
net::Task<FileParts> hash_parts(net::FilePool& files, File file, std::uint64_t part_bytes);
/// An upload that fails is taken back, so that nobody pays for parts of nothing. Headers are the object's.
net::Task<void> upload_parts(S3Service& service, std::string key, http::Headers headers, File file, FileParts parts,
                             std::size_t at_once);

}  // namespace kraken::backend

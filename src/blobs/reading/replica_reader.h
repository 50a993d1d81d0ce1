#pragma once
// Reads a blob from this node's disk or another node's. refresh.h adds the backends.
// Private to src/blobs. Threads: any loop.

#include "src/blobs/upkeep/replicas.h"

namespace kraken::blobs {

/// The source becomes [offset, offset + length) of the blob, without a length all from there on. kRangeNotSatisfiable.
Result<> select(Source& source, const Digest& digest, std::uint64_t blob_bytes, std::uint64_t offset,
                std::optional<std::uint64_t> length);

class ReplicaReader : public Component {
 public:
  ReplicaReader(Resources& resources, Replicas& replicas) : Component(resources), replicas_(replicas) {}

  net::Task<std::unique_ptr<Source>> open(Digest digest, std::uint64_t offset, std::optional<std::uint64_t> length,
                                          std::optional<Repository> in);
  net::Task<std::unique_ptr<Source>> open_of(Digest digest, const metadata::BlobRow& row, std::uint64_t offset,
                                             std::optional<std::uint64_t> length);
  net::Task<std::unique_ptr<Source>> open_local(Digest digest, std::uint64_t offset,
                                                std::optional<std::uint64_t> length);
  net::Task<metadata::BlobRow> record(Digest digest, std::optional<Repository> in);

 private:
  Replicas& replicas_;
};

}  // namespace kraken::blobs

#pragma once
// Reads and writes the cluster's own metadata and blobs. Threads: the job's loop.

#include "http/client.h"
#include "src/node/backup/export.h"
#include "src/node/backup/stream.h"
#include "src/node/blobs/service.h"

namespace kraken::backup {

/// One moment of this node's replica, which includes every write acknowledged before the call. kUnavailable without
/// one.
net::Task<Part> export_local(Job& job, metadata::ShardId shard, Rows which);
/// The same from any replica, unless `out` is set already.
net::Task<> export_anywhere(Job& job, metadata::ShardId shard, Rows which, Part& out);
/// Exports each data shard whose entry in `parts` is null or absent.
net::Task<Parts> export_shards(Job& job, Rows which, Parts parts = {});

/// From a node, or else straight from a backend: an evicted blob stays evicted. kNotFound: it has no record.
net::Task<http::BodyReader> read_blob(Job& job, Digest digest);
/// Also tries the backends of the blob's repositories.
net::Task<http::BodyReader> read_blob(Job& job, const BlobRecord& blob);
/// Pushes a blob as a client would. REQUIRES: `hints` has its digest and size.
net::Task<> upload_blob(Job& job, http::BodyReader content, blobs::UploadHints hints);

http::BodyReader reader_of(http::ClientResponse response);

}  // namespace kraken::backup

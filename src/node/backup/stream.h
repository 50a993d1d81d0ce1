#pragma once
// Bytes on their way between a cluster and a location. A chunk owns its memory, so a caller can abandon a read or write
// that hangs. Threads: the job's loop. The job outlives its streams.

#include "src/net/pace.h"
#include "src/node/backup/job.h"
#include "src/node/blobs/peers.h"

namespace kraken::backup {

inline constexpr std::size_t kChunkBytes = 1 << 20;

/// Returns the next chunk, and an empty one at the end.
using Stream = std::function<net::Task<std::string>()>;

Stream stream_of(Job& job, Part part);
Stream stream_of(blobs::BodyReader read);
/// Fails with kDigestMismatch instead of ending, unless the bytes have this digest and size. Counts them as progress.
Stream verified(Job& job, Stream stream, Digest digest, std::uint64_t size, net::Pace* pace = nullptr);

/// Passes every chunk to `each`, on the pool.
net::Task<> consume(Job& job, Stream stream, std::function<Result<>(std::string_view)> each = {});
net::Task<Part> spool(Job& job, Stream stream);

/// Whether an error says that an object is missing or has the wrong content, as opposed to being unreachable.
bool is_damage(const Error& error);

}  // namespace kraken::backup

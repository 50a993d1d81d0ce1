#pragma once
// Readers of the bytes that travel between a cluster and a location, and what consumes them.
// Threads: the job's loop. The job outlives its readers.

#include "http/body_reader.h"
#include "src/net/pace.h"
#include "src/node/backup/job.h"
#include "storage/backend/backend.h"

namespace kraken::backup {

http::BodyReader reader_of(Job& job, Part part);
http::BodyReader reader_of(std::shared_ptr<backend::Download> download);
/// Fails with kDigestMismatch instead of ending, unless the bytes have this digest and size. Counts them as progress.
http::BodyReader verified(Job& job, http::BodyReader content, Digest digest, std::uint64_t size,
                          net::Pace* pace = nullptr);

/// Makes a reader of a function that returns at most so many further bytes. Such a function owns its memory, so a
/// caller can abandon a read that hangs.
http::BodyReader copying_reader(std::function<net::Task<std::string>(std::size_t bytes_max)> read);

/// Collects a reader's bytes in chunks that are worth handing to another thread.
class Chunker {
 public:
  explicit Chunker(http::BodyReader content);
  /// Returns an empty chunk at the end.
  net::Task<std::string> next();

 private:
  const http::BodyReader fill_;
  std::size_t chunk_bytes_ = 16 << 10;  // Most blobs are small, so the first chunk is too.
};

/// Passes every chunk to `each`, on the pool.
net::Task<> consume(Job& job, http::BodyReader content, std::function<Result<>(std::string_view)> each = {});
net::Task<Part> spool(Job& job, http::BodyReader content);

/// Whether an error says that an object is missing or has the wrong content, as opposed to being unreachable.
bool is_damage(const Error& error);

}  // namespace kraken::backup

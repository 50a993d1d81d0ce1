#pragma once
// Ranges of one blob that its fetch has not reached yet, for lazy clients. Each is requested from the backend once for
// all hosts. Nothing can verify them before the whole blob is here. Private to src/node/blobs. Threads: any loop.

#include <deque>
#include <mutex>

#include "src/net/single_flight.h"
#include "storage/backend/backend.h"

namespace kraken::blobs {

class BackendRanges {
 public:
  static constexpr std::uint64_t kRangeBytesMax = 4 << 20;

  /// `backend` outlives it.
  BackendRanges(backend::Backend& backend, std::string key, std::uint64_t blob_bytes);
  /// Fails if the backend does, or a quarter of the blob has been read this way. The caller then waits for the fetch.
  net::Task<std::shared_ptr<const std::string>> read(std::uint64_t offset, std::uint64_t length);

 private:
  using Range = std::pair<std::uint64_t, std::uint64_t>;  // offset and length
  using Content = std::shared_ptr<const std::string>;
  net::Task<Content> find_or_download(Range range);

  backend::Backend& backend_;
  const std::string key_;
  net::SingleFlight<Range, Content> downloads_;
  std::mutex mutex_;  // of all below
  std::uint64_t budget_bytes_;
  std::uint64_t kept_bytes_ = 0;
  std::deque<std::pair<Range, Content>> recent_;
};

}  // namespace kraken::blobs

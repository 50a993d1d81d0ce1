#pragma once
// SteadyReader: how much of a download goes to one client next. Bytes may go out only by whole pieces, in order, and
// where pieces are long or links slow the next one can take longer than a runtime or a proxy lets a pull stand still.
// So a few bytes before a missing piece are kept back, and while the download moves the client gets one of them
// every five seconds. A download that stands still is not hidden: then all that is there goes out.
// Threads: one owner, on any loop.

#include <cstdint>
#include <memory>

#include "src/p2p/scheduler.h"

namespace kraken::agent {

class SteadyReader {
 public:
  struct Options {
    std::uint64_t reserve_bytes = 64;
    Duration pause_max = std::chrono::seconds(5);    // Hugging Face clients give up after ten
    Duration still_after = std::chrono::seconds(5);  // since Download::moved_at
  };

  /// `download` outlives it.
  SteadyReader(p2p::Download& download, Options options) : download_(download), options_(options) {}

  /// As Download::readable, for a client that wants [offset, end). REQUIRES: offset < end <= the blob's length.
  net::Task<std::uint64_t> readable(std::uint64_t offset, std::uint64_t end, Duration timeout);

 private:
  p2p::Download& download_;
  const Options options_;
  // [first_, end_) is known to be readable.
  std::uint64_t first_ = 0;
  std::uint64_t end_ = 0;
};

}  // namespace kraken::agent

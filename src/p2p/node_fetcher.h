#pragma once
// Bytes from a node over HTTP: single pieces for a stalled download, small blobs, and clients' small ranges.
// A part of the scheduler (context.h).

#include "src/p2p/context.h"

namespace kraken::p2p {

class NodeFetcher : Part {
 public:
  using Part::Part;

  net::Task<void> fall_back(SessionPtr session, std::uint32_t piece);
  net::Task<std::string> fetch_range(SessionPtr session, ByteRange range);
  /// As Download::peek.
  net::Task<std::string> peek(SessionPtr session, ByteRange range, std::size_t attempt);
  /// As Scheduler::fetch_blob.
  net::Task<std::string> fetch_blob(std::string ns, Digest digest, std::uint64_t bytes_min, std::uint64_t bytes_max);

 private:
  net::Task<void> fetch_piece(SessionPtr session, std::uint32_t piece);
  net::Task<std::string> ask_node(SessionPtr session, ByteRange range);

  net::Semaphore fetches_{4, 4096};  // each holds one piece in memory
};

}  // namespace kraken::p2p

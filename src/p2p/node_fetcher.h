#pragma once
// Bytes from a node over HTTP: single pieces for a stalled download, small blobs, and clients' small ranges.
// A part of the scheduler (scheduler_impl.h).

#include "src/p2p/receive.h"
#include "src/p2p/sessions.h"

namespace kraken::p2p {

class NodeFetcher {
 public:
  NodeFetcher(Context& context, Announcer* announcer, Sessions& sessions, Receiver& receiver)
      : context_(context), announcer_(announcer), sessions_(sessions), receiver_(receiver) {}

  net::Task<void> fall_back(SessionPtr session, std::uint32_t piece);
  net::Task<std::string> fetch_range(SessionPtr session, ByteRange range);
  /// As Download::peek.
  net::Task<std::string> peek(SessionPtr session, ByteRange range, std::size_t attempt);
  /// As Scheduler::fetch_blob.
  net::Task<std::string> fetch_blob(std::string ns, Digest digest, std::uint64_t bytes_min, std::uint64_t bytes_max);

 private:
  net::Task<void> fetch_piece(SessionPtr session, std::uint32_t piece);
  net::Task<std::string> ask_node(SessionPtr session, ByteRange range);

  Context& context_;
  Announcer* const announcer_;
  Sessions& sessions_;
  Receiver& receiver_;
  net::Semaphore fetches_{4, 4096};  // each holds one piece in memory
};

}  // namespace kraken::p2p

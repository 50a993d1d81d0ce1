#pragma once
// FirstBytes: what a client gets while the first piece that it needs is on its way. SteadyReader has nothing to keep
// back yet, and a runtime gives up on an answer that has not begun. So after five seconds a node is asked for the
// first few bytes, and the client gets one every five seconds.
//
// These bytes have no sum of their own. They never end an answer, and are compared with the piece when it is there.
// A download without a peer is not bridged: its client can still be told why by a status.
// Threads: one owner, on any loop.

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>

#include "src/agent/sources/steady_reader.h"
#include "src/p2p/scheduler.h"

namespace kraken::agent {

class FirstBytes {
 public:
  struct Options {
    // As many and as often as SteadyReader gives, which takes over.
    std::uint64_t bytes_max = SteadyReader::Options{}.reserve_bytes;
    Duration pause_max = SteadyReader::Options{}.pause_max;
    Duration answer_within = std::chrono::seconds(2);  // of a node; the piece may be there meanwhile
    std::size_t attempts_max = 3;
    Duration patience = std::chrono::seconds(20);  // without a byte of any piece; a fleet needs some to get going
  };
  /// Bytes of the blob from a node, another one for each `attempt`.
  using AskNode = std::function<net::Task<std::string>(std::uint64_t offset, std::uint64_t bytes, std::size_t attempt)>;

  /// For a client that wants [offset, end). REQUIRES: offset < end <= the blob's length.
  FirstBytes(std::uint64_t offset, std::uint64_t end, AskNode ask_node, Options options)
      : offset_(offset), end_(end), ask_node_(std::move(ask_node)), options_(options) {}

  /// The next byte for the client. None, now and later: read the download from `offset`, be it to wait or to fail.
  net::Task<std::optional<char>> next(p2p::Download& download);
  /// Whether the client has bytes that were not compared yet.
  bool is_ahead() const { return compared_ < given_; }
  /// `read` is what came next from `offset` on. Takes those bytes out that the client has, and says how many are left
  /// at its front. kCorrupt: the client has others, and must not get a proper end.
  Result<std::size_t> catch_up(std::span<char> read);

 private:
  /// Waits one pause at most.
  net::Task<bool> is_late(p2p::Download& download) const;

  const std::uint64_t offset_;
  const std::uint64_t end_;
  const AskNode ask_node_;
  const Options options_;
  const MonotonicTime began_ = system_clock().monotonic();
  std::string bytes_;
  std::size_t attempts_ = 0;
  std::size_t given_ = 0;
  std::size_t compared_ = 0;
  bool over_ = false;
};

}  // namespace kraken::agent

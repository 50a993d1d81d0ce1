#pragma once
// One reader of a torrent on this host, while it arrives or after. Keeps the torrent and its file open.
// Threads: from any loop; one call at a time, except `read_from_node`.

#include <string>
#include <vector>

#include "src/net/task.h"
#include "storage/blob/piece_checks.h"

namespace kraken::p2p {

/// Inside the blob, and not empty.
struct ByteRange {
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
  std::uint64_t end() const { return offset + length; }
};

/// A layer's position in an image.
struct LayerPlace {
  Digest manifest;
  std::size_t index = 0;
  friend auto operator<=>(const LayerPlace&, const LayerPlace&) = default;
};

class Download {
 public:
  virtual ~Download() = default;
  virtual const MetaInfo& metainfo() const = 0;
  virtual int fd() const = 0;
  /// What of the file may go out as it is.
  virtual blob::PieceChecks& checks() const = 0;
  virtual bool complete() const = 0;
  /// The blob is not kept (window.h). Only the piece of the last `readable` and the one before are sure to stay.
  virtual bool is_window() const = 0;
  /// Whether pieces are verified by hashes from a node, and not only by CRC-32.
  virtual bool is_hashed() const = 0;
  /// When bytes last came or were hashed, or a node confirmed that it is waiting for them itself. Zero: never.
  virtual MonotonicTime moved_at() const = 0;
  /// Of a growing blob, how much its source has. Otherwise the length.
  virtual std::uint64_t bytes_at_source() const = 0;
  /// Whether any is connected, be it a node.
  virtual bool has_peers() const = 0;

  /// The reader wants only these ascending ranges; otherwise `readable` asks for the whole blob. Returns those that
  /// it should get by `read_from_node`, if `may_use_nodes`. The pieces of all others are requested at once.
  virtual net::Task<std::vector<ByteRange>> want(std::vector<ByteRange> ranges, bool may_use_nodes) = 0;
  /// Exactly these bytes, within the ingress limits. They are not stored.
  virtual net::Task<std::string> read_from_node(ByteRange range) = 0;
  /// Reads a few bytes from a node, and no limit delays them. Another `attempt` begins with another node.
  virtual net::Task<std::string> peek(ByteRange range, std::size_t attempt) = 0;
  /// How many verified bytes from `offset` on may be handed out now, at least one; 0 only at the end of the blob.
  /// Fails with the download's error, or kDeadlineExceeded if nothing came within `timeout`.
  virtual net::Task<std::uint64_t> readable(std::uint64_t offset, Duration timeout) = 0;
  /// Until all of it is here and its SHA-256 matched. REQUIRES: not a window.
  virtual net::Task<void> wait_complete(Duration timeout) = 0;
  /// Until every readable byte is known to match the digest. That is once a node has verified the blob, or
  /// without piece hashes, once this host has.
  virtual net::Task<void> wait_trusted(Duration timeout) = 0;
  /// Ends the download for all readers, and waits for its last write.
  virtual net::Task<void> cancel() = 0;
};

}  // namespace kraken::p2p

#pragma once
// PieceStore: where a host keeps the pieces of torrents. An agent has its own files (src/agent/cache/storage.h); a node shows
// its blob store and the blobs that it is receiving.

#include <cstdint>
#include <memory>
#include <string>

#include "src/core/bitfield.h"
#include "src/core/digest.h"
#include "src/core/metainfo.h"
#include "src/core/midstates.h"
#include "src/core/torrent_info.h"
#include "src/net/task.h"
#include "storage/blob/midstate_log.h"
#include "storage/blob/piece_checks.h"

namespace kraken::p2p {

/// One blob on this host's disk, whole or in part. The descriptor stays open while the object lives.
/// Threads: metainfo, infohash, fd, checks and have from any; the rest on a thread that may block.
class Torrent {
 public:
  virtual ~Torrent() = default;
  virtual const MetaInfo& metainfo() const = 0;
  virtual const InfoHash& infohash() const = 0;
  /// The blob's file: piece i lies at metainfo().piece_offset(i). Writable while it is not complete.
  virtual int fd() const = 0;
  /// The pieces that may be used, as they were when the torrent was opened.
  virtual Bitfield have() const = 0;
  /// What of the file may be given as it is. When it is `damaged`, the scheduler opens the torrent anew at its next use.
  /// Null for a source.
  virtual blob::PieceChecks* checks() const = 0;
  /// Those that are known when it is opened.
  virtual std::shared_ptr<Midstates> midstates() const { return std::make_shared<Midstates>(); }
  /// Where further ones are stored, or null.
  virtual blob::MidstateLog* midstate_log() const { return nullptr; }
  /// A piece that was to be given did not match its sum; the peer got an ERROR.
  virtual void damaged(std::uint32_t) {}
  /// On a node: a peer has connected for it.
  virtual void note_read() {}
  /// The whole is this host's, its SHA-256 was checked: have() is all, and nothing below is called.
  virtual bool finished() const = 0;

  // Only where it was not finished:
  /// How many pieces the file may hold at a time (window.h). 0: the blob is kept whole.
  virtual std::uint32_t window() const { return 0; }
  bool erases_pieces() const { return window() > 0 && window() < metainfo().piece_count(); }
  /// Whether something else fills the file, in order, for this host to be the source of a growing blob.
  virtual bool is_source() const { return false; }
  /// Of a source, on a loop: waits briefly for more than `known` pieces, and returns their number. nullopt: it has all,
  /// and has stopped being the only source.
  virtual net::Task<std::optional<std::uint32_t>> wait_for_pieces(std::uint32_t /*known*/) { co_return std::nullopt; }
  /// The one that was kept last (capability.h), as it was when the torrent was opened; "": none.
  virtual std::string capability() const { return {}; }
  /// Beside the blob, for as long as that is here.
  virtual Result<> keep_capability(const std::string&) { return {}; }
  /// The pieces have been verified and written to fd; remembered across restarts.
  virtual Result<> mark(std::uint32_t /*first*/, std::uint32_t /*count*/) { return {}; }
  /// All pieces are marked and the SHA-256 matched: the blob becomes this host's.
  virtual Result<> finish() { return {}; }
  /// Forgets it, file and metainfo.
  virtual Result<> discard() { return {}; }
};

enum class Medium : std::uint8_t { kAny, kMemory };

class PieceStore {
 public:
  virtual ~PieceStore() = default;
  /// For a peer's handshake: kNotFound where this host has nothing of it, or the whole of a blob without metainfo.
  virtual net::Task<std::shared_ptr<Torrent>> find(Digest digest, std::string ns) = 0;
  /// For a peer's query: the metainfo of a whole blob, which `find` then opens.
  virtual net::Task<MetaInfo> describe(Digest digest) { co_return fail(Code::kNotFound, "{} is not offered", digest.str()); }
  /// For a download: the torrent with the pieces that are here already, or a window.
  /// Never called twice for a digest while a torrent of it is alive.
  virtual net::Task<std::shared_ptr<Torrent>> create(const TorrentInfo& info, Medium medium) = 0;
};

}  // namespace kraken::p2p

#pragma once
// Scheduler: the peer of this process. Listens, dials, shakes hands, receives pieces into files and gives pieces out by
// sendfile, for all torrents, as swarm::Swarm and swarm::Giver decide. Every download goes through it, whether its pieces come from
// peers, from nodes over HTTP or from the disk.
//
// Threads: its state belongs to one loop; connections use all of `loops`; each sums and hashes what it receives, and files are written on the pool.
// The public functions may be called from any loop. Memory: received bytes pass through a bounded number of buffers (buffers.h); no long piece
// is ever held whole.

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "src/core/digest.h"
#include "src/core/peer.h"
#include "src/net/task.h"
#include "src/p2p/announcer.h"
#include "src/p2p/download.h"
#include "src/p2p/options.h"
#include "src/p2p/piece_store.h"

namespace kraken::net {
class FilePool;
class Loop;
}  // namespace kraken::net

namespace kraken::p2p {

/// A torrent in memory, as it is now. Bytes count since it was opened, those of a neighbour since it was connected.
struct TorrentStatus {
  struct Neighbour {
    PeerInfo peer;
    double share = 0;  // of the blob that it has, 0 to 1
    std::uint64_t bytes_from = 0;
    std::uint64_t bytes_to = 0;
  };
  Digest digest;
  std::string ns;
  std::uint64_t bytes = 0;
  std::uint64_t bytes_here = 0;
  std::uint64_t bytes_from_origins = 0;
  std::uint64_t bytes_from_peers = 0;
  std::uint64_t bytes_given = 0;
  bool is_complete = false;
  bool is_pulled = false;  // incomplete, and a client reads it
  bool is_window = false;  // so it will not be cached
  std::string map;        // swarm/piece_map.h
  std::string waits_for;  // in words; "": nothing but the next piece
  std::vector<Neighbour> neighbours;
};

struct BlacklistEntry {
  PeerId peer_id;
  InfoHash infohash;
  Duration remaining;
};

class Scheduler {
 public:
  /// `announcer` null: only serves. Everything passed in outlives it.
  Scheduler(net::Loop& loop, net::FilePool& pool, SchedulerOptions options, PieceStore& store, Announcer* announcer);
  Scheduler(const Scheduler&) = delete;
  Scheduler& operator=(const Scheduler&) = delete;
  ~Scheduler();  // stop()

  /// Binds and begins to accept. Errors as net::listen's.
  Result<void> start();
  /// The port it really has.
  std::uint16_t port() const;
  /// Closes everything and waits. Not on a loop; repeating it is harmless.
  void stop();

  /// Joins or starts the download of a blob, as a node has described it for this namespace.
  net::Task<std::shared_ptr<Download>> download(std::string ns, TorrentInfo info, Medium medium = Medium::kAny, std::optional<LayerPlace> place = {});
  /// Starts anew, with this file instead of the store's.
  net::Task<std::shared_ptr<Download>> download_into(std::string ns, TorrentInfo info, std::shared_ptr<Torrent> file);
  /// Joins a download that runs for the same namespace. kNotFound: there is none.
  net::Task<std::shared_ptr<Download>> join(std::string ns, Digest digest);
  /// Continues with the metainfo in the store, when no node responds. kNotFound: there is none.
  net::Task<std::shared_ptr<Download>> resume(std::string ns, Digest digest);
  /// Downloads from the agents that this host has met before, when no node responds. kNotFound: none offers the blob.
  net::Task<std::shared_ptr<Download>> download_from_contacts(std::string ns, Digest digest);
  /// As Announcer::blob, within the ingress limit. The blob is known to have at least `bytes_min`.
  net::Task<std::string> fetch_blob(std::string ns, Digest digest, std::uint64_t bytes_min, std::uint64_t bytes_max);
  /// Counts bytes that came from a node outside any download against the ingress limit, and waits accordingly.
  net::Task<void> throttle(std::uint64_t bytes);
  /// Stops the torrent, closes its connections; downloads of it fail with kCancelled. The file is the caller's business.
  net::Task<void> remove(Digest digest);
  /// For blobs whose files are being removed: closes each torrent as soon as nobody reads it, at once if nobody does.
  net::Task<void> release(std::vector<Digest> digests);
  /// Blobs that somebody reads or wants whole here, or that a peer was given a piece of within the last seconds.
  net::Task<std::set<Digest>> in_use();
  /// Ends when the loop has run it: the health probe.
  net::Task<void> probe(Duration timeout);
  net::Task<std::vector<BlacklistEntry>> blacklist();
  net::Task<SchedulerStats> stats();
  net::Task<std::vector<TorrentStatus>> torrents(std::optional<Digest> only = {});
  /// This host is told under another address from now on. Connections under the old id end.
  net::Task<void> move(std::string host, PeerId peer_id);
  /// Stock's PATCH /x/config/scheduler replaces settings and drops all connections.
  net::Task<void> reconfigure(Tuning tuning);
  net::Task<SchedulerOptions> options();

  struct Impl;  // internal to src/p2p

 private:
  std::unique_ptr<Impl> impl_;
};

}  // namespace kraken::p2p

#pragma once
// Scheduler: the peer of this process. Listens, dials, shakes hands, receives pieces into files and gives pieces out by
// sendfile, for all torrents, as swarm::Swarm and swarm::Giver decide. Every download goes through it, whether its pieces come from
// peers, from nodes over HTTP or from the disk.
//
// Threads: its state belongs to one loop; connections use all of `loops`; checking, hashing and file writing run on the pool. The public functions
// may be called from any loop. Memory: received bytes pass through at most `buffers_max` buffers of 256 KiB; no piece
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
#include "src/p2p/admission.h"
#include "src/p2p/announcer.h"
#include "src/p2p/download.h"
#include "src/p2p/encryption.h"
#include "src/p2p/piece_store.h"
#include "src/p2p/swarm/giver.h"
#include "src/p2p/swarm/swarm.h"

namespace kraken::net {
class FilePool;
class ListenAddresses;
class Loop;
class Loops;
}  // namespace kraken::net

namespace kraken::p2p {

struct SchedulerOptions {
  std::string host = "127.0.0.1";   // what peers are told; empty while that is not known
  net::ListenAddresses* listen = nullptr;  // to bind; null: `host` alone. Outlives the scheduler
  std::uint16_t port = 0;           // 0: any, for tests
  PeerId peer_id;
  bool origin = false;
  Zone zone;
  swarm::Options swarm;
  swarm::GiverOptions giver;
  Duration handshake_timeout = std::chrono::seconds(5);
  Duration seeder_tti = std::chrono::minutes(5);   // a complete torrent nobody asks for leaves memory (not the disk)
  Duration leecher_tti = std::chrono::minutes(5);  // a download that gets nothing for so long fails
  std::uint64_t egress_bytes_per_second = 0;       // 0: no limit
  std::uint64_t ingress_bytes_per_second = 0;
  std::uint64_t torrent_egress_bytes_per_second = 0;  // the same for each torrent
  std::uint64_t torrent_ingress_bytes_per_second = 0;
  std::uint32_t connections_max = 1024;            // of all torrents; beyond, inbound ones are closed silently
  std::uint32_t buffers_max = 48;
  const Admission* admission = nullptr;            // who may have pieces; null: whoever asks. Outlives the scheduler
  std::function<void(const PeerInfo&, const Result<>&)> dialled_agent = nullptr;  // called on the scheduler's loop
  net::Loops* loops = nullptr;                     // null: only the scheduler's own. Outlives the scheduler
  Encryption encryption;
  bool fills_in_background = true;                 // blobs of which only ranges were read
  /// Of a node, which needs no tracker for it: a capability for this host at that local address.
  std::function<std::string(const Digest& swarm, const std::string& address)> sign_capability;
};

struct SchedulerStats {
  std::uint64_t torrents = 0;
  std::uint64_t connections = 0;
  std::uint64_t bytes_from_origins = 0;
  std::uint64_t bytes_from_peers = 0;
  std::uint64_t bytes_given = 0;
  std::uint64_t pieces_given = 0;
  std::uint64_t bad_pieces = 0;
  std::uint64_t discarded_pieces = 0;
};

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
  net::Task<void> reconfigure(SchedulerOptions options);
  net::Task<SchedulerOptions> options();

  struct Impl;  // internal to src/p2p

 private:
  std::unique_ptr<Impl> impl_;
};

}  // namespace kraken::p2p

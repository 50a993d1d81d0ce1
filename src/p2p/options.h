#pragma once
// The settings of a Scheduler. Threads: plain values.

#include <cstdint>
#include <functional>
#include <string>

#include "src/core/digest.h"
#include "src/core/peer.h"
#include "src/core/zone.h"
#include "src/p2p/admission.h"
#include "src/p2p/encryption.h"
#include "src/p2p/swarm/giver.h"
#include "src/p2p/swarm/options.h"

namespace kraken::net {
class ListenAddresses;
class Loops;
}  // namespace kraken::net

namespace kraken::p2p {

/// What may change while the scheduler runs.
struct Tuning {
  swarm::Options swarm;
  Duration handshake_timeout = std::chrono::seconds(5);
  Duration seeder_tti = std::chrono::minutes(5);   // a complete torrent nobody asks for leaves memory (not the disk)
  Duration leecher_tti = std::chrono::minutes(5);  // a download that gets nothing for so long fails
  std::uint64_t egress_bytes_per_second = 0;       // 0: no limit
  std::uint64_t ingress_bytes_per_second = 0;
  std::uint64_t torrent_egress_bytes_per_second = 0;  // the same for each torrent
  std::uint64_t torrent_ingress_bytes_per_second = 0;
  std::uint32_t connections_max = 1024;  // of all torrents; beyond, inbound ones are closed silently
};

struct SchedulerOptions {
  Tuning tuning;
  std::string host = "127.0.0.1";          // what peers are told; empty while that is not known
  net::ListenAddresses* listen = nullptr;  // to bind; null: `host` alone. Outlives the scheduler
  std::uint16_t port = 0;                  // 0: any, for tests
  PeerId peer_id;
  bool origin = false;
  Zone zone;
  swarm::GiverOptions giver;
  const Admission* admission = nullptr;  // who may have pieces; null: whoever asks. Outlives the scheduler
  std::function<void(const PeerInfo&, const Result<>&)> dialled_agent = nullptr;  // called on the scheduler's loop
  net::Loops* loops = nullptr;  // null: only the scheduler's own. Outlives the scheduler
  Encryption encryption;
  bool fills_in_background = true;  // blobs of which only ranges were read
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

}  // namespace kraken::p2p

#pragma once
// The response of /x/swarm, which is also a line of `kraken swarm record`. Member names are JSON keys.

#include <optional>
#include <vector>

#include "src/base/message.h"

namespace kraken::agent {

struct SwarmPeer {
  std::string peer_id{}, ip{};
  bool origin = false;
  double share = 0;  // of the blob that it has
  std::uint64_t bytes_from = 0, bytes_to = 0;
  void fields(this auto& s, auto each) { KR_ADDED(peer_id, ip, origin) KR_REQUIRED(share, bytes_from, bytes_to) }
};

/// See p2p::TorrentStatus.
struct SwarmTorrent {
  std::string digest{}, repository{};
  std::uint64_t bytes = 0, bytes_here = 0, bytes_from_origins = 0, bytes_from_peers = 0, bytes_given = 0;
  bool complete = false;
  std::string map{}, waits_for{};
  std::vector<SwarmPeer> neighbours{};
  void fields(this auto& s, auto each) {
    KR_REQUIRED(digest, repository, bytes, bytes_here, bytes_from_origins, bytes_from_peers, bytes_given)
    KR_ADDED(complete, map) KR_REQUIRED(waits_for, neighbours)
  }
};

struct SwarmSample {
  std::string peer_id{}, ip{};
  std::vector<SwarmTorrent> torrents{};
  std::optional<double> seconds{};  // since the start of a recording
  void fields(this auto& s, auto each) { KR_ADDED(peer_id, ip) KR_REQUIRED(torrents) KR_SPARSE(seconds) }
};

}  // namespace kraken::agent

#pragma once
// Detects a disk that has lost synced writes, by the protocol in wire/log_ends.h, and ends that node's process.

#include <map>
#include <string_view>

#include "consensus/group/replication/replica_set.h"
#include "consensus/group/wire/log_ends.h"

namespace kraken::group {

class LostSyncs {
 public:
  LostSyncs(Peers& peers, const Topology& topology, const ReplicaSet& replicas)
      : peers_(peers), topology_(topology), replicas_(replicas) {}

  void on_peer_up(std::size_t peer);
  Result<> on_log_ends(std::size_t peer, std::string_view payload);
  Result<> on_acknowledged(std::size_t peer, std::string_view payload) const;

 private:
  void send_evidence(std::size_t peer);

  Peers& peers_;
  const Topology& topology_;
  const ReplicaSet& replicas_;
  std::map<std::size_t, LogEnd> evidence_;  // by peer: an acknowledgement that its log fell short of
};

}  // namespace kraken::group

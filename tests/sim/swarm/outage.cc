// Nodes that restart, and the HTTP requests of hosts, for small blobs and stalled downloads.

#include <algorithm>

#include "tests/sim/swarm/fleet.h"

namespace kraken::swarm_sim {

void Fleet::restart_nodes() {
  nodes_up_at_ = queue_.now() + shape_.restart_takes;
  for (std::uint32_t end = 0; end < ends_.size(); ++end) {
    if (!host_of(end).origin) continue;
    forget_end(end);
    queue_.after(shape_.latency, Kind::kHangUp, end ^ 1);
  }
}

/// The piece shares a node's uplink with that node's uploads.
void Fleet::fetch(std::uint32_t member, std::uint32_t piece) {
  ++result_.fetches;
  if (!nodes_are_up()) return queue_.after(shape_.latency, Kind::kFetchFailed, member, piece);
  Host& node = hosts_[members_[member].host % shape_.origins];
  const std::uint64_t bytes = layer_of(member).bytes_of(piece);
  const Duration takes(static_cast<Duration::rep>(static_cast<double>(bytes) / node.up));
  node.uplink_free = std::max(node.uplink_free, queue_.now() + shape_.latency) + takes;
  node.bytes_given += bytes;
  queue_.at(node.uplink_free + shape_.latency, Kind::kFetched, member, piece);
}

void Fleet::fetch_ended(std::uint32_t number, std::uint32_t piece, bool succeeded) {
  Member& member = members_[number];
  if (hosts_[member.host].gone) return;
  if (!succeeded && layer_of(number).is_direct) member.swarm.start(queue_.now());  // the swarm is the second choice
  if (succeeded) member.swarm.claim_fetched(piece);
  member.swarm.fetch_ended(queue_.now(), piece, succeeded);
  read_on(member);
  settle(number);
}

}  // namespace kraken::swarm_sim

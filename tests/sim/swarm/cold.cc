// Layers that grow: one node fetches each from a shared upstream link once a host asks, and hosts poll for hashes.
// The other owners are left out, so that node stays the only seeder.

#include "tests/sim/swarm/fleet.h"

namespace kraken::swarm_sim {

void Fleet::begin_cold(std::uint32_t member) {
  const auto number = static_cast<std::uint32_t>(member % layers_.size());
  if (!std::exchange(layers_[number].is_requested, true)) {
    members_[source_of(number)].swarm.start_as_source(queue_.now());
    fetch_next_piece(number);
  }
  poll(member);
}

void Fleet::fetch_next_piece(std::uint32_t layer) {
  const std::chrono::duration<double> takes(static_cast<double>(layers_[layer].piece_bytes) /
                                            shape_.upstream_per_second);
  upstream_free_ = std::max(upstream_free_, queue_.now()) + std::chrono::duration_cast<Duration>(takes);
  queue_.at(upstream_free_, Kind::kGrow, layer);
}

void Fleet::grow(std::uint32_t layer) {
  constexpr Duration kCommitTakes = std::chrono::milliseconds(500);
  p2p::swarm::Swarm& source = members_[source_of(layer)].swarm;
  if (source.has_all()) {
    source.verified(queue_.now());
  } else {
    source.add_local(queue_.now(), source.have().count());
    if (source.has_all()) queue_.after(kCommitTakes, Kind::kGrow, layer);
    if (!source.has_all()) fetch_next_piece(layer);
  }
  settle(source_of(layer));
}

void Fleet::poll(std::uint32_t member) {
  if (hosts_[members_[member].host].gone) return;
  const Bitfield& hashed = members_[source_of(static_cast<std::uint32_t>(member % layers_.size()))].swarm.have();
  members_[member].swarm.want(queue_.now(), hashed);
  // As src/node/blobs/reading/describer.cc.
  const Duration gathering = std::chrono::microseconds(std::clamp(100 * shape_.hosts, 25'000U, 1'000'000U));
  if (!hashed.all()) queue_.after(gathering + 2 * shape_.latency, Kind::kPoll, member);
  settle(member);
}

}  // namespace kraken::swarm_sim

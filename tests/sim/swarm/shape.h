#pragma once
// What is simulated: how many hosts fetch what, over which links, what goes wrong, and what is to be reached.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "src/base/clock.h"
#include "src/base/error.h"
#include "src/p2p/swarm/giver.h"
#include "src/p2p/swarm/options.h"

namespace kraken::swarm_sim {

/// Times as multiples of the floor; 0: none is set.
struct Bars {
  double p50 = 0;
  double p99 = 0;
  double p999 = 0;
  double last = 0;
};

struct Shape {
  std::string name;
  std::string what;
  std::uint32_t hosts = 2600;
  std::uint32_t origins = 5;
  std::vector<std::uint64_t> layers;    // bytes
  std::uint32_t parallel = 3;           // layers that a client pulls at a time, in order
  std::uint64_t piece_bytes = 1 << 20;  // 0: the nodes' default for each layer
  double bytes_per_second = 300e6;      // of each host, in and out each
  double upstream_per_second = 0;       // bytes; 0: the nodes hold the layers
  double hashed_per_second = 1.5e9;     // bytes of each layer, in order
  Duration latency = std::chrono::microseconds(250);
  Duration burst{};  // of a link's time that was not used may be made up for, as under a limit of the agent's own
  Duration joins_within = std::chrono::milliseconds(100);
  double readers = 1;      // share of the hosts whose client reads each layer in order, as docker does
  double first_share = 0;  // of each layer, from its beginning: what every host asks for as a range

  double late = 0;  // share of the hosts that join at some time within `late_within`
  Duration late_within{};
  double slow = 0;  // share of the hosts that at some time before the floor give at `slow_to` of their speed
  double slow_to = 0.01;
  double vanish = 0;  // share of the hosts that are gone at some time before the floor, half of them without a word

  std::uint32_t departed_seeders = 0;  // that the tracker still lists; dials to half of them time out
  std::optional<Duration> restart_at;  // of all nodes and their trackers
  Duration restart_takes{};
  bool nodes_accept_peers = true;  // false: only their HTTP ports are reachable

  std::uint32_t zones = 1;   // hosts by turns; origins are all in the first
  bool knows_zones = true;   // each host has agent.zone
  double between_zones = 0;  // of what the hosts of one zone can send, each way

  Bars bars;
  Bars late_bars;
  Bars first_bars;            // until a host has `first_share`
  double copies_max = 0;      // from the origins; 0: any
  double piece_wait_max = 0;  // seconds, of a client for its next piece; 0: any
  double still_max = 0;       // of a download for a byte of any piece

  p2p::swarm::Options swarm;
  p2p::swarm::GiverOptions giver;

  std::uint64_t bytes() const;
};

const std::vector<Shape>& shapes();
Result<Shape> find_shape(std::string_view name);

}  // namespace kraken::swarm_sim

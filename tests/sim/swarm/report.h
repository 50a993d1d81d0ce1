#pragma once
// What a run came to: each figure beside its floor and its bar.

#include <string>

#include "tests/sim/swarm/fleet.h"
#include "tests/sim/swarm/shape.h"

namespace kraken::swarm_sim {

struct Report {
  std::string text;
  bool met = true;  // every bar, and everybody who stayed has everything
};

/// The longest that its clients got nothing, with the single bytes of an agent's FirstBytes and SteadyReader.
Duration wait_for_a_byte(const Outcome& host);

Report report(const Shape& shape, const Measured& measured);

}  // namespace kraken::swarm_sim

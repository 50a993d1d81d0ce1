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

Report report(const Shape& shape, const Measured& measured);

}  // namespace kraken::swarm_sim

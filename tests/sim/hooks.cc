#include "tests/sim/hooks.h"

#include <fmt/format.h>

#include <cstdlib>

#include "consensus/group/mutants.h"
#include "consensus/raft/assert.h"
#include "consensus/raft/mutants.h"
#include "src/node/blobs/mutants.h"
#include "src/node/metadata/state/mutants.h"

namespace kraken {

raft::Mutant raft::active_mutant{};
group::Mutant group::active_mutant{};
metadata::state::Mutant metadata::state::active_mutant{};
blobs::Mutant blobs::active_mutant{};

void raft::before_abort(const char* file, int line, const char* text) {
  throw AssertionFailed(fmt::format("{}:{}: Raft invariant broken: {}", file, line, text));
}

void sim::require_mutants() {
#ifndef KRAKEN_MUTANTS
  fmt::print(stderr, "the optimised release has no mutants; use scripts/soak --mutants, or another preset\n");
  std::exit(2);
#endif
}

}  // namespace kraken

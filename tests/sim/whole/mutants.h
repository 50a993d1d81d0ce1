// The names of all deliberate bugs. Each is planted in product code; see the headers below.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/group/mutants.h"
#include "consensus/raft/mutants.h"
#include "src/node/blobs/mutants.h"
#include "src/node/metadata/state/mutants.h"

namespace kraken::sim::whole {

struct NamedMutant {
  std::string_view layer, name;
  uint8_t number;
  std::string_view focus;  // the fault or drill that exposes it, if it is rare otherwise
};
const std::vector<NamedMutant>& all_mutants();
/// Activates one; nothing for none.
void activate(const NamedMutant* m);
const NamedMutant* find_mutant(std::string_view name);

/// Whether the reference of the oracle has the bug as well. A real bug is in every replica and in the reference, so a hunt
/// that keeps the reference clean finds bugs that it would not find in earnest.
inline bool reference_is_clean = false;

class MutantsOff {
 public:
  MutantsOff() : group_(group::active_mutant), state_(metadata::state::active_mutant) {
    if (!reference_is_clean) return;
    group::active_mutant = group::Mutant::kNone;
    metadata::state::active_mutant = metadata::state::Mutant::kNone;
  }
  MutantsOff(const MutantsOff&) = delete;
  MutantsOff& operator=(const MutantsOff&) = delete;
  ~MutantsOff() {
    group::active_mutant = group_;
    metadata::state::active_mutant = state_;
  }

 private:
  group::Mutant group_;
  metadata::state::Mutant state_;
};

}  // namespace kraken::sim::whole

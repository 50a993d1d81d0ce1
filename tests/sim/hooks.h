#pragma once
// What the simulators add to the product's libraries: switches for the mutants, and exceptions for Raft's assertions.
// Threads: one.

#include <stdexcept>

namespace kraken::raft {

struct AssertionFailed : std::logic_error {
  using std::logic_error::logic_error;
};

}  // namespace kraken::raft

namespace kraken::sim {

/// Exits with code 2 in a build whose libraries have no mutants.
void require_mutants();

/// `active` is a directory's `active_mutant`.
template <class Mutant>
void set_mutant(Mutant& active, Mutant mutant) {
  if (mutant != Mutant::kNone) require_mutants();
  active = mutant;
}

}  // namespace kraken::sim

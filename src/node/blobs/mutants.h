#pragma once
// Deliberate bugs of what concerns backends, here and in src/node/upkeep/write_back.cc, to prove that the simulator
// notices them (tests/sim), as consensus/raft/mutants.h.

#include <cstdint>

namespace kraken::blobs {

enum class Mutant : std::uint8_t {
  kNone,
  kThereIsProof,        // an object of the right name is taken for the blob
  kUnansweredIsBacked,  // a write that got no answer is noted as one that succeeded
  kLeavesUnasked,       // the last copy goes without a look at the backend
  kTagFirst,            // a tag arrives before what it names
  kTagReadOnce,         // a tag is written as it was before its blobs were, however long they took
  kWrittenOnce,         // what an earlier request may still write is not waited for
  kTombstoneGoes,       // a deleted tag's tombstone goes as soon as the backend has deleted the tag
  kFailureEnds,         // a task whose backend failed ends
  kCount,
};

[[gnu::weak, gnu::visibility("hidden")]] extern Mutant active_mutant;
#ifdef KRAKEN_MUTANTS
inline bool mutant(Mutant m) { return &active_mutant != nullptr && active_mutant == m; }
#else
constexpr bool mutant(Mutant) { return false; }
#endif

}  // namespace kraken::blobs

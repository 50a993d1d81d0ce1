// Deliberate bugs of the state machine, to prove that the simulator notices them (tests/sim): as consensus/raft/mutants.h.
// rules.h has the preconditions of a blob's life, which tests of this folder switch off one by one.
#pragma once

#include <cstdint>

namespace kraken::metadata::state {

enum class Mutant : std::uint8_t {
  kNone,
  kCasIgnoresRevision,    // a tag is written whatever revision was expected
  kCasIgnoresAbsence,     // and although it was expected not to be there
  kRefusedWrites,         // a refused compare-and-swap has written nevertheless
  kDeleteKeepsTag,        // a delete is answered and the tag stays
  kClaimIgnoresClaim,     // a task that somebody holds is given to somebody else
  kTaskIgnoresRevision,   // a task is claimed and ended whoever wrote it since
  kMetainfoOverwritten,   // the second push of a blob replaces its metainfo
  kNotDeterministic,      // a result depends on how much this process has applied
  kCollectsNeeded,        // garbage is whatever a task looks at, also what a manifest names
  kCollectsMarked,        // a blob goes though a push of it was acknowledged a moment ago
  kCollectsAtOnce,        // the record goes without a grace
  kArrivalForgotten,      // nobody looks whether a manifest came for what was pushed
  kLastRefForgotten,      // nor at what lost its last reference
  kUnrefTakesOthers,      // with the reference of an old push that of the same manifest's next one goes
  kRefLeavesCondemned,    // a manifest names a blob that goes nevertheless
  kKeepsFirstTag,         // of several tags that may not move only the first is looked at
  kWalkWaitsForNobody,    // old blobs are garbage before every shard has looked at what its old indexes need
  kUndeleteMovesTags,     // a tag that was pushed since it was deleted is set back
  kRunTakesEarly,         // `gc run` does not wait for the hold
  kMarkEndsTask,          // a look that finds the mark of a push is the last one
  kCondemnedForgotten,    // so is the one that condemns
  kImportReplaces,        // an import overwrites a pushed or deleted tag
  kEvictIgnoresUsers,     // a blob is evicted although another repository has begun to use it
  kCount,
};

[[gnu::weak, gnu::visibility("hidden")]] extern Mutant active_mutant;
#ifdef KRAKEN_MUTANTS
inline bool mutant(Mutant m) { return &active_mutant != nullptr && active_mutant == m; }
#else
constexpr bool mutant(Mutant) { return false; }
#endif

}  // namespace kraken::metadata::state

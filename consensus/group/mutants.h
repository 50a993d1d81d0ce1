// Deliberate bugs of this folder, to prove that the simulator's invariants notice them (tests/sim): as consensus/raft/mutants.h.
#pragma once

#include <cstdint>

namespace kraken::group {

enum class Mutant : std::uint8_t {
  kNone,
  kSessionExecutesTwice,    // a stamp that has a result is executed again
  kSessionUnknownExecutes,  // a stamp of a session that is not there is executed
  kSessionOlderBoot,        // an older boot of a node takes the newer one's session over
  kSessionForgetsLow,       // results are dropped one too early
  kSessionNotStored,        // results are kept in memory alone
  kAppliedNotInBatch,       // the applied index does not always travel with the rows
  kTimeNotStored,           // replicated time begins anew after a restart
  kEntryUnbound,            // an entry's checksum says nothing about its place
  kEntryUnchecked,          // an entry's checksum is not looked at
  kFrameUnchecked,          // nor a frame's
  kTruncateOne,             // a truncation takes one entry away and leaves those behind it
  kVoteNotStored,           // the hard state on disk has the term and not the vote
  kForkAccepted,            // an old copy of a folder is believed once it has been started often enough
  kInstallKeepsLog,         // an installed snapshot leaves the old log in place
  kTwoMovesAtOnce,          // the next step of a move does not wait for the one before it to be committed
  kPromotedTooEarly,        // a learner that has not caught up becomes a voter
  kReplicaIdReused,         // ids are counted from the replicas there are, not from those there ever were
  kAdoptedByOne,            // a ring is adopted that one node wishes for, whatever the others say
  kAdoptedUnsettled,        // a ring is adopted before every shard has satisfied the one before
  kSnapshotMissesFamily,   // one family's rows do not travel
  kSnapshotUncommittedConf,// a snapshot carries the latest configuration, committed or not
  kInstallInTwoSteps,      // rows first, the log's new beginning later
  kCompactAboveApplied,    // the log is cut above what is applied
  kStaleBootAccepted,      // a node with an older copy of its disk is let in
  kWipedKeepsId,           // an empty disk is admitted as the old member
  kTombstoneIgnored,       // a destroyed replica is made again by a late message
  kDestroyedUncommitted,   // a replica is told to go by a configuration that is not committed
  kReadBeforeApplied,      // a read does not wait for the index it was given
  kGatedEarly,             // what must wait for the disk leaves at once
  kPersistedEarly,         // the core hears that a write is durable before it is
  kSyncErrorIgnored,       // a failed sync is taken for a good one
  kRetryNewStamp,          // a retry carries a new stamp
  kHardStateApart,         // hard state and entries are two batches
  kReadAtFollower,         // a follower answers a linearizable read from what it has
  kGoneUncommitted,        // a replica that asks is told that it is gone by a configuration that is not committed
  kSatisfiedEarly,         // a shard is said to be where the ring wants it while it is on the way
  kCompactAboveStored,     // the log is cut above what the store has of what is applied
  kRelayMisaddressed,       // a relayed request names the relay instead of its destination
  kHeldWithoutLimit,        // proposals are held back until the previous batch commits, however long that takes
  kFencedServes,            // a fenced replica still answers reads
  kFenceNotStored,          // a restart lifts a fence
  kSkipsNewerEntry,         // an entry of a newer version is skipped
  kRepairSkipsJournal,      // rows from a lagging replica are written as they are
  kPledgeNotStored,         // a pledge is sent without being stored
  kFormsBeforeSync,         // the founder announces the cluster before storing it
  // Bugs that the engine once had.
  kFencedWithholdsRows,     // replicas that are all fenced cannot repair each other
  kFencedNeverLeads,        // a fenced replica with the longest log leaves its shard without a leader
  kLostSyncReportedOnce,    // the report of a lost sync is not repeated on the next connection
  kCompactsDuringInstall,   // the log is compacted while a snapshot is being installed
  kHandshakeBeforeSync,     // a second handshake does not wait until the peer's start is durable
  kIdleReadsNeverExpire,    // a read that waits for the applier has no timeout on an idle node
  kRequestIdsReused,        // request IDs restart at 1 with each process
  kUnreadableRingIgnored,   // a system command is skipped if the ring's row is unreadable
  kResumesDestroyed,        // a halted replica resumes applying after its destruction
  kCount,
};

[[gnu::weak, gnu::visibility("hidden")]] extern Mutant active_mutant;
#ifdef KRAKEN_MUTANTS
inline bool mutant(Mutant m) { return &active_mutant != nullptr && active_mutant == m; }
#else
constexpr bool mutant(Mutant) { return false; }
#endif

}  // namespace kraken::group

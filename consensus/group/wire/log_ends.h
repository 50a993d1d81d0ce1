#pragma once
// How a disk that lost what it had synced is found out (consensus §2.5). A whole tail of the log that is gone looks like a clean end, and the
// folder has forgotten votes and entries that the others count on.
// Every node tells, first on each connection, how far each of its logs goes; whoever leads a shard knows how far that replica had acknowledged
// in this term. Both sides judge by the same rule, and the one that may have lost something judges last, by what its log is at that moment: so
// words that were late on their way accuse nobody. Only a leader that outlived the loss can tell.
// Format: docs/formats/node_frames.md. Threads: plain values.

#include <string>
#include <string_view>
#include <vector>

#include "consensus/group/state_machine.h"
#include "consensus/raft/types.h"
#include "src/base/error.h"

namespace kraken::group {

/// A replica's log ends at `last`, and it knows `term`; or: it had acknowledged up to `last` to the leader of `term`.
struct LogEnd {
  ShardId shard;
  raft::ReplicaId replica{};
  raft::Term term{};
  raft::Index last{};
};

/// The log ends before what was acknowledged, and no later leader can have cut it.
bool has_forgotten(const LogEnd& log, const LogEnd& acknowledged);

std::string encode(const std::vector<LogEnd>& ends);
/// kProtocol for anything malformed.
Result<std::vector<LogEnd>> decode_log_ends(std::string_view payload);

}  // namespace kraken::group

#pragma once
// Keeps load from causing elections: a node that is short of CPU time runs the Raft loop, with its heartbeats, first.
// The log's thread is not preferred, because it would then sync smaller batches.

namespace kraken::metadata {

/// Raises the loop's priority. In a container, which may not do that, it lowers the other threads' instead.
/// REQUIRES: the Raft threads have started.
void prefer_raft_loop();

}  // namespace kraken::metadata

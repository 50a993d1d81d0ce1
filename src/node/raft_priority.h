#pragma once
// Keeps load from causing elections: a node that is short of CPU time runs its Raft threads first.

namespace kraken::node {

/// Raises their priority. In a container, which may not do that, it lowers the other threads' instead.
/// REQUIRES: the Raft threads have started.
void prefer_raft_threads();

}  // namespace kraken::node

#pragma once
// Whether a restored cluster takes the place of the one that was backed up, and so may write to its backends, remotes,
// webhooks and backup location. Threads: the job's loop.

#include "src/node/backup/location.h"
#include "src/node/backup/state.h"

namespace kraken::backup {

/// Whether this cluster has the CA and most of the addresses of the set's cluster, which therefore cannot be running.
net::Task<bool> has_replaced(Job& job, const Set& set);

/// Whether `resume` may end the pause.
net::Task<bool> may_take_over(Job& job, const State& state);
/// Makes backup.to this cluster's if it was the predecessor's. A failure is only a note.
net::Task<> take_over_location(Job& job, const State& state);

}  // namespace kraken::backup

#pragma once
// Below version 7, a cluster stored neither that it required logins, nor the two rules that it applied while it had no
// others. Both followed from the nodes' files. Threads: any loop.

#include "src/node/migrations/migrations.h"

namespace kraken::migrations {

/// Asks all members what their files say, and stores what follows from that. Fails unless each of them responds. Nodes
/// may call it at the same time, and repeat it after a failure.
net::Task<> store_logins(const Deps& deps, metadata::Settings settings);

/// Removes one of the settings that marked stored copies of the default rules. True if none is left.
net::Task<bool> drop_default_marks(metadata::Client& client);

}  // namespace kraken::migrations

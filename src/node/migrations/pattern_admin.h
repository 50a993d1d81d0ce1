#pragma once
// Up to version 4, `admin` on a pattern allowed only preheating. Now it makes a team administrator, so a cluster that
// still has the old meaning must not start with such a rule. The raise happens without an operator, and so accepts the
// new meaning for nobody: only `kraken rollout finish` does. Threads: any loop.

#include <cstdint>

#include "src/node/metadata/client.h"

namespace kraken::migrations {

/// Stores kPreheatOnly if a cluster at `version`, which is below 7, still has the old meaning. The setting precedes the
/// raise in the log, so a node that joins at any later time gets it too.
net::Task<> note_preheat_only(metadata::Settings settings, std::uint32_t version);

/// Removes that setting after `kraken rollout finish`, so that later releases need not know at which version the
/// operator accepted the new meaning. True once it is gone.
net::Task<bool> drop_preheat_only(metadata::Client& client);

}  // namespace kraken::migrations

#pragma once
// Decides which backups `kraken backup prune` keeps (docs/operations/backup.md). Threads: pure functions.

#include "src/node/backup/location.h"

namespace kraken::backup {

struct PrunePolicy {
  std::uint64_t keep_last = 0;
  std::uint64_t keep_days = 0;
};

struct PrunePlan {
  std::vector<Listed> kept;
  std::vector<std::string> expired;
};

/// `sets` is newest first, and `now` is in Unix seconds.
PrunePlan plan_pruning(std::vector<Listed> sets, PrunePolicy policy, std::uint64_t now);

}  // namespace kraken::backup

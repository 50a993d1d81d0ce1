#pragma once
// Restores users, groups, rules, revocations and agents' names. Threads: the job's loop.

#include <map>

#include "src/backup/job.h"

namespace kraken::backup {

using Settings = std::map<std::string, std::string>;  // by name

net::Task<Settings> read_settings(Job& job, Parts parts);
bool has_permissions(const Settings& settings);
/// Makes restoring them end the permissions that everyone has in a cluster without rules.
void exclude_defaults(Settings& settings);

/// For a live cluster, whose own settings are newer.
net::Task<> add_missing_settings(Job& job, Settings saved);
/// For a recovery. The result is `saved` with the changes that operators have made in this cluster. Neither default
/// rules nor `base`, which an earlier restore wrote, count as such changes.
net::Task<> merge_settings(Job& job, Settings saved, Settings base);

}  // namespace kraken::backup

#pragma once
// Restores users, groups, rules, revocations and agents' names. Threads: the job's loop.

#include <map>

#include "src/node/backup/job.h"
#include "src/node/backup/records.h"

namespace kraken::backup {

using Settings = std::map<std::string, std::string>;  // by name

net::Task<Settings> read_settings(Job& job, Parts parts);
bool has_permissions(const Settings& settings);
/// Adds, as grants, the rules that the backup's cluster applied without storing them.
void add_unstored_rules(const Set& set, Settings& saved);
/// This cluster's first rules, as far as they are stored and unchanged.
net::Task<Settings> read_first_rules(Job& job);

/// For a live cluster, whose own settings are newer.
net::Task<> add_missing_settings(Job& job, Settings saved);
/// For a recovery. The result is `saved` with the changes that operators have made in this cluster. `base` does not
/// count as such changes: it is what an earlier restore wrote, or the cluster began with.
net::Task<> merge_settings(Job& job, Settings saved, Settings base);

}  // namespace kraken::backup

#pragma once
// Snapshots of the policy, for the tests of its consumers.

#include "src/node/policy/snapshot.h"

namespace kraken::policy::test {

/// Every row exists, whatever its revision.
inline Snapshot snapshot_of(std::vector<metadata::Setting> rows, const config::NodeConfig& file = {}) {
  for (metadata::Setting& row : rows) row.revision = 1;
  return Snapshot().with_file(file).with_rows(rows);
}

}  // namespace kraken::policy::test

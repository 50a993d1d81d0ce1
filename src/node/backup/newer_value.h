#pragma once
// Decides whether a restored tag or its backend has the later value (docs/design/backup.md). Threads: the job's loop.

#include "src/node/backup/job.h"
#include "storage/backend/backends.h"

namespace kraken::backup {

enum class Newer : std::uint8_t { kNeither, kBackup, kBackendValue, kBackendDelete };

struct TagValues {
  QualifiedTag name;
  metadata::TagRow restored;    // may be a tombstone
  std::optional<Digest> there;  // in the backend
};

/// `had_versions`: the cluster that was backed up wrote a version with each change.
net::Task<Newer> newer_value(Job& job, const backend::Place& place, TagValues tag, bool had_versions);

}  // namespace kraken::backup

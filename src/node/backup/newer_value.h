#pragma once
// Decides whether a restored tag or its backend has the later value (docs/design/backup.md). Threads: the job's loop.

#include "src/node/backup/job.h"
#include "src/node/catalog/backends/backend_versions.h"
#include "storage/backend/backends.h"

namespace kraken::backup {

enum class Newer : std::uint8_t { kNeither, kBackup, kBackendValue, kBackendDelete };

struct TagValues {
  QualifiedTag name;
  metadata::TagRow restored;    // may be a tombstone
  std::optional<Digest> there;  // in the backend

  bool are_equal() const { return restored.tombstone ? !there : there == restored.digest; }
};

/// Decides by the backend's version of the tag and the restored cluster's `own`. Returns nullopt if the backend has a
/// value that its version does not describe.
std::optional<Newer> newer_by_version(const TagValues& tag, std::uint64_t own,
                                      const std::optional<catalog::BackendVersion>& version, bool backend_deletes);

/// `had_versions`: the cluster that was backed up wrote a version with each change.
net::Task<Newer> newer_value(Job& job, const backend::Place& place, TagValues tag, bool had_versions);

}  // namespace kraken::backup

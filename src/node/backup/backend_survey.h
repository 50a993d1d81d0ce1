#pragma once
// Before a backup, gives rows to the tags and manifests that only writable backends have. Threads: the job's loop.

#include <set>

#include "src/node/backup/job.h"

namespace kraken::backup {

/// What a backup lacks of the backends, by their titles.
struct BackendGaps {
  std::set<std::string> depends_on;
  bool misses_images = false;  // and not by the operator's choice
};

struct Survey {
  Part tags;     // that can have no row, because they point to a blob that is missing or no manifest
  Part aliases;  // all SHA-512 names
};

/// Without `reads`, only notes the backends in `gaps`.
net::Task<Survey> survey_backends(Job& job, bool reads, BackendGaps& gaps);

/// Records that the catalog has known all of a backend's images, so that its outage does not make a backup partial.
net::Task<> mark_surveyed(metadata::Client& metadata, std::string backend);

}  // namespace kraken::backup

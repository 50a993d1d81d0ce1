#pragma once
// The job of `kraken import`: it makes an upstream's images the cluster's own, and then compares the two
// (docs/guides/import.md). It keeps no state, because a later run finds in the catalog what is done.
// Threads: the runner's loop. The references outlive the job.

#include "src/node/catalog/catalog.h"
#include "src/node/jobs/run.h"

namespace kraken::upkeep {

struct ImportOrder {
  std::vector<std::string> sources;  // Each is a stored repository, a pattern of them, or one image.
  std::string to = {};               // It replaces the directory of each source. Empty: the names stay.
  std::string tags = {};             // It is a regular expression. Empty: all tags.
};

/// The job emits {"repository", "done"} as it copies, and {"image", "why"} for each difference. kInvalidArgument: the
/// order is malformed, or names no upstream.
Result<jobs::Job> import_job(catalog::Catalog& catalog, const backend::Backends& backends, const ImportOrder& order);

}  // namespace kraken::upkeep

#pragma once
// `kraken inspect check`.

#include "tools/inspect/source.h"

namespace kraken::tools::inspect {

struct CheckOptions {
  bool hashes = false;
  bool finds_orphans = false;
};

/// The results of offline::check_shard for all shards, added up. Also verifies a stopped node's checksums.
Result<Json> check(Source& source, const CheckOptions& options);

}  // namespace kraken::tools::inspect

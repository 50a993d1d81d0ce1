#pragma once
// What a caller may see of the policy, without secrets. Threads: a pure function.

#include "src/node/policy/kind.h"
#include "src/node/policy/snapshot.h"

namespace kraken::policy {

/// Applying one of the documents changes nothing. kNotFound if the query names one that the caller does not have.
Result<Export> make_export(const Snapshot& snapshot, const ExportQuery& query, const Author& caller);

}  // namespace kraken::policy

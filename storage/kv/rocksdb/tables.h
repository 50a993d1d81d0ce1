#pragma once
// Reads single table files without opening their database, which may be too damaged to open. Blocks.

#include <filesystem>
#include <string>
#include <vector>

#include "storage/kv/store.h"

namespace kraken::kv {

/// Every table file in `folder`, oldest first, each read in full to verify its checksums. Levels are unknown.
Result<std::vector<Table>> read_tables(const std::filesystem::path& folder);

/// Passes on the rows before the first and after the last corrupt block, until `each` returns false. A newer table may
/// have replaced or deleted them. Returns kCorrupt with the range of keys that it skipped.
Result<> salvage_table(const std::filesystem::path& file, const View::Each& each);

}  // namespace kraken::kv

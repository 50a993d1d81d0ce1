#pragma once
// Finds the files of a blob store (store.h) without opening it, which would remove its uploads.

#include <filesystem>

#include "src/core/digest.h"
#include "src/core/store_id.h"

namespace kraken::blob {

inline constexpr const char* kStoreIdFile = "store_id";
inline constexpr const char* kLockFile = "lock";
inline constexpr const char* kRepairTemporary = ".repair";  // left by an offline repair that was killed

std::filesystem::path blob_path(const std::filesystem::path& root, const Digest& digest);
/// kNotFound if `root` has never been opened as a store. Blocks.
Result<StoreId> read_store_id(const std::filesystem::path& root);

}  // namespace kraken::blob

#pragma once
// Goes from a node's blob files to their records: the reverse of inspect_check.h. Reads only; blocks.

#include <optional>

#include "src/node/offline/inspect_check.h"

namespace kraken::offline {

struct FileQuery {
  std::uint16_t from = 0;  // the first 16 bits of a digest
  bool hashes = false;
  bool finds_orphans = false;
};

struct FileCheck {
  std::uint64_t hashed_files = 0, hashed_bytes = 0;
  std::uint64_t remote_files = 0;  // may be orphans: this node has no replica of their shard
  std::vector<ShardCheck::Problem> problems;
  std::optional<std::uint16_t> next;  // the next query's `from`
};

/// Stops at the end of a directory once it has run for a few seconds or has found many problems.
Result<FileCheck> check_files(const kv::View& view, const std::filesystem::path& blobs, const FileQuery& query);

}  // namespace kraken::offline

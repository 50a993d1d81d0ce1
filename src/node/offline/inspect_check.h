#pragma once
// Follows the references in one node's store: from tags to manifests, to blob records, to files. Reads only; blocks.

#include <filesystem>
#include <string>
#include <vector>

#include "storage/kv/view.h"

namespace kraken::offline {

struct ShardCheck {
  struct Problem {
    std::string code, subject, text;
  };
  static constexpr std::size_t kProblemsMax = 1000;

  std::uint32_t shards = 0;  // in the cluster
  std::uint64_t tags = 0, manifests = 0, blobs = 0, files = 0;
  std::uint64_t remote_references = 0;  // not checked: this node has no replica of the blob's shard
  std::vector<Problem> problems;
  bool truncated = false;  // the check stopped at kProblemsMax
};

/// `blobs` is the node's blobs.path, or empty to skip the files.
Result<ShardCheck> check_shard(const kv::View& view, kv::ShardId shard, const std::filesystem::path& blobs);

}  // namespace kraken::offline

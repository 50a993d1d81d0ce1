#pragma once
// Which files of a directory are transferred.

#include <filesystem>

#include "src/core/artifact/files.h"

namespace kraken::client {

struct Selection {
  std::vector<std::string> include;  // as for artifact::is_included
  std::vector<std::string> exclude;  // also match a name at any depth, and everything below a directory

  bool is_everything() const { return include.empty() && exclude.empty(); }
  bool excludes(const std::string& path) const;
  bool has(const std::string& path) const { return artifact::is_included(path, include) && !excludes(path); }
};

/// What git, the hub's client and `pull` keep beside the files.
bool is_bookkeeping(const std::string& path);

/// Without digests. Follows links inside the directory, and those from a snapshot to its cache's blobs. Blocks.
Result<std::vector<artifact::File>> scan(const std::filesystem::path& directory, const Selection& selection);

}  // namespace kraken::client

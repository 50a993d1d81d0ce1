#pragma once
// The difference between the runtimes' files and what they should be. Blocks.

#include "tools/runtime/edits.h"

namespace kraken::tools::runtime {

struct FileChange {
  const Runtime* runtime;
  std::string path;
  Content before;
  Content after;
  bool restores;
};

/// Whether the runtime itself must restart. containerd reads hosts.toml files at every pull.
bool needs_activation(const std::string& path);

struct Changes {
  std::vector<FileChange> files;
  std::vector<std::string> notes;
  std::vector<Error> conflicts;  // files that should be restored, but were changed by another program
};

/// For the runtimes `names`, or else all that are installed. Without a `mirror`, the originals are restored.
Result<Changes> plan_changes(const HostFiles& files, const std::vector<std::string>& names, const Mirror* mirror);
/// If a file cannot be written, the earlier ones are changed back.
Result<> apply_changes(HostFiles& files, const std::vector<FileChange>& changes);

}  // namespace kraken::tools::runtime

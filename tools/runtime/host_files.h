#pragma once
// Changes other programs' files so that they can be restored byte for byte. The originals are kept in a journal, which
// is made durable before each change. Blocks.

#include <filesystem>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "src/base/error.h"

namespace kraken::tools::runtime {

/// None: the file does not exist.
using Content = std::optional<std::string>;

/// All paths are absolute, as the host sees them.
class HostFiles {
 public:
  /// `root` is where the host's file system is mounted.
  static Result<HostFiles> open(std::filesystem::path root);

  bool exists(const std::string& path) const;
  /// The directory's entries with that extension, or all if it is empty, sorted.
  std::vector<std::string> list(const std::string& directory, std::string_view extension) const;
  Result<Content> read(const std::string& path) const;
  /// The paths that were written for `runtime` and are not restored yet.
  std::vector<std::string> written(const std::string& runtime) const;
  /// The content before the first write. kConflict if another program has changed the file since the last one.
  Result<Content> original(const std::string& path) const;
  /// What edits start from, so that they can be dropped again: the original, unless another program changed the file.
  Result<std::string> text_to_edit(const std::string& path) const;
  /// Whether the directory would exist without the files written here.
  bool is_site_directory(const std::string& path) const;
  /// Whether the file is, or would be created, on a read-only file system.
  bool is_read_only(const std::string& path) const;
  bool is_newer(const std::string& path, const std::string& than) const;

  /// A document of the caller's, kept beside the journal. None deletes it.
  Result<Content> read_choices() const;
  Result<> save_choices(const Content& content) const;

  Result<> write(const std::string& runtime, const std::string& path, const std::string& content);
  /// Fails like `original`.
  Result<> restore(const std::string& path);

 private:
  std::filesystem::path locate(const std::filesystem::path& path) const { return root_ / path.relative_path(); }
  Result<> replace(const std::string& path, const std::string& content) const;
  Result<> save() const;

  std::filesystem::path root_;
  nlohmann::json journal_ = nlohmann::json::object();
};

}  // namespace kraken::tools::runtime

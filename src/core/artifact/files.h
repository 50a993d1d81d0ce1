#pragma once
// A directory or a model revision as an OCI manifest (docs/formats/files.md). Threads: pure functions.

#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "src/core/digest.h"

namespace kraken::artifact {

struct File {
  std::string path;
  Digest digest = {};
  std::uint64_t bytes = 0;
  bool is_executable = false;
  std::string git_hash = {};  // instead of `digest`, for a hub's file that has not been fetched
  auto owned() const { return std::tie(path, git_hash); }
};

struct Files {
  std::vector<File> files = {};
  std::string revision = {};  // the commit that the files are from, if any
  std::string hub_id = {};    // their repository, as the hub spells it
  std::string hub_part = {};  // empty if they are the whole commit

  /// Null if there is none. REQUIRES: sorted by path, as `parse` returns them.
  const File* find(std::string_view path) const;
  auto owned() const { return std::tie(files, revision, hub_id, hub_part); }
};

struct Packed {
  std::string manifest;
  std::string config;
};

/// The same files give the same bytes, in any order. With a `model` name, the result is a ModelPack model.
/// kTooLarge and kInvalidArgument do not depend on the digests, so they can be found before anything is read.
Result<Packed> pack(Files content, std::string_view model);

/// The layers that have a path. Every path stays inside its directory, and none is a prefix of another.
Result<Files> parse(std::string_view manifest);

Result<> check_file_count(std::size_t count);
Result<> check_path(const std::string& path);

/// By the file's name.
bool is_weight(std::string_view path);

/// Whether a shell pattern matches the whole path, where `*` also matches `/`. True without patterns.
bool is_included(const std::string& path, const std::vector<std::string>& patterns);

}  // namespace kraken::artifact

#include "tools/client/selection.h"

#include <algorithm>

#include "tools/client/transfer.h"

namespace kraken::client {
namespace {

namespace fs = std::filesystem;

bool is_inside(const fs::path& path, const fs::path& directory) {
  return *path.lexically_relative(directory).begin() != "..";
}

/// The Hugging Face cache has CACHE/models--OWNER--NAME/snapshots/COMMIT, and `blobs` in the first two of these.
std::vector<fs::path> link_targets(const fs::path& root) {
  for (fs::path above = root; above.has_relative_path(); above = above.parent_path())
    if (above.filename() == "snapshots" && above.parent_path().filename().string().contains("--"))
      return {root, above.parent_path() / "blobs", above.parent_path().parent_path() / "blobs"};
  return {root};
}

struct Scan {
  const Selection& selection;
  std::vector<fs::path> allowed;
  std::vector<fs::path> open = {};  // the directories being read
  std::vector<artifact::File> files = {};

  Result<> add_directory(const fs::path& directory, const std::string& prefix) {
    open.push_back(directory);
    for (const fs::directory_entry& entry : fs::directory_iterator(directory)) {
      const std::string path = prefix + entry.path().filename().string();
      if (!is_bookkeeping(path) && !selection.excludes(path)) KR_CHECK(add(entry, path));
    }
    open.pop_back();
    return {};
  }

  Result<> add(const fs::directory_entry& entry, const std::string& path) {
    const auto refuse = [&](std::string why) -> Result<> {
      if (!selection.has(path)) return {};
      return fail(Code::kInvalidArgument, "{}; replace it, or leave it out with --exclude", why);
    };
    std::error_code broken;
    const fs::path target = entry.is_symlink() ? fs::canonical(entry, broken) : entry.path();
    if (broken) return refuse("the link " + path + " is broken");
    if (std::ranges::none_of(allowed, std::bind_front(is_inside, target)))
      return refuse("the link " + path + " leaves the directory");
    if (std::ranges::contains(open, target)) return refuse("the link " + path + " is a loop");
    if (entry.is_directory()) return add_directory(target, path + "/");
    if (!entry.is_regular_file()) return refuse(path + " is not a regular file");
    if (const auto valid = artifact::check_path(path); !valid) return refuse(valid.error().detail);
    const bool is_executable = (entry.status().permissions() & fs::perms::owner_exec) != fs::perms::none;
    if (selection.has(path))
      files.push_back({.path = path, .bytes = entry.file_size(), .is_executable = is_executable});
    return artifact::check_file_count(files.size());
  }
};

}  // namespace

bool Selection::excludes(const std::string& path) const {
  return std::ranges::any_of(exclude, [&](std::string pattern) {
    if (pattern.ends_with('/')) pattern.pop_back();
    if (pattern.starts_with("./")) return artifact::is_included("./" + path + "/", {pattern + "/*"});
    return artifact::is_included("/" + path + "/", {"*/" + pattern + "/*"});
  });
}

bool is_bookkeeping(const std::string& path) {
  return path == ".git" || path.ends_with("/.git") || path == ".cache/huggingface" || path == kPartialDirectory;
}

Result<std::vector<artifact::File>> scan(const fs::path& directory, const Selection& selection) try {
  const fs::path root = fs::canonical(directory);
  Scan found{selection, link_targets(root)};
  KR_CHECK(found.add_directory(root, ""));
  if (found.files.empty())
    return fail(Code::kNotFound, "{} has no files{}", directory.string(),
                selection.is_everything() ? "" : " that match --include and --exclude");
  return std::move(found.files);
} catch (const fs::filesystem_error& error) {
  return fail_errno(error.code().value(), "read " + (error.path1().empty() ? directory : error.path1()).string());
}

}  // namespace kraken::client

#include "tools/client/leftovers.h"

#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>

namespace kraken::client {
namespace {

namespace fs = std::filesystem;

constexpr const char* kPulledAttribute = "user.kraken.pulled";
constexpr std::size_t kUnknownNamedMax = 10;

/// No longer matches after the file is edited, renamed or copied.
std::string mark_of(const Repository& repository, const artifact::File& file) {
  return Digest::of(fmt::format("{} {} {}", repository, file.digest.hex(), file.path)).hex();
}

std::string read_mark(const fs::path& path) {
  std::string mark(64, '\0');
  return ::lgetxattr(path.c_str(), kPulledAttribute, mark.data(), mark.size()) < 0 ? "" : mark;
}

bool is_in_the_way(const std::string& path, const artifact::Files& version) {
  for (fs::path above = fs::path(path).parent_path(); !above.empty(); above = above.parent_path())
    if (version.find(above.string()) != nullptr) return true;
  const auto below = std::ranges::lower_bound(version.files, path + "/", {}, &artifact::File::path);
  return below != version.files.end() && below->path.starts_with(path + "/");
}

}  // namespace

void mark_as_pulled(int fd, const Repository& repository, const artifact::File& file) {
  const std::string mark = mark_of(repository, file);
  ::fsetxattr(fd, kPulledAttribute, mark.data(), mark.size(), 0);
}

Present present_at(const Transfer& transfer, const artifact::File& wanted) {
  const fs::path path = transfer.root / wanted.path;
  std::error_code error;
  const fs::file_status status = fs::symlink_status(path, error);
  if (status.type() == fs::file_type::not_found || fs::is_directory(status)) return Present::kNothing;
  if (!fs::is_regular_file(status)) return Present::kForeign;
  const std::string mark = read_mark(path);
  artifact::File here{wanted.path};
  if ((mark.empty() && fs::file_size(path, error) != wanted.bytes) || !measure(transfer.root, here))
    return Present::kForeign;
  if (here.digest == wanted.digest) return Present::kSame;
  return mark == mark_of(transfer.registry.repository(), here) ? Present::kOtherVersion : Present::kForeign;
}

Result<Leftovers> find_leftovers(const Transfer& transfer, const artifact::Files& version,
                                 const Selection& selection) try {
  const Repository& repository = transfer.registry.repository();
  const fs::path root = fs::canonical(transfer.root);
  artifact::Files selected{version.files};
  std::erase_if(selected.files, [&](const artifact::File& file) { return !selection.has(file.path); });
  Leftovers found;
  for (fs::recursive_directory_iterator entry(root, fs::directory_options::skip_permission_denied), end; entry != end;
       ++entry) {
    artifact::File here{entry->path().lexically_relative(root)};
    if (is_bookkeeping(here.path)) entry.disable_recursion_pending();
    if (is_bookkeeping(here.path) || (!entry->is_symlink() && !entry->is_regular_file())) continue;
    const artifact::File* const wanted = version.find(here.path);
    const std::string mark = read_mark(*entry);
    if (wanted != nullptr && (selection.has(here.path) || mark == mark_of(repository, *wanted))) continue;
    const bool is_measured = (wanted != nullptr || !mark.empty()) && entry->is_regular_file() && measure(root, here);
    if (is_measured && wanted != nullptr && here.digest == wanted->digest) continue;
    if (is_measured && mark == mark_of(repository, here)) {
      (is_in_the_way(here.path, version) ? found.in_the_way : found.outdated).push_back(here.path);
      continue;
    }
    if (is_in_the_way(here.path, selected)) found.obstacles.push_back(here.path);
    found.unknown.insert(artifact::is_weight(here.path) ? found.unknown.begin() : found.unknown.end(), here.path);
    if (++found.unknown_count > kUnknownNamedMax) found.unknown.pop_back();
  }
  return found;
} catch (const fs::filesystem_error& error) {
  return fail_errno(error.code().value(), "read " + transfer.root.string());
}

Result<> remove_leftovers(const Transfer& transfer, const std::vector<std::string>& paths) {
  for (const std::string& path : paths) {
    if (::unlink((transfer.root / path).c_str()) != 0 && errno != ENOENT) return fail_errno(errno, "remove " + path);
    fs::path above = fs::path(path).parent_path();
    while (!above.empty() && ::rmdir((transfer.root / above).c_str()) == 0) above = above.parent_path();
    KR_CHECK(file::sync_folder(transfer.root / above));
    transfer.observer.note(path + " removed: it is from another version");
  }
  return {};
}

}  // namespace kraken::client

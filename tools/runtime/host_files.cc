#include "tools/runtime/host_files.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "src/base/file.h"
#include "src/base/json.h"
#include "src/core/base64.h"
#include "src/core/digest.h"

namespace kraken::tools::runtime {
namespace {

namespace fs = std::filesystem;

// Not under /var/lib/kraken: the service's user must not decide what root restores.
constexpr const char* kJournal = "/var/lib/kraken-runtime/originals.json";
constexpr const char* kChoices = "/var/lib/kraken-runtime/registries.json";

}  // namespace

Result<HostFiles> HostFiles::open(fs::path root) {
  HostFiles files;
  files.root_ = std::move(root);
  KR_TRY(const Content text, files.read(kJournal));
  if (text) files.journal_ = json_or_null(*text);
  if (!files.journal_.is_object()) return fail(Code::kCorrupt, "{} is not a JSON object", kJournal);
  return files;
}

bool HostFiles::exists(const std::string& path) const { return ::access(locate(path).c_str(), F_OK) == 0; }

std::vector<std::string> HostFiles::list(const std::string& directory, std::string_view extension) const {
  std::vector<std::string> paths;
  std::error_code ec;
  for (const auto& entry : fs::directory_iterator(locate(directory), ec))
    if (extension.empty() || entry.path().extension() == extension)
      paths.push_back(directory / entry.path().filename());
  std::ranges::sort(paths);
  return paths;
}

Result<Content> HostFiles::read(const std::string& path) const {
  auto text = file::read_all(locate(path), 16 << 20);
  if (!text && text.error().code != Code::kNotFound) return std::unexpected(text.error());
  return text ? Content(*text) : Content();
}

std::vector<std::string> HostFiles::written(const std::string& runtime) const {
  std::vector<std::string> paths;
  for (const auto& entry : journal_.items())
    if (entry.value().value("runtime", "") == runtime) paths.push_back(entry.key());
  return paths;
}

Result<Content> HostFiles::original(const std::string& path) const {
  KR_TRY(const Content current, read(path));
  if (!journal_.contains(path)) return current;
  const auto& entry = journal_[path];
  Content before;
  if (entry.contains("original")) before = from_base64(entry.value("original", "")).value_or("");
  if (current == before || (current && entry.at("written").contains(Digest::of(*current).hex()))) return before;
  return fail(Code::kConflict, "{} was changed by another program and is left as it is; its original is in {}", path,
              kJournal);
}

Result<std::string> HostFiles::text_to_edit(const std::string& path) const {
  auto content = original(path);
  if (!content) content = read(path);
  KR_CHECK(content);
  return content->value_or("");
}

bool HostFiles::is_site_directory(const std::string& path) const {
  if (std::error_code ec; !fs::is_directory(locate(path), ec)) return false;
  const auto entries = list(path, "");
  return entries.empty() || std::ranges::any_of(entries, [&](const std::string& entry) {
           return !journal_.contains(entry) || journal_[entry].value("kept", "") == path || !original(entry);
         });
}

bool HostFiles::is_read_only(const std::string& path) const {
  fs::path nearest = path;
  while (nearest != "/" && !exists(nearest)) nearest = nearest.parent_path();
  return ::access(locate(nearest).c_str(), W_OK) != 0 && errno == EROFS;
}

bool HostFiles::is_newer(const std::string& path, const std::string& than) const {
  std::error_code ec;  // a missing file is the oldest
  return fs::last_write_time(locate(path), ec) > fs::last_write_time(locate(than), ec);
}

Result<Content> HostFiles::read_choices() const { return read(kChoices); }

Result<> HostFiles::save_choices(const Content& content) const {
  KR_TRY(const Content current, read_choices());
  if (current == content) return {};
  if (content) return replace(kChoices, *content);
  if (::unlink(locate(kChoices).c_str()) != 0) return fail_errno(errno, kChoices);
  ::rmdir(locate(kChoices).parent_path().c_str());
  return {};
}

Result<> HostFiles::write(const std::string& runtime, const std::string& path, const std::string& content) {
  KR_TRY(const Content current, read(path));
  const bool is_new = !journal_.contains(path);
  const bool is_restorable = original(path).has_value();
  auto& entry = journal_[path];
  if (is_new) {
    // Directories below `kept` are ours, whether they were created for this file or for an earlier one.
    fs::path kept = fs::path(path).parent_path();
    const auto is_ours = [&] {
      for (const auto& other : journal_.items())
        if (other.key() != path && other.key().starts_with(kept.string() + "/") &&
            other.value().value("kept", "").size() < kept.string().size())
          return true;
      return !exists(kept);
    };
    while (kept != "/" && is_ours()) kept = kept.parent_path();
    entry = {{"runtime", runtime}, {"kept", kept.string()}};
    if (current) entry["original"] = base64(*current);
  }
  // Content that includes another program's change is never recorded, so that `restore` cannot undo that change.
  if (is_restorable)
    entry["written"] = {{Digest::of(content).hex(), true}, {Digest::of(current.value_or(content)).hex(), true}};
  KR_CHECK(save());
  return replace(path, content);
}

Result<> HostFiles::restore(const std::string& path) {
  if (!journal_.contains(path)) return {};
  KR_TRY(const Content before, original(path));
  if (before) {
    if (read(path).value_or(std::nullopt) != before) KR_CHECK(replace(path, *before));
  } else {
    if (exists(path) && ::unlink(locate(path).c_str()) != 0 && errno != ENOENT) return fail_errno(errno, path);
    fs::path directory = fs::path(path).parent_path();
    while (directory != journal_[path].value("kept", "/") && ::rmdir(locate(directory).c_str()) == 0)
      directory = directory.parent_path();
    if (exists(directory)) KR_CHECK(file::sync_folder(locate(directory)));
  }
  journal_.erase(path);
  return save();
}

/// Keeps the owner and mode, and writes through a symbolic link.
Result<> HostFiles::replace(const std::string& path, const std::string& content) const {
  const fs::path target = fs::weakly_canonical(locate(path));
  struct stat before{};
  const bool existed = ::stat(target.c_str(), &before) == 0;
  const unsigned mode = existed ? before.st_mode & 07777 : 0644;
  KR_CHECK(file::make_folders(target.parent_path()));
  KR_CHECK(file::replace(target, content, mode));
  if (::chmod(target.c_str(), mode) != 0 || (existed && ::chown(target.c_str(), before.st_uid, before.st_gid) != 0))
    return fail_errno(errno, path);
  return {};
}

Result<> HostFiles::save() const {
  const fs::path path = locate(kJournal);
  if (journal_.empty()) {
    if (::unlink(path.c_str()) != 0) return fail_errno(errno, kJournal);
    ::rmdir(path.parent_path().c_str());
    return {};
  }
  KR_CHECK(file::make_folders(path.parent_path()));
  return file::replace(path, journal_.dump(2) + "\n", 0600);
}

}  // namespace kraken::tools::runtime

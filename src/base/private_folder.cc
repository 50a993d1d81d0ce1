#include "src/base/private_folder.h"

#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <system_error>

#include "src/base/file.h"

namespace kraken::file {
namespace {

/// A new tmpfs has the sticky bit too, and is not shared.
bool is_shared(const std::filesystem::path& folder, mode_t mode) {
  std::error_code ec;
  const auto is_this = [&](const char* path) { return std::filesystem::equivalent(folder, path, ec); };
  return (mode & S_ISVTX) != 0 && (!std::filesystem::is_empty(folder, ec) ||
                                   std::ranges::any_of(std::array{"/tmp", "/var/tmp", "/dev/shm"}, is_this));
}

}  // namespace

Result<> make_private_folder(const std::filesystem::path& folder) {
  KR_CHECK(make_folders(folder));
  struct stat status{};
  if (::stat(folder.c_str(), &status) != 0) return fail_errno(errno, "stat " + folder.string());
  if (is_shared(folder, status.st_mode))
    return fail(Code::kInvalidArgument,
                "{} is shared with other users, so it cannot hold private data; use a directory below it",
                folder.string());
  if ((status.st_mode & ALLPERMS) == S_IRWXU || ::chmod(folder.c_str(), S_IRWXU) == 0) return {};
  const std::error_code cause(errno, std::generic_category());
  if ((status.st_mode & S_IRWXO) == 0) return {};
  return fail(Code::kInvalidArgument,
              "every user has access to {0}, and this process cannot change that ({1}); run `chmod o= {0}` as its "
              "owner, or use a directory below it",
              folder.string(), cause.message());
}

}  // namespace kraken::file

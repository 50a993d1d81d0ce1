#include "tools/client/work_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "src/core/digest.h"

namespace kraken::client {
namespace {

namespace fs = std::filesystem;

Result<fs::path> private_cache() {
  std::vector<fs::path> candidates;
  for (const auto& [variable, below] : {std::pair{"XDG_CACHE_HOME", "kraken/push"}, {"HOME", ".cache/kraken/push"}})
    if (const char* const value = std::getenv(variable); value != nullptr && *value == '/')
      candidates.push_back(fs::path(value) / below);
  candidates.emplace_back(fmt::format("/var/tmp/kraken-push-{}", ::geteuid()));
  for (const fs::path& path : candidates) {
    if (!file::make_folders(path.parent_path()) || (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST)) continue;
    struct stat status{};
    if (::lstat(path.c_str(), &status) == 0 && S_ISDIR(status.st_mode) && status.st_uid == ::geteuid()) return path;
  }
  return fail(Code::kIo, "cannot create {}; set XDG_CACHE_HOME", candidates.front().string());
}

}  // namespace

Result<WorkDirectory> WorkDirectory::lock(fs::path path) {
  WorkDirectory directory;
  KR_TRY(directory.lock_, file::open(path, O_RDONLY | O_DIRECTORY));
  if (::flock(directory.lock_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    return fail(Code::kUnavailable, "the same push is already running; wait for it to finish");
  directory.path_ = std::move(path);
  return directory;
}

Result<WorkDirectory> WorkDirectory::open(std::string_view purpose) {
  KR_TRY(const fs::path cache, private_cache());
  std::error_code next_time;
  for (fs::directory_iterator entry(cache, next_time), end; entry != end; entry.increment(next_time))
    if (entry->last_write_time(next_time) + std::chrono::weeks(1) < fs::file_time_type::clock::now())
      if (const auto unused = lock(*entry)) unused->remove();
  const fs::path path = cache / Digest::of(purpose).hex();
  KR_CHECK(file::make_folders(path));
  return lock(path);
}

void WorkDirectory::remove() const {
  std::error_code next_week;
  fs::remove_all(path_, next_week);
}

}  // namespace kraken::client

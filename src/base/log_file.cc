#include "src/base/log_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>

#include "src/base/file.h"

namespace kraken::log {
namespace {

struct LogFile {
  std::string path;
  std::int64_t bytes_max;
  const LogFile* previous;  // never freed: the log's thread outlives static destructors
};
std::atomic<const LogFile*> log_file{nullptr};

Result<UniqueFd> open_for_append(const std::string& path) {
  return file::open(path, O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK, 0640);
}

}  // namespace

Result<> open_file(const std::string& path, std::int64_t bytes_max) {
  KR_CHECK(open_for_append(path));
  log_file = new LogFile{path, bytes_max, log_file};
  return {};
}

void append_to_file(std::string_view lines) {
  const LogFile* const to = log_file;
  if (to == nullptr) return;
  struct stat status{};
  if (::stat(to->path.c_str(), &status) == 0 && S_ISREG(status.st_mode) && status.st_size >= to->bytes_max &&
      std::rename(to->path.c_str(), (to->path + ".1").c_str()) != 0)
    return;
  // Opened for each batch, so that the file may be moved or deleted at any time.
  if (const auto fd = open_for_append(to->path)) {
    [[maybe_unused]] const ssize_t written = ::write(fd->get(), lines.data(), lines.size());
  }
}

}  // namespace kraken::log

#include "src/access/audit.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <string_view>
#include <utility>

#include "src/base/log.h"

namespace kraken::access {
namespace {

constexpr mode_t kOwnerAndGroup = 0640;

/// One write, so that lines of several threads do not mix.
Result<> append(const std::string& file, std::string_view line) {
  const int fd = ::open(file.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, kOwnerAndGroup);
  if (fd < 0) return fail_errno(errno, file);
  const ssize_t written = line.empty() ? 0 : ::write(fd, line.data(), line.size());
  const int error = errno;
  ::close(fd);
  if (written < 0) return fail_errno(error, file);
  if (static_cast<std::size_t>(written) != line.size())
    return fail(Code::kDiskFull, "{}: short write of an audit record", file);
  return {};
}

}  // namespace

net::Task<void> Audit::write(config::Access::Audit to, std::string line) {
  const auto work = [&]() -> Result<> { return append(to.file, line); };
  const auto written = co_await pool_.run(work);
  if (written) co_return Result<>{};
  if (to.required)
    co_return fail(Code::kUnavailable, "cannot write the required audit log: {}", written.error().detail);
  log::error("access.audit_lost", "error=\"{}\"", written.error().detail);
  co_return Result<>{};
}

net::Task<void> Audit::check(config::Access::Audit to) {
  if (!to.required) co_return Result<>{};
  co_return co_await write(std::move(to), {});
}

}  // namespace kraken::access

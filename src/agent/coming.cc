#include "src/agent/coming.h"

#include "src/base/log.h"

namespace kraken::agent {

net::Task<std::size_t> Coming::read(std::span<char> into) {
  KR_CO_TRY(const std::size_t got, co_await response_.read(into));
  if (got == 0) co_return fail(Code::kClosed, "a node closed the connection after {} of {} bytes", at_, bytes_);
  at_ += got;
  if (file_ != nullptr) {
    const auto written = co_await file_->append(into.first(got));
    if (!written && written.error().code == Code::kCancelled) co_return std::unexpected(written.error());
    if (!written) {
      log::info("agent.not_kept", "error={}", written.error().to_string());
      file_.reset();
    }
  }
  co_return got;
}

}  // namespace kraken::agent

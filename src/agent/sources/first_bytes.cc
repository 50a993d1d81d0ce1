#include "src/agent/sources/first_bytes.h"

#include <algorithm>
#include <cstring>

#include "src/base/log.h"
#include "src/net/deadline.h"

namespace kraken::agent {

net::Task<bool> FirstBytes::is_late(p2p::Download& download) const {
  // Once bytes have gone out, the download has to have more than those and SteadyReader's reserve.
  const std::uint64_t enough = std::min(end_, offset_ + (given_ == 0 ? 1 : given_ + options_.bytes_max + 1));
  const MonotonicTime until = system_clock().monotonic() + options_.pause_max;
  for (std::uint64_t at = offset_; at < enough;) {
    const auto more = co_await download.readable(at, until - system_clock().monotonic());
    if (!more) co_return more.error().code == Code::kDeadlineExceeded;
    at += *more;
  }
  co_return false;
}

net::Task<std::optional<char>> FirstBytes::next(p2p::Download& download) {
  const std::uint64_t count = std::min(options_.bytes_max, end_ - offset_ - 1);
  while (!over_ && given_ < count) {
    KR_CO_TRY(const bool late, co_await is_late(download));
    if (!late || system_clock().monotonic() - std::max(began_, download.moved_at()) > options_.patience) break;
    if (bytes_.empty()) {
      if (!download.has_peers()) continue;
      if (attempts_ == options_.attempts_max) break;
      auto asking = ask_node_(offset_, count, attempts_++);
      auto answer = co_await net::with_deadline(options_.answer_within, std::move(asking));
      if (!answer) {
        log::debug("agent.no_first_bytes", "error={}", answer.error().to_string());
        continue;
      }
      bytes_ = *std::move(answer);
    }
    co_return bytes_[given_++];
  }
  over_ = true;
  co_return std::nullopt;
}

Result<std::size_t> FirstBytes::catch_up(std::span<char> read) {
  const std::size_t known = std::min(read.size(), given_ - compared_);
  if (std::memcmp(read.data(), bytes_.data() + compared_, known) != 0)
    return fail(Code::kCorrupt, "data received from a node at offset {} differs from the verified piece", offset_);
  compared_ += known;
  std::memmove(read.data(), read.data() + known, read.size() - known);
  return read.size() - known;
}

}  // namespace kraken::agent

#include "src/agent/sources/steady_reader.h"

namespace kraken::agent {

net::Task<std::uint64_t> SteadyReader::readable(std::uint64_t offset, std::uint64_t end, Duration timeout) {
  if (offset < first_ || offset > end_) first_ = end_ = offset;
  while (end_ < end && end_ - offset <= options_.reserve_bytes) {
    const bool has_reserve = end_ > offset;
    const auto more = co_await download_.readable(end_, has_reserve ? options_.pause_max : timeout);
    if (!more && has_reserve && more.error().code == Code::kDeadlineExceeded) {
      const bool moves = system_clock().monotonic() - download_.moved_at() < options_.still_after;
      co_return moves ? 1 : end_ - offset;
    }
    KR_CO_CHECK(more);
    end_ += *more;
  }
  co_return end_ >= end ? end - offset : end_ - offset - options_.reserve_bytes;
}

}  // namespace kraken::agent

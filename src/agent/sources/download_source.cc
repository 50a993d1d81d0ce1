#include "src/agent/sources/download_source.h"

#include "src/base/log.h"
#include "src/net/deadline.h"

namespace kraken::agent {
namespace {

using namespace std::chrono_literals;

constexpr Duration kHeadersAfter = 1s;
constexpr Duration kStandstillMax = 6min;  // the scheduler normally gives up earlier

}  // namespace

net::Task<> DownloadSource::expect(std::vector<http::Range> ranges) {
  for (const http::Range& range : ranges) ranges_.push_back({range.offset, range.length});
  KR_CO_TRY(const auto direct, co_await download_->want(ranges_, may_use_nodes_));
  node_ranges_.emplace(*download_, direct);
  co_return Result<>{};
}

Result<> DownloadSource::select(http::Range range) {
  rest_ = range;
  at_ = range.offset;
  end_ = range.offset + range.length;
  first_bytes_.reset();
  return {};
}

template <class Wait>
std::invoke_result_t<Wait> DownloadSource::while_moving(Wait wait) {
  for (const MonotonicTime began = system_clock().monotonic();;) {
    const auto result = co_await wait();
    if (result || result.error().code != Code::kDeadlineExceeded) co_return result;
    if (system_clock().monotonic() - std::max(began, download_->moved_at()) > kStandstillMax) co_return result;
    KR_CO_CHECK(co_await check_sources());
  }
}

net::Task<> DownloadSource::verify() {
  KR_CO_CHECK(co_await while_moving([this] { return download_->wait_trusted(kHeadersAfter); }));
  // The first piece is awaited here, because nothing verifies the bytes that a node would send in its place.
  first_bytes_.emplace(at_, end_, nullptr, FirstBytes::Options{.bytes_max = 0});
  KR_CO_CHECK(co_await while_moving([this] { return download_->readable(at_, kHeadersAfter); }));
  co_return Result<>{};
}

net::Task<bool> DownloadSource::is_slow() {
  KR_CO_TRY(const std::string_view direct, co_await from_node());
  while (direct.empty() && system_clock().monotonic() - opened_at_ < NodeHealth::kDownAfter) {
    const auto bytes = co_await download_->readable(at_, kHeadersAfter);
    if (bytes || bytes.error().code != Code::kDeadlineExceeded) break;
    if (download_->moved_at() + kHeadersAfter >= opened_at_) co_return true;
  }
  KR_CO_CHECK(co_await check_sources());
  co_return false;
}

net::Task<std::string_view> DownloadSource::from_node() {
  if (!node_ranges_) co_return std::string_view();
  const auto bytes = co_await node_ranges_->at(at_);
  if (bytes) co_return bytes->substr(0, end_ - at_);
  log::debug("agent.range_failed", "error={}", bytes.error().to_string());
  node_ranges_.reset();
  KR_CO_CHECK(co_await download_->want(ranges_, false));
  co_return std::string_view();
}

net::Task<content::Slice> DownloadSource::next(std::span<char> buffer) {
  if (at_ == end_) co_return content::Slice{};
  KR_CO_TRY(const std::string_view direct, co_await from_node());
  if (const std::size_t bytes = direct.copy(buffer.data(), buffer.size())) {
    at_ += bytes;
    co_return advance({.bytes = bytes});
  }
  const auto ask_node = [this](std::uint64_t offset, std::uint64_t bytes, std::size_t attempt) {
    return download_->peek({offset, bytes}, attempt);
  };
  if (!first_bytes_) first_bytes_.emplace(at_, end_, ask_node, FirstBytes::Options{});
  KR_CO_TRY(const auto byte, co_await first_bytes_->next(*download_));
  if (byte) {
    buffer[0] = *byte;
    co_return advance({.bytes = 1});
  }
  while (first_bytes_->is_ahead()) {
    // No other source may continue after bytes that were never compared.
    const auto read = co_await from_pieces(buffer);
    const auto left = read ? first_bytes_->catch_up(buffer.first(read->bytes)) : std::unexpected(read.error());
    if (!left) co_return fail(Code::kUnavailable, "{}", left.error().detail);
    if (*left > 0) co_return advance({.bytes = *left});
  }
  KR_CO_TRY(const auto slice, co_await from_pieces(buffer));
  co_return advance(slice);
}

net::Task<content::Slice> DownloadSource::from_pieces(std::span<char> buffer) {
  KR_CO_TRY(const std::uint64_t readable,
            co_await while_moving([this] { return reader_.readable(at_, end_, kHeadersAfter); }));
  const bool must_copy = download_->is_window() || first_bytes_->is_ahead();
  KR_CO_TRY(const auto slice,
            co_await slice_of_file(storage_, download_->fd(), download_->checks(), {at_, readable}, buffer, must_copy));
  if (download_->is_window() && !download_->is_hashed() && hashed_ == at_) {
    hasher_.update({buffer.data(), slice.bytes});
    hashed_ += slice.bytes;
    const Digest& digest = download_->metainfo().digest;
    if (hashed_ == size() && hasher_.finish() != digest)
      co_return fail(Code::kDigestMismatch, "digest mismatch in downloaded blob {}", digest);
  }
  at_ += slice.bytes;
  co_return slice;
}

net::Task<void> DownloadSource::check_sources() {
  const bool is_due =
      system_clock().monotonic() - std::max(opened_at_, download_->moved_at()) >= NodeHealth::kDownAfter;
  if (!is_due || !may_use_nodes_ || download_->has_peers() || std::exchange(has_checked_sources_, true))
    co_return Result<>{};
  const Digest& digest = download_->metainfo().digest;
  const auto is_stalled = [this, before = download_->moved_at()] { return download_->moved_at() == before; };
  const auto byte = co_await net::while_alive(is_stalled, download_->peek({0, 1}, 0), {});
  if (byte || !is_stalled()) co_return Result<>{};
  co_return fail(Code::kUnavailable, "no peer serves {}, and no node does: {}", digest, byte.error().detail);
}

}  // namespace kraken::agent

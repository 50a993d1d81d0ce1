#include "src/p2p/wire.h"

#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <cstring>

#include "src/base/human.h"
#include "src/net/socket_memory.h"

namespace kraken::p2p {
namespace {

constexpr std::size_t kInboxBytes = 4096;
constexpr std::size_t kWakeBytesMax = 32 * 1024;
constexpr Duration kProgressEvery = std::chrono::milliseconds(20);
// A peer that reads more slowly than this is disconnected.
constexpr std::uint64_t kWriteBytesMin = 1 << 20;
constexpr Duration kWriteTimeout = std::chrono::seconds(60);
constexpr double kFastBytesPerSecond = 150e6;
constexpr double kFastBytesMin = 256 * 1024;  // less may be a burst that a slow link allows
constexpr double kRecentWeight = 15.0 / 16;

/// Firewalls forget an idle connection without telling either side.
void probe_while_idle(int fd) {
  const auto set = [fd](int level, int option, int value) { ::setsockopt(fd, level, option, &value, sizeof value); };
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, 60);
  set(IPPROTO_TCP, TCP_KEEPINTVL, 5);
}

}  // namespace

Wire::Wire(net::Socket socket) : stream_(std::move(socket)), fd_(stream_.socket().native_handle()) {
  boost::system::error_code ignored;  // the first read reports it
  remote_address_ = stream_.socket().remote_endpoint(ignored).address().to_string();
  local_address_ = stream_.socket().local_endpoint(ignored).address().to_string();
  probe_while_idle(fd_);
}

Result<> Wire::move_to(net::Loop& loop) {
  if (is_closed_) return fail(Code::kClosed, "the connection was closed");
  net::Loop* const other = loop.is_current() ? nullptr : &loop;
  if (other != other_loop_) KR_CHECK(stream_.move_to(loop.executor()));
  other_loop_ = other;
  return {};
}

void Wire::close() {
  if (std::exchange(is_closed_, true)) return;
  auto close_socket = [self = shared_from_this()] {
    boost::system::error_code ignored;
    self->stream_.socket().close(ignored);
  };
  if (other_loop_ == nullptr) return close_socket();
  other_loop_->post(std::move(close_socket));
}

/// Saves a wake-up for every packet.
void Wire::wake_at(std::size_t bytes) {
  if (std::exchange(wake_bytes_, bytes) == bytes) return;
  boost::system::error_code ignored;  // the read reports it
  stream_.socket().set_option(net::Socket::receive_low_watermark(static_cast<int>(bytes)), ignored);
}

net::Task<void> Wire::fill(std::size_t bytes) {
  inbox_.resize(std::max({inbox_.size(), bytes, kInboxBytes}));
  std::memmove(inbox_.data(), inbox_.data() + begin_, end_ - begin_);
  end_ -= std::exchange(begin_, 0);
  wake_at(1);
  while (end_ < bytes) {
    KR_CO_TRY(const auto count, co_await net::read_some(stream_, std::span(inbox_).subspan(end_)));
    end_ += count;
  }
  co_return Result<>{};
}

net::Task<Decoded<Message>> Wire::read_message() {
  if (is_closed_) co_return fail(Code::kClosed, "the connection was closed");
  if (end_ - begin_ < kFrameHeadBytes) KR_CO_CHECK(co_await run(fill(kFrameHeadBytes)));
  const auto length = decode_frame_head({inbox_.data() + begin_, kFrameHeadBytes});
  if (!length) co_return Decoded<Message>(std::unexpected(length.error()));
  begin_ += kFrameHeadBytes;
  if (end_ - begin_ < *length) KR_CO_CHECK(co_await run(fill(*length)));
  const std::string_view frame(inbox_.data() + begin_, *length);
  begin_ += *length;
  co_return decode(frame);
}

bool Wire::has_message() const {
  if (end_ - begin_ < kFrameHeadBytes) return false;
  const auto length = decode_frame_head({inbox_.data() + begin_, kFrameHeadBytes});
  return length && end_ - begin_ >= kFrameHeadBytes + *length;
}

net::Task<std::size_t> Wire::read_payload(std::span<char> into, std::function<void()> when_full) {
  return run(read_for_a_moment(into, std::move(when_full)));
}

/// Returns early so that the caller sees a slow peer's progress.
net::Task<std::size_t> Wire::read_for_a_moment(std::span<char> into, std::function<void()> when_full) {
  const MonotonicTime began = system_clock().monotonic();
  std::size_t filled = inbox_.copy(into.data(), std::min(into.size(), end_ - begin_), begin_);
  begin_ += filled;
  Duration taken{};
  for (int reads = 1; filled < into.size() && taken < kProgressEvery; ++reads) {
    const std::size_t missing = into.size() - filled;
    // TLS may have buffered most of a record, and returns nothing until it has all of it.
    const std::size_t expected = stream_.has_tls() ? missing - std::min(missing - 1, net::kTlsRecordBytes) : missing;
    // On a fast link the bytes are there already.
    wake_at(std::min(expected, reads > 2 ? kWakeBytesMax : wake_bytes_));
    KR_CO_TRY(const auto count, co_await net::read_some(stream_, into.subspan(filled)));
    filled += count;
    taken = system_clock().monotonic() - began;
  }
  recent_bytes_ = recent_bytes_ * kRecentWeight + static_cast<double>(filled);
  recent_seconds_ = recent_seconds_ * kRecentWeight + in_seconds(taken);
  if (filled == into.size()) when_full();
  co_return filled;
}

bool Wire::is_fast() const { return recent_bytes_ >= std::max(kFastBytesMin, recent_seconds_ * kFastBytesPerSecond); }

net::Task<void> Wire::write(std::string bytes) { return run(write_here(std::move(bytes))); }

net::Task<void> Wire::write_here(std::string bytes) {
  net::Watchdog watchdog(stream_.socket());
  watchdog.expect(kWriteBytesMin, kWriteTimeout);
  co_return co_await net::write_all(stream_, bytes, &watchdog);
}

net::Task<void> Wire::send_file(std::string head, net::FilePool& pool, int fd, std::uint64_t offset,
                                std::uint64_t bytes) {
  return run(send_file_here(std::move(head), pool, fd, offset, bytes));
}

net::Task<void> Wire::send_file_here(std::string head, net::FilePool& pool, int fd, std::uint64_t offset,
                                     std::uint64_t bytes) {
  net::Watchdog watchdog(stream_.socket());
  watchdog.expect(kWriteBytesMin, kWriteTimeout);
  if (!head.empty()) KR_CO_CHECK(co_await net::write_all(stream_, net::Pieces{.first = head, .more = true}, &watchdog));
  co_return co_await net::send_file(stream_, pool, fd, offset, bytes, &watchdog);
}

Duration Wire::round_trip() const {
  // The C library's tcp_info ends before the fields that Linux 4.6 added.
  struct {
    tcp_info old;
    std::uint64_t pacing_rate, max_pacing_rate, bytes_acked, bytes_received;
    std::uint32_t segs_out, segs_in, notsent_bytes, min_rtt;
  } info{};
  static_assert(sizeof(tcp_info) == 104, "use tcp_info::tcpi_min_rtt");
  socklen_t size = sizeof info;
  if (::getsockopt(fd_, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 || info.min_rtt == UINT32_MAX) return {};
  return std::chrono::microseconds(info.min_rtt);
}

bool Wire::is_unreachable() const {
  constexpr std::uint8_t kTimeoutsInARow = 3;
  tcp_info info{};
  socklen_t size = sizeof info;
  return ::getsockopt(fd_, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 && info.tcpi_retransmits >= kTimeoutsInARow;
}

Wire::SendQueue Wire::send_queue() const {
  const auto memory = net::send_memory(fd_);
  int unsent = 0;
  if (!memory || ::ioctl(fd_, SIOCOUTQNSD, &unsent) != 0) return {};
  return {.at_device = memory->at_device, .in_socket = static_cast<std::uint64_t>(unsent)};
}

}  // namespace kraken::p2p

#include "src/net/stream.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <memory>

#include "src/base/file.h"
#include "src/base/page_cache.h"

namespace kraken::net {
namespace {

constexpr std::size_t kRecordsBytes = 256 << 10;  // encrypted at a time; then others have their turn
constexpr std::uint64_t kWarmBytes = 4 << 20;     // asked of the page cache at once
constexpr std::uint64_t kColdBytes = 1 << 20;     // read from the disk in one job
constexpr Duration kStreamPoolPause = std::chrono::milliseconds(10);
constexpr int kStreamPoolRefusalsMax = 3000;  // 30 s
constexpr char kHandshake = 0x16;             // the type of the first record (RFC 8446 §5.1)

Error closed() { return Error{Code::kClosed, "TLS: the connection is closed"}; }

Error too_slow(const char* what) {
  return Error{Code::kDeadlineExceeded, fmt::format("{}: timed out waiting for the peer", what)};
}

/// Of this thread, from one wait to the next.
std::span<char> scratch() {
  thread_local const auto bytes = std::make_unique_for_overwrite<char[]>(kRecordsBytes);
  return {bytes.get(), kRecordsBytes};
}

/// Has some of [offset, end) in the page cache, so that reading it does not wait for the disk; up to where.
Task<std::uint64_t> warm(FilePool& pool, int fd, std::uint64_t offset, std::uint64_t end) {
  const std::uint64_t hoped = std::min(end, offset + kWarmBytes);
  if (file::in_page_cache(fd, offset, hoped - offset)) co_return hoped;
  const std::uint64_t until = std::min(end, offset + kColdBytes);
  const auto job = [fd, offset, until]() -> Result<> {
    for (std::uint64_t at = offset; at < until;) {
      KR_TRY(const std::size_t got, file::read_at(fd, scratch().first(std::min(until - at, kRecordsBytes)), at));
      if (got == 0) break;
      at += got;
    }
    return {};
  };
  for (int refusals = 0;; ++refusals) {
    const auto ran = co_await pool.run(job, Lane::kRead);
    if (ran) co_return until;
    // Giving up would cut off an answer that has begun.
    if (ran.error().code != Code::kOverloaded || refusals == kStreamPoolRefusalsMax)
      co_return std::unexpected(ran.error());
    KR_CO_CHECK(co_await sleep_for(kStreamPoolPause));
  }
}

}  // namespace

Result<> Stream::move_to(const Executor& loop) {
  boost::system::error_code ec;
  const auto protocol = socket_.local_endpoint(ec).protocol();
  if (ec) return std::unexpected(error_of(ec, "moving a connection to another event loop"));
  const int fd = socket_.release(ec);  // the descriptor stays, which is all that OpenSSL knows of it
  if (ec) return std::unexpected(error_of(ec, "moving a connection to another event loop"));
  socket_ = Socket(loop, protocol, fd);
  return {};
}

// With TLS what has come to the socket may be no bytes for us, but a ticket for the next handshake.
Stream::Pending Stream::pending() {
  if (has_tls()) {
    const auto step = usable() ? tls_->peek() : Result<Tls::Step>(std::unexpected(closed()));
    if (step && step->bytes > 0) return Pending::kBytes;
    return step && step->wants == Tls::Wants::kRead ? Pending::kNothing : Pending::kEnd;
  }
  char byte = 0;
  const auto n = ::recv(socket_.native_handle(), &byte, 1, MSG_PEEK | MSG_DONTWAIT);
  if (n > 0) return Pending::kBytes;
  return n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK) ? Pending::kNothing : Pending::kEnd;
}

// OpenSSL keeps the number of the descriptor, which may be another connection's once this one was closed under a task
// that waited.
bool Stream::usable() const { return socket_.is_open(); }

// Only this waits and can be cancelled, never a call of OpenSSL. Writing may have to read, and the other way round.
Task<void> Stream::wait(Tls::Wants wants, Watchdog* watchdog) {
  if (watchdog != nullptr) {
    if (watchdog->expired()) co_return std::unexpected(too_slow("TLS"));
    watchdog->wait_begins();
  }
  since_wait_ = 0;
  const auto direction = wants == Tls::Wants::kRead ? Socket::wait_read : Socket::wait_write;
  const auto [ec] = co_await socket_.async_wait(direction, kTuple);
  if (watchdog != nullptr) watchdog->wait_ends(0);
  if (ec && watchdog != nullptr && watchdog->expired()) co_return std::unexpected(too_slow("TLS"));
  if (ec) co_return std::unexpected(error_of(ec, "TLS"));
  co_return Result<>{};
}

Task<void> Stream::moved(std::size_t bytes, Watchdog* watchdog) {
  if (watchdog != nullptr) watchdog->wait_ends(bytes);
  since_wait_ += bytes;
  if (since_wait_ < kRecordsBytes) co_return Result<>{};
  since_wait_ = 0;
  co_return co_await yield();
}

Task<void> Stream::secure(const TlsClient& client, std::string host, Watchdog* watchdog) {
  KR_CO_TRY(tls_, Tls::make(client, socket_.native_handle(), host));
  co_return co_await shake_hands(watchdog);
}

Task<void> Stream::secure(const TlsServer& server, Watchdog* watchdog, TlsVersions versions) {
  KR_CO_TRY(tls_, Tls::make(server, socket_.native_handle(), versions));
  co_return co_await shake_hands(watchdog);
}

Task<bool> Stream::begins_with_tls(Watchdog* watchdog) {
  for (;;) {
    char byte = 0;
    const auto n = ::recv(socket_.native_handle(), &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    if (n > 0) co_return byte == kHandshake;
    if (n == 0) co_return fail(Code::kClosed, "connection closed by peer");
    if (errno == EINTR) continue;
    if (errno != EAGAIN && errno != EWOULDBLOCK)
      co_return std::unexpected(error_of({errno, boost::system::system_category()}, "read"));
    KR_CO_CHECK(co_await wait(Tls::Wants::kRead, watchdog));
  }
}

Task<void> Stream::shake_hands(Watchdog* watchdog) {
  for (;;) {
    if (!usable()) co_return std::unexpected(closed());
    KR_CO_TRY(const Tls::Step step, tls_->handshake());
    if (step.wants == Tls::Wants::kNothing) co_return Result<>{};
    if (step.wants == Tls::Wants::kEnd) co_return fail(Code::kClosed, "TLS handshake: connection closed by peer");
    KR_CO_CHECK(co_await wait(step.wants, watchdog));
  }
}

Task<std::size_t> Stream::read_tls(std::span<char> into, Watchdog* watchdog) {
  for (;;) {
    if (!usable()) co_return std::unexpected(closed());
    KR_CO_TRY(const Tls::Step step, tls_->read(into.data(), into.size()));
    if (step.wants == Tls::Wants::kEnd) co_return std::size_t{0};
    if (step.wants == Tls::Wants::kNothing) {
      KR_CO_CHECK(co_await moved(step.bytes, watchdog));
      co_return step.bytes;
    }
    KR_CO_CHECK(co_await wait(step.wants, watchdog));
  }
}

Task<void> Stream::write_tls(std::string_view bytes, bool more, Watchdog* watchdog) {
  while (!bytes.empty()) {
    if (!usable()) co_return std::unexpected(closed());
    KR_CO_TRY(const Tls::Step step, tls_->write(bytes.data(), std::min(bytes.size(), kRecordsBytes), more));
    if (step.wants == Tls::Wants::kEnd) co_return fail(Code::kClosed, "TLS write: connection closed by peer");
    if (step.wants == Tls::Wants::kNothing) {
      bytes.remove_prefix(step.bytes);
      KR_CO_CHECK(co_await moved(step.bytes, watchdog));
    } else {
      KR_CO_CHECK(co_await wait(step.wants, watchdog));
    }
  }
  co_return Result<>{};
}

Task<void> Stream::end(Watchdog* watchdog) {
  while (has_tls() && usable()) {
    KR_CO_TRY(const Tls::Step step, tls_->end());
    if (step.wants != Tls::Wants::kWrite) break;
    KR_CO_CHECK(co_await wait(step.wants, watchdog));
  }
  boost::system::error_code ec;
  socket_.shutdown(Socket::shutdown_send, ec);
  if (ec) co_return std::unexpected(error_of(ec, "shutdown"));
  co_return Result<>{};
}

Task<void> Stream::write_pieces(Pieces pieces, Watchdog* watchdog) {
  std::size_t left = pieces.first.size() + pieces.second.size() + pieces.third.size();
  for (const std::string_view piece : {pieces.first, pieces.second, pieces.third}) {
    left -= piece.size();
    if (!piece.empty()) KR_CO_CHECK(co_await write_tls(piece, may_hold_back(left > 0 || pieces.more), watchdog));
  }
  co_return Result<>{};
}

// A slow reader keeps a connection waiting for long, and there may be thousands of them: meanwhile it has no buffer,
// and what was not taken is read from the page cache again.
Task<void> Stream::send_file_tls(FilePool& pool, int fd, std::uint64_t offset, std::uint64_t length,
                                 Watchdog* watchdog) {
  const std::uint64_t end = offset + length;
  std::uint64_t warm_until = offset;
  while (offset < end) {
    if (offset >= warm_until) {
      KR_CO_TRY(warm_until, co_await warm(pool, fd, offset, end));
    }
    if (!usable()) co_return std::unexpected(closed());
    const std::span<char> into = scratch().first(std::min<std::uint64_t>(warm_until - offset, kRecordsBytes));
    KR_CO_TRY(const std::size_t got, file::read_at(fd, into, offset));
    if (got == 0) co_return fail(Code::kCorrupt, "the file is truncated by {} bytes", end - offset);
    std::size_t sent = 0;
    Tls::Step step;
    while (sent < got && step.wants == Tls::Wants::kNothing) {
      KR_CO_TRY(step, tls_->write(into.data() + sent, got - sent));
      sent += step.bytes;
    }
    offset += sent;
    if (step.wants == Tls::Wants::kEnd) co_return fail(Code::kClosed, "TLS write: connection closed by peer");
    if (sent > 0) KR_CO_CHECK(co_await moved(sent, watchdog));
    if (step.wants != Tls::Wants::kNothing) KR_CO_CHECK(co_await wait(step.wants, watchdog));
  }
  co_return Result<>{};
}

Task<std::size_t> read_or_end(Stream& stream, std::span<char> into, Watchdog* watchdog) {
  return stream.has_tls() ? stream.read_tls(into, watchdog) : read_or_end(stream.socket_, into, watchdog);
}

Task<std::size_t> read_some(Stream& stream, std::span<char> into, Watchdog* watchdog) {
  KR_CO_TRY(const std::size_t n, co_await read_or_end(stream, into, watchdog));
  if (n == 0) co_return fail(Code::kClosed, "read: connection closed by peer");
  co_return n;
}

Task<void> write_all(Stream& stream, std::string_view bytes, Watchdog* watchdog) {
  return write_all(stream, Pieces{.first = bytes}, watchdog);
}

Task<void> write_all(Stream& stream, Pieces pieces, Watchdog* watchdog) {
  return stream.has_tls() ? stream.write_pieces(pieces, watchdog) : write_all(stream.socket_, pieces, watchdog);
}

Task<void> send_file(Stream& stream, FilePool& pool, int fd, std::uint64_t offset, std::uint64_t length,
                     Watchdog* watchdog) {
  return stream.has_tls() ? stream.send_file_tls(pool, fd, offset, length, watchdog)
                          : send_file(stream.socket_, pool, fd, offset, length, watchdog);
}

}  // namespace kraken::net

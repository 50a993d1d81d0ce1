#include "src/net/tls_socket.h"

#include <openssl/bio.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <memory>
#include <utility>

#include "src/net/socket_memory.h"
#include "src/net/tls.h"

namespace kraken::net {
namespace {

constexpr std::size_t kRecordOverheadBytes = 32;
constexpr std::size_t kRecordsMax = 16;

char* inbound() {
  thread_local const auto buffer =
      std::make_unique_for_overwrite<char[]>(kRecordsMax * (kTlsRecordBytes + kRecordOverheadBytes));
  return buffer.get();
}

std::string& outbound() {
  thread_local std::string buffer;
  return buffer;
}

/// How many bytes the kernel would take without waiting.
std::size_t room_in(int fd) {
  const SendMemory memory = send_memory(fd).value_or(SendMemory());
  return memory.limit - std::min(memory.limit, memory.queued);
}

}  // namespace

struct TlsSocket::Method {
  static TlsSocket& of(BIO* bio) { return *static_cast<TlsSocket*>(BIO_get_data(bio)); }

  static int outcome(BIO* bio, long count, int direction) {
    BIO_clear_retry_flags(bio);
    if (count < 0 && (errno == EAGAIN || errno == EINTR)) BIO_set_flags(bio, direction | BIO_FLAGS_SHOULD_RETRY);
    return static_cast<int>(count);
  }
  static int read(BIO* bio, char* into, int bytes) {
    return outcome(bio, of(bio).read({into, static_cast<std::size_t>(bytes)}), BIO_FLAGS_READ);
  }
  static int write(BIO* bio, const char* from, int bytes) {
    return outcome(bio, of(bio).write({from, static_cast<std::size_t>(bytes)}), BIO_FLAGS_WRITE);
  }
  static long control(BIO* bio, int command, long, void* argument) {
    if (command == BIO_C_GET_FD) return argument == nullptr ? of(bio).fd_ : *static_cast<int*>(argument) = of(bio).fd_;
    return command == BIO_CTRL_FLUSH || (command == BIO_CTRL_EOF && of(bio).has_ended_) ? 1 : 0;
  }

  static BIO_METHOD* make() {
    BIO_METHOD* const method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK | BIO_TYPE_DESCRIPTOR, "kraken");
    if (method == nullptr) return nullptr;
    BIO_meth_set_read(method, read);
    BIO_meth_set_write(method, write);
    BIO_meth_set_ctrl(method, control);
    return method;
  }
};

BIO* TlsSocket::new_bio() {
  static const BIO_METHOD* const method = Method::make();
  BIO* const bio = method == nullptr ? nullptr : BIO_new(method);
  if (bio == nullptr) return nullptr;
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  return bio;
}

long TlsSocket::read(std::span<char> into) {
  if (unread_.empty()) {
    const std::size_t records = std::clamp<std::size_t>(expected_ / kTlsRecordBytes, 1, kRecordsMax);
    const long count = ::recv(fd_, inbound(), records * (kTlsRecordBytes + kRecordOverheadBytes), MSG_DONTWAIT);
    has_ended_ = count == 0;
    if (count <= 0) return count;
    unread_ = {inbound(), static_cast<std::size_t>(count)};
    is_borrowed_ = true;
  }
  const std::size_t count = unread_.copy(into.data(), into.size());
  unread_.remove_prefix(count);
  return static_cast<long>(count);
}

void TlsSocket::keep_unread() {
  expected_ = 0;
  if (!std::exchange(is_borrowed_, false) && !unread_.empty()) return;
  std::string(unread_).swap(kept_);
  unread_ = kept_;
}

long TlsSocket::write(std::string_view bytes) {
  if (!gathers_ && unsent_.empty()) return ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  (unsent_.empty() ? outbound() : unsent_) += bytes;
  return static_cast<long>(bytes.size());
}

std::size_t TlsSocket::gather(std::size_t bytes) {
  gathers_ = true;
  if (bytes <= kTlsRecordBytes) return bytes;
  return std::min(bytes, std::clamp<std::size_t>(room_in(fd_) / kTlsRecordBytes, 1, kRecordsMax) * kTlsRecordBytes);
}

int TlsSocket::flush(bool more) {
  gathers_ = false;
  std::string_view rest = unsent_.empty() ? outbound() : unsent_;
  int error = 0;
  while (!rest.empty() && (error == 0 || error == EINTR)) {
    const long count = ::send(fd_, rest.data(), rest.size(), MSG_NOSIGNAL | MSG_DONTWAIT | (more ? MSG_MORE : 0));
    error = count < 0 ? errno : 0;
    if (count > 0) rest.remove_prefix(static_cast<std::size_t>(count));
  }
  std::string(rest).swap(unsent_);
  outbound().clear();
  return error;
}

}  // namespace kraken::net

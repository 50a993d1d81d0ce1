#pragma once
// The socket below a TLS connection. OpenSSL makes a system call for every record of 16 KiB. This moves many records
// per call, through two buffers of the thread; the connection keeps only what is left over, about one record.
// Internal to tls.cc. Threads: the loop of the socket.

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

struct bio_st;

namespace kraken::net {

class TlsSocket {
 public:
  explicit TlsSocket(int fd) : fd_(fd) {}
  TlsSocket(const TlsSocket&) = delete;
  TlsSocket& operator=(const TlsSocket&) = delete;

  /// For both directions. This object outlives it. Null: out of memory.
  bio_st* new_bio();

  /// The next system call fetches enough records for so many bytes.
  void expect(std::size_t bytes) { expected_ = bytes; }
  bool has_unread() const { return !unread_.empty(); }
  /// Frees the thread's buffer for other connections. Call it after OpenSSL has returned.
  void keep_unread();

  /// Holds back what OpenSSL writes until `flush`. Returns how many of these bytes are worth encrypting now.
  std::size_t gather(std::size_t bytes);
  /// Returns an errno, or 0. After EAGAIN, call it again. `more`: the kernel may wait for further bytes.
  int flush(bool more);

 private:
  struct Method;
  /// As recv and send.
  long read(std::span<char> into);
  long write(std::string_view bytes);

  const int fd_;
  std::size_t expected_ = 0;
  std::string_view unread_;  // in the thread's buffer, or in `kept_`
  bool is_borrowed_ = false;
  std::string kept_;
  bool has_ended_ = false;
  bool gathers_ = false;
  std::string unsent_;
};

}  // namespace kraken::net

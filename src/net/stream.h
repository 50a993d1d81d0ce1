#pragma once
// Stream: a connection, plain or with TLS. What reads and writes it (io.h has the words) is the same for both.
//
// With TLS an end that the other side did not announce is kClosed, never 0: a body that ends with the connection would
// look whole. After a write that failed or was cancelled the connection is of no more use: half a record may be out.
// Threads: the socket's loop.

#include <memory>
#include <string>

#include "src/net/io.h"
#include "src/net/tls.h"

namespace kraken::net {

class Stream {
 public:
  /// Plain.
  Stream(Socket socket) : socket_(std::move(socket)) {}  // NOLINT: every socket is one

  Stream(Stream&&) = default;
  Stream& operator=(Stream&&) = default;

  /// Takes the connection to another loop. REQUIRES: nobody waits on it.
  Result<> move_to(const Executor& loop);
  Socket& socket() { return socket_; }
  bool has_tls() const { return tls_ != nullptr; }
  /// REQUIRES: has_tls()
  Tls& tls() { return *tls_; }
  enum class Pending { kNothing, kBytes, kEnd };
  /// What a read would find at once.
  Pending pending();
  /// Begins TLS as the one who dialled `host`. kDenied: the certificate is not good.
  Task<void> secure(const TlsClient& client, std::string host, Watchdog* watchdog);
  /// Waits for the first byte, which stays where it is: whether TLS begins with it.
  Task<bool> begins_with_tls(Watchdog* watchdog);
  /// Begins TLS as the one who was dialled.
  Task<void> secure(const TlsServer& server, Watchdog* watchdog, TlsVersions versions = TlsVersions::kFrom12);
  /// REQUIRES: has_tls()
  std::string shown() const { return tls_->shown(); }
  /// The other side showed a certificate that is good.
  bool is_certified() const { return has_tls() && tls_->is_certified(); }
  /// As in Tls. A plain connection has no peer certificate.
  std::shared_ptr<const PeerCertificate> peer() const { return has_tls() ? tls_->peer() : nullptr; }
  void require_peer(bool required) {
    if (has_tls()) tls_->require_peer(required);
  }
  /// Nothing more will be written, and the other side is told so.
  Task<void> end(Watchdog* watchdog);

 private:
  friend Task<std::size_t> read_or_end(Stream&, std::span<char>, Watchdog*);
  friend Task<void> write_all(Stream&, Pieces, Watchdog*);
  friend Task<void> send_file(Stream&, FilePool&, int, std::uint64_t, std::uint64_t, Watchdog*);
  Task<std::size_t> read_tls(std::span<char> into, Watchdog* watchdog);
  Task<void> write_tls(std::string_view bytes, bool more, Watchdog* watchdog);
  Task<void> write_pieces(Pieces pieces, Watchdog* watchdog);
  Task<void> send_file_tls(FilePool& pool, int fd, std::uint64_t offset, std::uint64_t length, Watchdog* watchdog);
  bool usable() const;
  Task<void> shake_hands(Watchdog* watchdog);
  Task<void> wait(Tls::Wants wants, Watchdog* watchdog);
  /// Lets others run after so many bytes without a wait.
  Task<void> moved(std::size_t bytes, Watchdog* watchdog);

  Socket socket_;
  std::unique_ptr<Tls> tls_;
  std::size_t since_wait_ = 0;
};

Task<std::size_t> read_or_end(Stream& stream, std::span<char> into, Watchdog* watchdog = nullptr);
Task<std::size_t> read_some(Stream& stream, std::span<char> into, Watchdog* watchdog = nullptr);
Task<void> write_all(Stream& stream, std::string_view bytes, Watchdog* watchdog = nullptr);
Task<void> write_all(Stream& stream, Pieces pieces, Watchdog* watchdog = nullptr);
Task<void> send_file(Stream& stream, FilePool& pool, int fd, std::uint64_t offset, std::uint64_t length,
                     Watchdog* watchdog = nullptr);

}  // namespace kraken::net

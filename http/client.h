#pragma once
// Client: HTTP/1.1 with kept connections. One per process or role; a coroutine uses the pool of the loop it runs on, so
// nothing is locked while bytes flow.
//
// Errors: kUnavailable, nothing could be reached (nothing was sent). kDeadlineExceeded, no head or no progress in time;
// kClosed, the server closed before the end: for both the request may have been carried out. kProtocol, not HTTP.
// kDenied, the server's certificate is not good: nothing was sent.
// Any status is a success here. Redirects are not followed.

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <variant>

#include "http/body_reader.h"
#include "http/headers.h"
#include "src/net/task.h"
#include "src/net/tls.h"

namespace kraken::net {
class Certificates;
class FilePool;
class Pace;
}  // namespace kraken::net

namespace kraken::http {

class Proxies;

/// A body that is made while it is sent: fills the span, 0 is the end. Without a length it goes out chunked. An error
/// ends the request and the connection.
struct BodySource {
  BodyReader read;
  std::optional<std::uint64_t> length;
};

/// [offset, offset + length) of an open file, by sendfile. `fd` stays the caller's, open until send() returns.
struct FileBody {
  int fd = -1;
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
};

/// A file that is still being written, chunked and by sendfile. `length` waits until it has more than `sent` bytes, or all.
struct GrowingFile {
  int fd = -1;
  std::function<net::Task<std::uint64_t>(std::uint64_t sent)> length;
  /// Unless empty: what the body has before each `part_bytes` of the file, by where they begin.
  std::function<std::string(std::uint64_t offset)> preface = {};
  std::uint64_t part_bytes = UINT64_MAX;
};

struct ClientRequest {
  Method method = Method::kGet;
  std::string host;  // address or name
  std::vector<boost::asio::ip::address> addresses = {};  // to dial; none: those of `host`
  std::uint16_t port = 0;
  std::shared_ptr<const net::TlsClient> tls = nullptr;  // null: plain, or as ClientLimits::certificates has it
  std::string target;  // path and query, escaped
  Headers headers;     // Host, Content-Length and Transfer-Encoding are set by the client
  std::variant<std::string, BodySource, FileBody, GrowingFile> body;
  // The body waits a second for the server to ask for it: an answer that comes instead costs no body.
  bool expects_continue = false;
  Duration dial_timeout = std::chrono::seconds(2);
  Duration timeout = std::chrono::seconds(60);       // from the end of the request's body to the answer's head
  Duration idle_timeout = std::chrono::seconds(30);  // without a byte, of either body
  net::Servers servers = net::Servers::kNamed;       // with ClientLimits::certificates
  bool bypasses_proxy = false;                       // for metadata services
  bool discards_idle = false;                        // the host's idle connections may be broken
  Duration handshake_timeout = std::chrono::seconds(15);  // within the cluster; the handshake itself goes on
  bool is_to_member = false;  // `tls` is for a server of the cluster, and is used as ClientLimits::certificates would be
  bool may_be_plain = false;  // such a request, if the server refuses TLS
};

/// Movable; on the loop that sent. Dropping it before the body's end closes the connection; after it, the connection
/// goes back to the pool.
class ClientResponse {
 public:
  ClientResponse();
  ClientResponse(ClientResponse&&) noexcept;
  ClientResponse& operator=(ClientResponse&&) noexcept;
  ~ClientResponse();

  int status = 0;
  Headers headers;
  std::optional<std::uint64_t> content_length;  // as announced, for HEAD too

  /// Some of the body; 0 is its proper end. An early end is kClosed, never 0.
  net::Task<std::size_t> read(std::span<char> into);
  /// kTooLarge beyond.
  net::Task<std::string> read_all(std::size_t bytes_max);
  /// The next line that is not empty, without its newline; "" at the end. kTooLarge beyond. Not to be mixed with the other reads.
  net::Task<std::string> read_line(std::size_t bytes_max);

 private:
  friend class Client;
  friend struct ClientImpl;
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

struct ClientLimits {
  std::size_t connections_per_host_max = 256;  // of one loop, in use and idle; beyond: kOverloaded
  std::size_t idle_per_host_max = 64;
  std::size_t idle_max = 256;  // of one loop
  Duration idle_keep = std::chrono::seconds(50);
  std::shared_ptr<net::Pace> pace = nullptr;  // of files that are sent; null: as fast as it goes
  /// Of one who speaks to the cluster alone: TLS with these, and plain where that is refused and allowed.
  std::shared_ptr<const net::Certificates> certificates = nullptr;
  std::shared_ptr<const Proxies> proxies = nullptr;  // null: always dials directly
  /// For names that may move to another address: no connection is reused beyond this age, or after its host's 5xx.
  std::optional<Duration> age_max = std::nullopt;
};

/// For a client of services outside the cluster: it uses the proxies in the environment, and follows changes in DNS.
ClientLimits outbound(std::shared_ptr<net::Pace> pace = nullptr);

class Client {
 public:
  /// `pool` reads files that are not in the page cache, for FileBody.
  explicit Client(net::FilePool& pool, ClientLimits limits = {});
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;
  /// REQUIRES: no send() runs, no response is alive; the loops it was used on still exist (stopped or not).
  ~Client();

  /// Sends and waits for the answer's head. A kept connection that turns out closed is replaced by a fresh one, once,
  /// if nothing of the answer had come, the method is idempotent (not POST, PATCH) and the body can be sent again (not
  /// a BodySource). Where the fresh one fails too, the first error stands: the first try may have been carried out.
  net::Task<ClientResponse> send(ClientRequest request);
  /// Sends one request, without TLS, over a connection that the caller has made, such as to a Unix socket. The
  /// connection closes with the response. REQUIRES: the body is no file.
  static net::Task<ClientResponse> send_over(net::Socket socket, ClientRequest request);
  /// Whether a proxy would resolve and dial the request's host.
  bool is_proxied(const ClientRequest& request) const;
  /// Whether it shows a certificate of the cluster.
  bool has_identity() const;

 private:
  std::shared_ptr<struct ClientImpl> impl_;
};

}  // namespace kraken::http

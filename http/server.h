#pragma once
// Server: HTTP/1.1 (and 1.0) on the loops, one coroutine per connection, for every role.
//
// One acceptor a port hands each connection to the loop that has the fewest, where it stays. Requests of a connection are
// answered one after the other, pipelined ones too. Bodies stream both ways. Framing that two parsers could read
// differently (both lengths, differing lengths, a transfer coding we do not know) is 400 and the connection closes.
// Metrics: kr_http_requests_total{server,method,code}, kr_http_request_seconds{server}, kr_http_connections{server}.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "http/admission.h"
#include "http/body_budget.h"
#include "http/exchange.h"
#include "http/headers.h"
#include "http/router.h"
#include "src/base/clock.h"
#include "src/base/error.h"

namespace kraken::config {
struct Http;
}

namespace kraken::net {
class FilePool;
class ListenAddresses;
class Loops;
}  // namespace kraken::net

namespace kraken::http {

class Seats;

/// How the error of a handler, a rule or the router becomes an answer, usually by the route's API.
/// See http/errors.h for `plain_error`.
using ErrorWriter = std::function<Answer(const Operation&, const Error&)>;

/// What all ports of a process share, so that its connections leave descriptors for its files.
struct ConnectionBudget {
  const std::size_t max = SIZE_MAX;
  const std::size_t per_port = 0;  // that each port may have in any case
  std::atomic<std::size_t> used{0};
};

struct Limits {
  std::size_t header_bytes = 16 * 1024;           // of a request's head; beyond: 431
  Duration header_timeout = std::chrono::seconds(10);  // from its first byte to its end; beyond: 408
  Duration idle_timeout = std::chrono::seconds(60);    // between requests
  Duration queue_timeout = std::chrono::seconds(20);   // of new work (seats.h, work_queue.h); beyond: 429
  // A body may flow as slowly as this, either way, and besides keep us waiting for `rate_window`: a client that unpacks pauses.
  std::uint64_t body_bytes_per_second_min = 1024;
  Duration rate_window = std::chrono::seconds(90);
  // So much of an answer may lie unread in the buffers of both kernels before we learn that the client reads: they tell of room in steps.
  std::uint64_t unread_bytes = 2u << 20;
  std::size_t drain_bytes = 256 * 1024;  // of a body that nobody read, to keep the connection; beyond: it closes
  std::size_t connections_max = 4096;    // of all loops; beyond: a new one replaces an idle one, or else gets 503
  std::size_t refusals_max = 256;        // that get their 503 at a time; further ones wait in the kernel's queue
  std::shared_ptr<BodyBudget> bodies = std::make_shared<BodyBudget>(64u << 20);  // shared by copies; beyond: 429
  std::shared_ptr<ConnectionBudget> descriptors = std::make_shared<ConnectionBudget>();  // shared by copies
  config::HostList trusted_proxies = {};
  Seats* seats = nullptr;  // outlive the server; null: no request needs one
};

/// REQUIRES: the configuration was checked.
Limits limits_of(const config::Http& config, Seats* seats = nullptr);

class ClientOutcomes;

class Server {
 public:
  /// `name` is the metrics' label: "proxy", "origin". `error_writer` null: plain_error. Loops and pool outlive it.
  /// With certificates each port takes TLS and plain HTTP: a connection's first byte decides.
  Server(net::Loops& loops, net::FilePool& pool, Router router, Limits limits, ErrorWriter error_writer,
         std::string name, Security security = {});
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;
  ~Server();  // stop(0)

  /// For a server that clients pull from or push to. Before listen(); `outcomes` outlives the server.
  void count_into(ClientOutcomes& outcomes);

  /// Several times for several ports. See net/listen.h for errors; callers check_bind() first.
  Result<void> listen(std::string_view host, std::uint16_t port);
  /// On addresses that may change; they outlive it.
  Result<void> listen(net::ListenAddresses& addresses, std::uint16_t port);
  /// Of the listener so many-th; for tests that listened on 0.
  std::uint16_t port(std::size_t listener = 0) const;

  /// No more connections; idle ones close; requests that run, and those of connections that had arrived (within a second),
  /// get `drain` to end, with `Connection: close`; then they are cancelled. Returns when all have ended. Not on a loop. Repeating it is harmless.
  void stop(Duration drain);

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace kraken::http

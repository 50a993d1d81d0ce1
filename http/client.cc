#include "http/client.h"

#include <boost/asio/query.hpp>

#include <mutex>
#include <unordered_map>
#include <utility>
#include <vector>

#include "config/host.h"
#include "http/client_pool.h"
#include "http/host_line.h"
#include "http/proxy.h"
#include "http/wire.h"
#include "src/base/assert.h"
#include "src/base/log.h"
#include "src/base/metrics.h"
#include "src/net/certificates.h"
#include "src/net/dial.h"
#include "src/net/pace.h"
#include "src/net/timer.h"

namespace kraken::http {

namespace beast_http = boost::beast::http;
using Lease = LoopPool::Lease;

namespace {

constexpr std::size_t kHeadBytesMax = 64 * 1024;
constexpr std::size_t kResponseHeadReadBytes = 2048;
constexpr std::size_t kRequestBodyInHeadBytes = 16 * 1024;
constexpr std::size_t kSourceBytes = 256 * 1024;
constexpr std::uint64_t kFileStepBytes = 8 << 20;  // between two looks for an early answer
constexpr Duration kEarlyAnswerTimeout = std::chrono::seconds(2);
constexpr Duration kContinueTimeout = std::chrono::seconds(1);
constexpr Duration kHandshakeTimeout = std::chrono::seconds(5);
constexpr Duration kClusterHandshakeTimeout = std::chrono::seconds(30);  // a busy node queues handshakes
// The kernel of even a frozen server acknowledges a short request at once. A NAT that forgot the connection does not.
constexpr Duration kUnacknowledgedMax = std::chrono::seconds(2);

}  // namespace

namespace {

/// To a member of the cluster.
net::Task<ConnectionPtr> connect_within(net::HostPort to, Duration dial_timeout, std::shared_ptr<const net::TlsClient> tls, bool may_be_plain) {
  KR_CO_TRY(auto socket, co_await net::dial(to.host, to.port, dial_timeout));
  auto connection = std::make_unique<ClientConnection>(std::move(socket));
  if (tls == nullptr) co_return std::move(connection);
  connection->limit_unacknowledged(kHandshakeTimeout);
  connection->wire.watchdog.arm(kClusterHandshakeTimeout);
  const auto secured = co_await connection->wire.stream.secure(*tls, to.host, &connection->wire.watchdog);
  if (secured) co_return std::move(connection);
  // One of a release before TLS ends a handshake at once, or answers it in words.
  const bool is_refused = secured.error().code == Code::kClosed || secured.error().code == Code::kProtocol;
  if (!is_refused || !may_be_plain) co_return std::unexpected(secured.error());
  co_return co_await connect_within(std::move(to), dial_timeout, nullptr, false);
}

bool has_input(ClientConnection& connection) {
  return connection.wire.stream.pending() == net::Stream::Pending::kBytes;
}

/// Whether the answer has begun. "100 Continue" is not it: some servers say so unasked, and wait for the rest.
net::Task<bool> has_answer(ClientConnection& connection) {
  constexpr std::string_view kInterim = "HTTP/1.1 1";
  auto& wire = connection.wire;
  if (has_input(connection)) {
    auto room = wire.in.prepare(kResponseHeadReadBytes);
    KR_CO_TRY(const auto n, co_await net::read_some(wire.stream, room, &wire.watchdog));
    wire.in.commit(n);
  }
  while (wire.in.view().starts_with(kInterim)) {
    const auto end = wire.in.view().find("\r\n\r\n");
    if (end == std::string_view::npos) co_return false;  // the rest of it is on its way
    wire.in.consume(end + 4);
  }
  co_return !wire.in.empty();
}

/// Between a head that expects it and the body: whether there is an answer already. Who says nothing in time gets the body.
net::Task<bool> is_answered_before_body(ClientConnection& connection) {
  constexpr std::string_view kInterim = "HTTP/1.1 1";
  constexpr std::string_view kContinue = "HTTP/1.1 100";
  auto& wire = connection.wire;
  wire.watchdog.arm(kContinueTimeout);
  for (;;) {
    const auto text = wire.in.view();
    if (text.size() >= kInterim.size() && !text.starts_with(kInterim)) co_return true;
    if (const auto end = text.find("\r\n\r\n"); end != std::string_view::npos) {
      const bool is_wanted = text.starts_with(kContinue);
      wire.in.consume(end + 4);
      if (is_wanted) co_return false;
      continue;
    }
    if (text.size() >= kHeadBytesMax) co_return fail(Code::kProtocol, "the response headers are too large");
    auto room = wire.in.prepare(kResponseHeadReadBytes);
    const auto n = co_await net::read_some(wire.stream, room, &wire.watchdog);
    if (!n && n.error().code == Code::kDeadlineExceeded) co_return false;
    if (!n) co_return std::unexpected(n.error());
    wire.in.commit(*n);
  }
}

bool is_idempotent(Method method) {
  return method == Method::kGet || method == Method::kHead || method == Method::kPut || method == Method::kDelete;
}

std::optional<std::uint64_t> length_of(const ClientRequest& request) {
  if (const auto* text = std::get_if<std::string>(&request.body)) return text->size();
  if (const auto* file = std::get_if<FileBody>(&request.body)) return file->length;
  if (std::holds_alternative<GrowingFile>(request.body)) return std::nullopt;
  return std::get<BodySource>(request.body).length;
}

void write_request_head(std::string& out, const ClientRequest& request, const std::optional<Proxy>& proxy) {
  out.clear();
  out += name_of(request.method);
  out += ' ';
  if (proxy) out += "http://" + host_line(request.host, request.port, false);
  out += request.target;
  out += " HTTP/1.1\r\nHost: ";
  out += host_line(request.host, request.port, request.tls != nullptr);
  out += "\r\n";
  for (const auto& line : request.headers.all()) {
    if (equal_ignoring_case(line.name, "Host") || equal_ignoring_case(line.name, "Content-Length") ||
        equal_ignoring_case(line.name, "Transfer-Encoding"))
      continue;
    append_header(out, line.name, line.value);
  }
  if (proxy && !proxy->authorization.empty()) append_header(out, "Proxy-Authorization", proxy->authorization);
  if (!request.headers.has("User-Agent")) append_header(out, "User-Agent", "kraken");
  const auto length = length_of(request);
  if (!length) {
    out += "Transfer-Encoding: chunked\r\n";
  } else if (*length > 0 || (request.method != Method::kGet && request.method != Method::kHead &&
                             request.method != Method::kDelete)) {
    out += "Content-Length: ";
    append_number(out, *length);
    out += "\r\n";
  }
  if (request.expects_continue) out += "Expect: 100-continue\r\n";
  out += "\r\n";
}

}  // namespace

struct ClientResponse::Impl {
  std::shared_ptr<ClientImpl> client;
  Lease lease;
  Headers headers;
  std::optional<MessageParser<false>> parser;
  Body body;
  Duration idle_timeout{};
  bool reusable = false;
  std::string lines;  // read, and not yet returned by read_line

  void body_ended();
};

struct ClientImpl {
  ClientImpl(net::FilePool* pool, ClientLimits l) : files(pool), limits(l) {}

  LoopPool& pool_of(const net::Executor& executor) {
    const auto* context = &boost::asio::query(executor, boost::asio::execution::context);
    std::scoped_lock lock(mutex);
    auto& pool = pools[context];
    if (!pool) pool = std::make_shared<LoopPool>(executor, limits, generations);
    return *pool;
  }

  Result<std::optional<Proxy>> route(const ClientRequest& request) const {
    if (limits.proxies == nullptr || request.bypasses_proxy) return std::nullopt;
    return limits.proxies->route(request.tls != nullptr, request.host, request.port);
  }

  bool has_identity() const { return limits.certificates && !limits.certificates->identity().empty(); }
  net::Task<void> open_tunnel(const ClientRequest& request, const Proxy& proxy, Lease& lease);
  net::Task<Lease> checkout(const ClientRequest& request);
  net::Task<void> connect(const ClientRequest& request, std::shared_ptr<const net::TlsClient> tls, Lease& lease);
  Error note_failure(Lease& lease, Error error, Duration waited) const;
  net::Task<ClientResponse> exchange(const ClientRequest& request, Lease lease, bool& anything_received);
  net::Task<void> send_request(const ClientRequest& request, ClientConnection& connection, bool& early);
  net::Task<void> send_source(const BodySource& source, ClientConnection& connection, bool& early);
  net::Task<void> send_growing(const GrowingFile& file, ClientConnection& connection, bool& early);
  net::Task<void> receive_head(ClientResponse::Impl& response, Duration timeout, bool head_only,
                               bool& anything_received);

  net::FilePool* const files;  // null if no body is a file
  const ClientLimits limits;
  std::mutex mutex;  // of the map; a pool itself belongs to its loop
  std::unordered_map<const boost::asio::execution_context*, std::shared_ptr<LoopPool>> pools;
  const std::shared_ptr<LoopPool::Generations> generations = std::make_shared<LoopPool::Generations>();
  metrics::Counter& retries =
      metrics::counter("kr_http_client_retries_total", "Outgoing HTTP requests retried because a keep-alive connection had been closed");
  metrics::Counter& dials = metrics::counter("kr_http_client_dials_total", "Outgoing HTTP connections opened");
  metrics::Counter& failures =
      metrics::counter("kr_http_client_failures_total", "Outgoing HTTP requests that got no response");
};

/// For a request that got no response.
Error ClientImpl::note_failure(Lease& lease, Error error, Duration waited) const {
  if (error.code == Code::kUnavailable && lease.connection->unacknowledged_max > Duration::zero())
    error.code = Code::kClosed;  // TCP gave up, but the request may have arrived
  // A proxy acknowledges even what it cannot deliver. A silent node is more likely busy, and new handshakes would add to that.
  const bool was_silent = waited >= (limits.certificates ? 5 : 1) * kUnacknowledgedMax;
  if (lease.connection->reused && (error.code == Code::kClosed || was_silent || net::is_retransmitting(lease.connection->wire.socket))) lease.discard_idle();
  return error;
}

/// Of a handshake: to the caller as if nobody had been reached, but for a certificate that is not good.
Error nothing_sent(Error error) {
  if (error.code != Code::kDenied && error.code != Code::kCancelled && error.code != Code::kOverloaded) error.code = Code::kUnavailable;
  return error;
}

/// A kept connection or a new one. The host's place is taken before the dial, so that the bound holds meanwhile.
net::Task<Lease> ClientImpl::checkout(const ClientRequest& request) {
  auto executor = co_await boost::asio::this_coro::executor;
  auto& pool = pool_of(executor);
  // Whoever trusts others gets no connection that these checked.
  const auto own = request.tls == nullptr && limits.certificates ? limits.certificates->client(request.servers) : nullptr;
  const auto within = request.is_to_member ? request.tls : own;
  const auto tls = request.tls != nullptr ? request.tls : within;
  const std::string key = fmt::format("{}:{} {} {}", request.host, request.port, fmt::ptr(tls.get()), request.bypasses_proxy);
  KR_CO_TRY(Lease lease, pool.lease(key, request.discards_idle));
  if (lease.connection) co_return lease;
  const auto handshake = [&] {
    dials.add();
    return connect_within({request.host, request.port}, request.dial_timeout, within, own ? limits.certificates->dials_plain() : request.may_be_plain);
  };
  const bool is_shared = within != nullptr && request.addresses.empty() && limits.proxies == nullptr;
  auto connecting = is_shared ? pool.await_connection(key, lease, handshake, std::min(request.timeout, request.handshake_timeout)) : connect(request, tls, lease);
  auto connected = co_await std::move(connecting);
  if (!connected) co_return std::unexpected(nothing_sent(std::move(connected).error()));
  co_return lease;
}

net::Task<void> ClientImpl::open_tunnel(const ClientRequest& request, const Proxy& proxy, Lease& lease) {
  auto& wire = lease.connection->wire;
  wire.out = fmt::format("CONNECT {0} HTTP/1.1\r\nHost: {0}\r\nUser-Agent: kraken\r\n", config::host_with_port(request.host, request.port));
  if (!proxy.authorization.empty()) append_header(wire.out, "Proxy-Authorization", proxy.authorization);
  wire.out += "\r\n";
  wire.watchdog.arm(request.timeout);
  KR_CO_CHECK(co_await net::write_all(wire.stream, wire.out, &wire.watchdog));

  ClientResponse::Impl response;
  response.lease = std::move(lease);
  bool anything_received = false;
  const auto received = co_await receive_head(response, request.timeout, true, anything_received);
  lease = std::move(response.lease);
  KR_CO_CHECK(received);
  const int status = response.parser->status();
  if (status / 100 != 2)
    co_return fail(status / 100 == 4 ? Code::kDenied : Code::kUnavailable, "CONNECT returned HTTP {}; check HTTPS_PROXY and NO_PROXY", status);
  // They would be read as if they had come through TLS.
  if (!wire.in.empty()) co_return fail(Code::kProtocol, "unexpected bytes after the response to CONNECT");
  co_return Result<>{};
}

/// A new connection, past its handshake.
net::Task<void> ClientImpl::connect(const ClientRequest& request, std::shared_ptr<const net::TlsClient> tls, Lease& lease) {
  dials.add();
  KR_CO_TRY(const auto proxy, route(request));
  auto dialling = proxy                       ? net::dial(proxy->host, proxy->port, request.dial_timeout)
                  : request.addresses.empty() ? net::dial(request.host, request.port, request.dial_timeout)
                                              : net::dial(request.host, request.addresses, request.port, request.dial_timeout);
  auto socket = co_await std::move(dialling);
  if (!socket) co_return std::unexpected(proxy ? socket.error().within("proxy") : socket.error());
  lease.connection = std::make_unique<ClientConnection>(*std::move(socket));
  if (tls == nullptr) {
    lease.connection->proxy = proxy;
    co_return Result<>{};
  }
  if (proxy) {
    const auto opened = co_await open_tunnel(request, *proxy, lease);
    if (!opened) co_return std::unexpected(opened.error().within("proxy " + proxy->host));
  }
  auto& wire = lease.connection->wire;
  wire.watchdog.arm(std::min(kHandshakeTimeout, request.timeout));
  co_return co_await wire.stream.secure(*tls, request.host, &wire.watchdog);
}

net::Task<void> ClientImpl::send_source(const BodySource& source, ClientConnection& connection, bool& early) {
  auto& wire = connection.wire;
  std::vector<char> buffer(kSourceBytes);
  std::string chunk_head;
  std::uint64_t sent = 0;
  for (;;) {
    KR_CO_TRY(const auto n, co_await source.read(buffer));
    if (n == 0) break;
    sent += n;
    if (source.length && sent > *source.length)
      co_return fail(Code::kInternal, "the body is longer than its declared length of {} bytes", *source.length);
    net::Pieces pieces{.first = std::string_view(buffer.data(), n)};
    if (!source.length) {
      chunk_head.clear();
      append_chunk_head(chunk_head, n);
      pieces = net::Pieces{.first = chunk_head, .second = pieces.first, .third = "\r\n"};
    }
    KR_CO_CHECK(co_await net::write_all(wire.stream, pieces, &wire.watchdog));
    KR_CO_TRY(early, co_await has_answer(connection));
    if (early) co_return Result<>{};
  }
  if (!source.length) co_return co_await net::write_all(wire.stream, "0\r\n\r\n", &wire.watchdog);
  if (sent < *source.length)
    co_return fail(Code::kInternal, "the body is {} bytes shorter than its declared length", *source.length - sent);
  co_return Result<>{};
}

net::Task<void> ClientImpl::send_growing(const GrowingFile& file, ClientConnection& connection, bool& early) {
  auto& wire = connection.wire;
  for (std::uint64_t sent = 0; !early;) {
    KR_CO_TRY(const std::uint64_t length, co_await file.length(sent));
    const auto step = std::min({length - sent, kFileStepBytes, file.part_bytes - sent % file.part_bytes});
    const std::string preface = file.preface && step > 0 && sent % file.part_bytes == 0 ? file.preface(sent) : "";
    wire.out = sent > 0 ? "\r\n" : "";
    append_chunk_head(wire.out, preface.size() + step);
    wire.out += preface;
    if (step == 0) co_return co_await net::write_all(wire.stream, wire.out += "\r\n", &wire.watchdog);
    const net::Pieces head{.first = wire.out, .more = true};
    KR_CO_CHECK(co_await net::write_all(wire.stream, head, &wire.watchdog));
    KR_CO_CHECK(co_await net::send_file(wire.stream, *files, file.fd, sent, step, &wire.watchdog));
    sent += step;
    KR_CO_TRY(early, co_await has_answer(connection));
  }
  co_return Result<>{};
}

/// `early`: an answer came before all was sent; what is left is not sent, and the connection is of no more use.
net::Task<void> ClientImpl::send_request(const ClientRequest& request, ClientConnection& connection, bool& early) {
  auto& wire = connection.wire;
  write_request_head(wire.out, request, connection.proxy);
  wire.watchdog.expect(1, request.idle_timeout);
  if (request.expects_continue) {
    KR_CO_CHECK(co_await net::write_all(wire.stream, wire.out, &wire.watchdog));
    wire.out.clear();
    KR_CO_TRY(early, co_await is_answered_before_body(connection));
    if (early) co_return Result<>{};
    wire.watchdog.expect(1, request.idle_timeout);
  }
  if (const auto* text = std::get_if<std::string>(&request.body)) {
    net::Pieces pieces;
    if (text->size() <= kRequestBodyInHeadBytes)
      wire.out += *text;
    else
      pieces.second = *text;
    pieces.first = wire.out;
    co_return co_await net::write_all(wire.stream, pieces, &wire.watchdog);
  }
  if (const auto* source = std::get_if<BodySource>(&request.body)) {
    KR_CO_CHECK(co_await net::write_all(wire.stream, wire.out, &wire.watchdog));
    co_return co_await send_source(*source, connection, early);
  }
  if (const auto* growing = std::get_if<GrowingFile>(&request.body)) {
    KR_CO_CHECK(co_await net::write_all(wire.stream, wire.out, &wire.watchdog));
    co_return co_await send_growing(*growing, connection, early);
  }
  const auto& file = std::get<FileBody>(request.body);
  const net::Pieces head{.first = wire.out, .more = file.length > 0};
  KR_CO_CHECK(co_await net::write_all(wire.stream, head, &wire.watchdog));
  for (std::uint64_t sent = 0; sent < file.length && !early;) {
    const auto step = std::min(file.length - sent, limits.pace ? net::Pace::kStepBytes : kFileStepBytes);
    if (limits.pace) KR_CO_CHECK(co_await limits.pace->take(step));
    KR_CO_CHECK(co_await net::send_file(wire.stream, *files, file.fd, file.offset + sent, step, &wire.watchdog));
    sent += step;
    if (sent < file.length) {
      KR_CO_TRY(early, co_await has_answer(connection));
    }
  }
  co_return Result<>{};
}

net::Task<void> ClientImpl::receive_head(ClientResponse::Impl& response, Duration timeout, bool head_only,
                                         bool& anything_received) {
  auto& wire = response.lease.connection->wire;
  wire.watchdog.arm(timeout);
  std::size_t header_bytes = 0;
  const auto begin = [&] {
    response.headers.clear();
    response.parser.emplace(response.headers, kHeadBytesMax);
    response.parser->skip(head_only);
    header_bytes = 0;
  };
  begin();
  for (;;) {
    while (!wire.in.empty()) {
      auto& parser = *response.parser;
      boost::beast::error_code ec;
      const auto used = parser.put({wire.in.view().data(), wire.in.size()}, ec);
      wire.in.consume(used);
      header_bytes += used;
      if (ec && ec != beast_http::error::need_more)
        co_return fail(Code::kProtocol, "malformed HTTP response: {}", ec.message());
      if (parser.is_header_done() && parser.status() / 100 != 1) co_return Result<>{};
      if (parser.is_header_done()) {
        begin();  // 100 and 103 come before the answer
        continue;
      }
      if (header_bytes + wire.in.size() >= kHeadBytesMax) co_return fail(Code::kProtocol, "the response headers are too large");
      break;
    }
    auto room = wire.in.prepare(kResponseHeadReadBytes);
    KR_CO_TRY(const auto n, co_await net::read_some(wire.stream, room, &wire.watchdog));
    wire.in.commit(n);
    anything_received = true;
  }
}

net::Task<ClientResponse> ClientImpl::exchange(const ClientRequest& request, Lease lease, bool& anything_received) {
  bool early = false;
  auto timeout = request.timeout;
  const MonotonicTime began = net::steady_now();
  const bool is_short = std::holds_alternative<std::string>(request.body) && length_of(request) <= kRequestBodyInHeadBytes;
  lease.connection->limit_unacknowledged(lease.connection->reused && is_short ? kUnacknowledgedMax : Duration::zero());
  auto sent = co_await send_request(request, *lease.connection, early);
  if (!sent) {
    // A server may answer and close before it has read all: 413, 507. Then its answer is worth more than our error.
    if (sent.error().code != Code::kClosed) co_return std::unexpected(note_failure(lease, std::move(sent).error(), net::steady_now() - began));
    early = true;
    timeout = std::min(timeout, kEarlyAnswerTimeout);
  }
  ClientResponse response;
  response.impl_ = std::make_unique<ClientResponse::Impl>();
  auto& impl = *response.impl_;
  impl.lease = std::move(lease);
  impl.idle_timeout = request.idle_timeout;
  const bool head_only = request.method == Method::kHead;
  auto received = co_await receive_head(impl, timeout, head_only, anything_received);
  if (!received) co_return std::unexpected(note_failure(impl.lease, sent ? std::move(received).error() : std::move(sent).error(), net::steady_now() - began));

  const auto& parser = *impl.parser;
  response.status = parser.status();
  response.headers = std::move(impl.headers);
  if (const auto length = parser.content_length()) response.content_length = *length;
  impl.reusable = !early && parser.keep_alive();
  // The server did not accept our certificate. That verdict lasts as long as a connection or a session.
  if (auto& stream = impl.lease.connection->wire.stream; response.status == 401 && stream.has_tls() && has_identity() && !request.headers.has("Authorization")) {
    stream.tls().forget_session();
    impl.lease.discard_idle();
    impl.reusable = false;
  }
  if (response.status >= 500 && limits.age_max) {
    impl.lease.discard_idle();
    impl.reusable = false;
  }
  if (!parser.is_done()) {
    impl.body.done = false;
    if (parser.chunked())
      impl.body.framing = Framing::kChunked;
    else if (response.content_length)
      impl.body = Body{.framing = Framing::kLength, .remaining = *response.content_length, .done = false};
    else
      impl.body.framing = Framing::kUntilClose;
  }
  impl.lease.connection->wire.watchdog.expect(1, request.idle_timeout);
  co_return response;
}

void ClientResponse::Impl::body_ended() {
  if (!lease.connection) return;
  if (reusable && body.framing != Framing::kUntilClose)
    lease.give_back();
  else
    lease.drop();
}

ClientResponse::ClientResponse() = default;
ClientResponse::ClientResponse(ClientResponse&&) noexcept = default;
ClientResponse& ClientResponse::operator=(ClientResponse&&) noexcept = default;
ClientResponse::~ClientResponse() = default;

net::Task<std::size_t> ClientResponse::read(std::span<char> into) {
  auto& impl = *impl_;
  if (impl.body.done) co_return std::size_t{0};
  if (!impl.lease.connection) co_return fail(Code::kClosed, "an earlier read of the response body failed");
  auto n = co_await read_body(impl.lease.connection->wire, *impl.parser, impl.body, into);
  if (!n) {
    impl.lease.drop();
    if (n.error().code == Code::kInvalidArgument) n.error().code = Code::kProtocol;
    co_return n;
  }
  if (impl.body.done) impl.body_ended();
  co_return n;
}

net::Task<std::string> ClientResponse::read_all(std::size_t bytes_max) {
  constexpr std::size_t kStep = 64 * 1024;
  auto& impl = *impl_;
  std::string out;
  if (impl.body.done) co_return out;
  if (content_length.value_or(0) > bytes_max)
    co_return fail(Code::kTooLarge, "the response is too large: {} bytes (limit {})", *content_length, bytes_max);
  for (std::size_t used = 0;;) {
    const auto known = content_length ? static_cast<std::size_t>(*content_length) : used + kStep;
    out.resize(std::min(std::max(known, used + 1), bytes_max + 1));
    KR_CO_TRY(const auto n, co_await read(std::span<char>(out).subspan(used)));
    used += n;
    if (used > bytes_max) co_return fail(Code::kTooLarge, "the response is larger than {} bytes", bytes_max);
    if (n > 0 && !impl.body.done) continue;
    out.resize(used);
    co_return out;
  }
}

net::Task<std::string> ClientResponse::read_line(std::size_t bytes_max) {
  std::string& text = impl_->lines;
  for (std::size_t searched = 0; searched <= bytes_max;) {
    text.erase(0, text.find_first_not_of('\n'));
    if (const std::size_t end = text.find('\n', searched); end != std::string::npos) co_return std::exchange(text, text.substr(end)).substr(0, end);
    searched = text.size();
    text.resize(searched + kRequestBodyInHeadBytes);
    const auto n = co_await read(std::span(text).subspan(searched));
    text.resize(searched + n.value_or(0));
    KR_CO_CHECK(n);
    if (*n == 0) co_return std::exchange(text, {});
  }
  co_return fail(Code::kTooLarge, "a line of the response is longer than {} bytes", bytes_max);
}

Client::Client(net::FilePool& pool, ClientLimits limits) : impl_(std::make_shared<ClientImpl>(&pool, limits)) {}
Client::~Client() = default;

ClientLimits outbound(std::shared_ptr<net::Pace> pace) {
  return {.pace = std::move(pace), .proxies = Proxies::system(), .age_max = std::chrono::seconds(60)};
}

bool Client::has_identity() const { return impl_->has_identity(); }

bool Client::is_proxied(const ClientRequest& request) const { return impl_->route(request).value_or(std::nullopt).has_value(); }

net::Task<ClientResponse> Client::send_over(net::Socket socket, ClientRequest request) {
  KR_ASSERT(std::holds_alternative<std::string>(request.body) || std::holds_alternative<BodySource>(request.body));
  const auto impl = std::make_shared<ClientImpl>(nullptr, ClientLimits{});
  KR_CO_TRY(Lease lease, impl->pool_of(socket.get_executor()).lease(request.host, false));
  lease.connection = std::make_unique<ClientConnection>(std::move(socket));
  request.headers.set("Connection", "close");
  bool anything_received = false;
  KR_CO_TRY(ClientResponse response, co_await impl->exchange(request, std::move(lease), anything_received));
  response.impl_->client = impl;
  response.impl_->reusable = false;
  co_return response;
}

net::Task<ClientResponse> Client::send(ClientRequest request) {
  auto impl = impl_;
  const bool repeatable = is_idempotent(request.method) && !std::holds_alternative<BodySource>(request.body);
  // Without its query, which may be as good as a password: errors are logged.
  const auto what = fmt::format("{} {}:{}{}", name_of(request.method), request.host, request.port,
                                std::string_view(request.target).substr(0, request.target.find('?')));
  std::optional<Error> first_error;
  for (;;) {
    auto lease = co_await impl->checkout(request);
    if (!lease) {
      impl->failures.add();
      co_return std::unexpected((first_error ? std::move(*first_error) : std::move(lease).error()).within(what));
    }
    const bool reused = lease->connection->reused;
    bool anything_received = false;
    auto response = co_await impl->exchange(request, *std::move(lease), anything_received);
    if (response && response->status == 417 && request.expects_continue) {
      request.expects_continue = false;  // RFC 9110 §10.1.1: the same again without it
      continue;
    }
    if (response) {
      response->impl_->client = impl;
      if (response->impl_->body.done) response->impl_->body_ended();
      co_return response;
    }
    const bool stale = reused && !anything_received && response.error().code == Code::kClosed;
    if (!stale || !repeatable || first_error) {
      impl->failures.add();
      co_return std::unexpected((first_error ? std::move(*first_error) : std::move(response).error()).within(what));
    }
    impl->retries.add();
    first_error = std::move(response).error();
  }
}

}  // namespace kraken::http

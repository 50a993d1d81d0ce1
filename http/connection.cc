#include "http/connection.h"

#include <sys/socket.h>

#include <algorithm>
#include <charconv>
#include <ctime>
#include <exception>
#include <new>

#include "config/host.h"
#include "http/caching.h"
#include "http/errors.h"
#include "http/forwarded.h"
#include "http/request_info.h"
#include "http/seat_tuning.h"
#include "src/base/log.h"
#include "src/base/time_text.h"
#include "src/net/certificates.h"
#include "src/net/local_peer.h"
#include "src/net/timer.h"
#include "src/net/x509.h"

namespace kraken::http {

namespace beast_http = boost::beast::http;

namespace {

// For the first request of a connection, once the server stops.
constexpr Duration kFirstRequest = std::chrono::seconds(1);
constexpr std::size_t kHeadReadBytes = 2048;         // room for each read of a head
constexpr std::size_t kBodyInHeadBytes = 16 * 1024;  // a body up to this goes out in one piece with its head
constexpr std::size_t kSmallChunkBytes = 4096;
constexpr std::uint64_t kLingerSeconds = 5;  // of silence
constexpr Duration kLinger = std::chrono::seconds(kLingerSeconds);
constexpr Duration kLingerMax = std::chrono::minutes(10);
// For a client beyond the connection limit that has not said what it wants.
constexpr Duration kRefusedRequest = std::chrono::seconds(1);
constexpr std::size_t kScratchBytes = 16 * 1024;

/// One host has one text: a listener on "::" sees IPv4 as a part of IPv6.
std::string text_of(const boost::asio::ip::address& address) {
  namespace ip = boost::asio::ip;
  if (address.is_v6() && address.to_v6().is_v4_mapped()) return ip::make_address_v4(ip::v4_mapped, address.to_v6()).to_string();
  return address.to_string();
}

/// "Sun, 06 Nov 1994 08:49:37 GMT", made once a second on each thread.
std::string_view http_date() {
  thread_local std::time_t made_at = 0;
  thread_local std::string text;
  const std::time_t now = std::time(nullptr);
  if (now != made_at) {
    text = format_time(from_unix_seconds(now), TimeForm::kHttp);
    made_at = now;
  }
  return text;
}

bool is_framing_header(std::string_view name) {
  return equal_ignoring_case(name, "Content-Length") || equal_ignoring_case(name, "Transfer-Encoding") ||
         equal_ignoring_case(name, "Connection");
}

/// The trace id of a W3C traceparent "00-<32 hex>-<16 hex>-<2 hex>"; empty if it is none.
std::string_view trace_id_in(std::string_view traceparent) {
  if (traceparent.size() < 55 || traceparent[2] != '-' || traceparent[35] != '-' || traceparent[52] != '-') return {};
  const auto id = traceparent.substr(3, 32);
  const bool hexadecimal =
      std::all_of(id.begin(), id.end(), [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); });
  if (!hexadecimal || id.find_first_not_of('0') == std::string_view::npos) return {};
  return id;
}

metrics::Counter& handshakes(const char* session) {
  return metrics::counter("kraken_tls_handshakes_total", "Completed TLS handshakes of incoming HTTP connections", {{"session", session}});
}

/// Probes, monitoring, other nodes' requests and the rest of an upload never wait for a turn of the loop.
bool is_new_work(const Need& need) {
  using enum Need::Who;
  return !need.goes_on && need.who != kAnybody && need.who != kMonitor && need.who != kNode;
}

net::Task<Refusal> refuse_admission(const Core& core, const Operation& operation) {
  const auto admitted = admit(operation, core.security);
  if (admitted) co_return Refusal();
  Answer answer = core.error_writer(operation, admitted.error());
  answer.status = status_of(admitted.error().code);
  co_return answer;
}

std::string new_trace_id() {
  thread_local Rng rng(random_seed());
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string out(32, '0');
  for (std::size_t half = 0; half < 2; ++half) {
    auto bits = rng.next();
    for (std::size_t i = 0; i < 16; ++i, bits >>= 4) out[half * 16 + i] = kDigits[bits & 15];
  }
  return out;
}

}  // namespace

Probe::Probe(std::string server)
    : server_(std::move(server)),
      seconds_(metrics::histogram("kr_http_request_seconds", "Time from receiving an HTTP request's headers to the end of the response, in seconds",
                                  metrics::latency_bounds(), {{"server", server_}})),
      connections_(metrics::gauge("kr_http_connections", "Open incoming HTTP connections", {{"server", server_}})),
      refused_(metrics::counter("kr_http_connections_refused_total", "Incoming HTTP connections rejected at the connection limit",
                                {{"server", server_}})),
      aborted_(metrics::counter("kr_http_answers_aborted_total", "HTTP responses aborted after their headers were sent",
                                {{"server", server_}})),
      handshakes_failed_(metrics::counter("kraken_tls_handshakes_failed_total", "Incoming connections that failed the TLS handshake",
                                          {{"server", server_}})),
      plain_(metrics::counter("kraken_plain_connections_total",
                              "Unencrypted connections from other hosts to a TLS port", {{"server", server_}})),
      full_(handshakes("new")),
      resumed_(handshakes("resumed")),
      queue_seconds_(metrics::counter("kraken_http_queue_seconds_total", "Time that new requests and TLS handshakes waited for running work, in seconds")) {
  requests(Method::kGet, 200);  // served from the start
}

metrics::Counter& Probe::requests(Method method, int status) {
  const auto slot = static_cast<std::size_t>(method) * kStatuses +
                    static_cast<std::size_t>(std::clamp(status, 0, static_cast<int>(kStatuses) - 1));
  auto* counter = requests_[slot].load(std::memory_order_acquire);
  if (counter == nullptr) {
    counter = &metrics::counter("kr_http_requests_total", "HTTP requests served; code 0 means that no response was sent",
                                {{"server", server_}, {"method", std::string(name_of(method))}, {"code", std::to_string(status)}});
    requests_[slot].store(counter, std::memory_order_release);
  }
  return *counter;
}

void Probe::request_done(Method method, int status, Duration took) {
  requests(method, status).add();
  seconds_.observe(std::chrono::duration<double>(took).count());
}

Core::Core(net::FilePool& p, Router r, Limits l, ErrorWriter w, const std::string& name, Security s)
    : pool(p), router(std::move(r)), limits(l), error_writer(std::move(w)), security(std::move(s)), rules(security.rules), probe(name) {
  const auto refuse = std::bind_front(refuse_admission, std::cref(*this));
  rules.insert(rules.begin(), {[this](const Operation& operation) { return !admit(operation, security); }, refuse});
  if (std::ranges::all_of(rules, [](const Rule& rule) { return rule.decide != nullptr; })) rules.push_back(Rule::wait_for_turn());
}

Connection::Connection(Core& core, Set& set, net::Socket socket, bool refused)
    : core_(core), set_(set), wire_(std::move(socket)), refused_(refused) {
  boost::system::error_code ec;
  const auto remote = wire_.socket.remote_endpoint(ec);
  if (!ec) remote_address_ = text_of(remote.address());
  const auto local = wire_.socket.local_endpoint(ec);
  if (!ec) local_port_ = local.port();
  const Security& security = core_.security;
  if (security.finds_accounts && (config::is_loopback(remote_address_) || security.plain_from.has({}, remote_address_))) {
    way_.is_from_this_host = net::is_from_this_host(wire_.socket);
    if (way_.is_from_this_host) way_.account = net::peer_account(wire_.socket);
  }
  wire_.watchdog.on_wait = [this] {
    if (seat_) seat_->give_up();
  };
  set_.push_back(*this);
  core_.probe.connection_opened();
}

Connection::~Connection() {
  set_.erase(set_.iterator_to(*this));
  (refused_ ? core_.refusals : core_.connections).fetch_sub(1);
  core_.probe.connection_closed();
}

void Connection::close_if_idle() {
  close_ = true;
  if (!idle_) return;
  // Its client has just dialled and its request is on the way.
  if (fresh_) return wire_.watchdog.arm(kFirstRequest);
  boost::system::error_code ec;
  wire_.socket.cancel(ec);
}

/// How long a connection may be silent before its next request.
Duration Connection::patience() const {
  const bool stopping = close_ || core_.stopping.load(std::memory_order_relaxed);
  return refused_ ? kRefusedRequest : fresh_ && stopping ? kFirstRequest : core_.limits.idle_timeout;
}

net::Task<void> Connection::wait_for_turn() {
  const MonotonicTime began = net::steady_now();
  std::string client = fresh_ ? remote_address_ : std::string(user_of(head_));
  KR_CO_CHECK(co_await queue_.wait(std::move(client)));
  co_return end_wait(began);
}

void Connection::claim_seat() {
  if (core_.limits.seats == nullptr) return;
  if (const auto kind = Seats::kind_of(head_)) seat_.emplace(*core_.limits.seats, head_, *kind);
}

/// A transfer that has begun is never refused. If it has waited for too long, it takes its next step without a seat.
net::Task<void> Connection::wait_for_seat() {
  const MonotonicTime began = net::steady_now();
  const auto seated = co_await seat_->wait(core_.limits.queue_timeout);
  if (!seated && seated.error().code == Code::kCancelled) co_return seated;
  if (!reading_ && !answer_.started && head_.route.action != Action::kContinueUpload) co_return end_wait(began);
  core_.probe.queued(net::steady_now() - began);
  co_return Result<>{};
}

/// kOverloaded: the wait has reached the limit, or was longer than the client would wait.
Result<> Connection::end_wait(MonotonicTime began) {
  const Duration waited = net::steady_now() - began;
  core_.probe.queued(waited);
  queue_.note_wait(waited);
  const std::chrono::milliseconds timeout(leading_number(head_.headers.first(kTimeoutHeader)));
  const bool has_left = (timeout.count() > 0 && waited > timeout) || (waited > kFirstRequest && wire_.stream.pending() == net::Stream::Pending::kEnd);
  if (has_left || waited >= core_.limits.queue_timeout) return fail(Code::kOverloaded, "the server is overloaded; retry later");
  return {};
}

/// A port that has a certificate takes TLS and plain HTTP; the first byte is of the one or the other.
net::Task<void> Connection::find_out_language() {
  const auto tls = core_.security.certificates ? core_.security.certificates->server() : nullptr;
  if (tls == nullptr) co_return Result<>{};
  wire_.watchdog.arm(patience());
  idle_ = true;
  const auto is_secure = co_await wire_.stream.begins_with_tls(&wire_.watchdog);
  idle_ = false;
  if (!is_secure) {
    // One that says nothing, and is one too many, is told so in plain words.
    if (refused_ && is_secure.error().code == Code::kDeadlineExceeded) co_return Result<>{};
    co_return std::unexpected(is_secure.error());
  }
  if (!*is_secure) {
    if (!config::is_loopback(remote_address_)) core_.probe.came_plain();
    co_return Result<>{};
  }
  wire_.watchdog.disarm();
  if (!queue_.try_enter()) KR_CO_CHECK(co_await wait_for_turn());
  wire_.watchdog.arm(core_.limits.header_timeout);
  auto secured = co_await wire_.stream.secure(*tls, &wire_.watchdog);
  if (!secured) {
    core_.probe.handshake_failed();
    log::debug("http.no_tls", "from={} error=\"{}\"", remote_address_, secured.error().to_string());
    co_return secured;
  }
  core_.probe.handshake_done(wire_.stream.tls().is_resumed());
  // The next handshake may accept the certificate, for instance once a clock has been corrected.
  if (const std::string_view error = wire_.stream.tls().peer_error(); !error.empty()) {
    serves_once_ = true;
    if (core_.security.rejected) core_.security.rejected(remote_address_, error);
  }
  way_.is_secure = way_.has_tls = true;
  co_return secured;
}

// --- reading the head -----------------------------------------------------------------------------------------------

/// Takes what is buffered; the header is done, or more is needed, or the error is what is wrong with the request.
Result<> Connection::parse_buffered(std::size_t& header_bytes) {
  boost::beast::error_code ec;
  const auto used = parser_->put({wire_.in.view().data(), wire_.in.size()}, ec);
  wire_.in.consume(used);
  header_bytes += used;
  const bool too_large = parser_->is_header_done() ? header_bytes > core_.limits.header_bytes
                                                   : header_bytes + wire_.in.size() >= core_.limits.header_bytes;
  if (too_large || ec == beast_http::error::header_limit) {
    head_status_ = 431;
    return fail(Code::kTooLarge, "the request headers are larger than {} bytes", core_.limits.header_bytes);
  }
  if (ec && ec != beast_http::error::need_more) {
    head_status_ = ec == beast_http::error::bad_version ? 505 : 400;
    return fail(Code::kInvalidArgument, "malformed HTTP request: {}", ec.message());
  }
  return {};
}

net::Task<void> Connection::read_head() {
  set_.splice(set_.end(), set_, set_.iterator_to(*this));
  wire_.stream.require_peer(false);
  head_ = RequestHead{};
  head_status_ = 0;
  parser_.emplace(head_.headers, core_.limits.header_bytes);
  wire_.in.shrink();
  const auto stopping = [this] { return close_ || core_.stopping.load(std::memory_order_relaxed); };
  wire_.watchdog.arm(patience());
  std::size_t header_bytes = 0;
  bool begun = false;
  for (;;) {
    // An empty line or two in front of a request is forgiven (RFC 9112 §2.2).
    while (!begun && !wire_.in.empty() && (wire_.in.view().front() == '\r' || wire_.in.view().front() == '\n')) {
      wire_.in.consume(1);
      if (++header_bytes > core_.limits.header_bytes) co_return fail(Code::kClosed, "too many empty lines before the request");
    }
    if (!wire_.in.empty()) {
      if (!begun) wire_.watchdog.arm(core_.limits.header_timeout);
      begun = true;
      KR_CO_CHECK(parse_buffered(header_bytes));
      if (parser_->is_header_done()) break;
    }
    idle_ = !begun;
    if (idle_ && !fresh_ && stopping())
      co_return fail(Code::kCancelled, "the server is stopping");
    auto room = wire_.in.prepare(kHeadReadBytes);
    auto n = co_await net::read_some(wire_.stream, room, &wire_.watchdog);
    idle_ = false;
    if (!n) {
      if (begun && n.error().code == Code::kDeadlineExceeded) head_status_ = 408;
      co_return std::unexpected(std::move(n).error());
    }
    wire_.in.commit(*n);
  }
  fresh_ = false;
  wire_.watchdog.disarm();
  co_return check_head();
}

void Connection::take_target() {
  std::string_view target = parser_->target();
  // The absolute form, which every server must take (RFC 9112 §3.2.2).
  for (const std::string_view scheme : {"http://", "https://"}) {
    if (target.size() < scheme.size() || !equal_ignoring_case(target.substr(0, scheme.size()), scheme)) continue;
    const auto slash = target.find('/', scheme.size());
    target = slash == std::string_view::npos ? std::string_view("/") : target.substr(slash);
    break;
  }
  head_.target = target;
  const auto question = target.find('?');
  head_.path = target.substr(0, question);
  if (question != std::string_view::npos) head_.query_string = target.substr(question + 1);
}

void Connection::take_trace_id() {
  const auto given = trace_id_in(head_.headers.first("traceparent"));
  head_.trace_id = given.empty() ? new_trace_id() : std::string(given);
}

/// A client whose certificate lapsed between requests is answered once more, as one without a certificate. If it lapses
/// during a request, the connection fails.
void Connection::take_certificate() {
  head_.certificate = wire_.stream.peer();
  const bool is_certified = head_.certificate != nullptr;
  wire_.stream.require_peer(is_certified);
  if (is_certified == way_.is_certified) return;
  way_.is_certified = is_certified;
  way_.identity = is_certified ? head_.certificate->chain.front().identity : std::string();
  close_ = close_ || !is_certified;
}

/// Fills the rest of the head and refuses what two parsers could read differently.
Result<> Connection::check_head() {
  head_.method_name = parser_->method();
  head_.method = method_of(head_.method_name);
  head_.chunked = parser_->chunked();
  if (const auto length = parser_->content_length()) head_.content_length = *length;
  head_.remote_address = remote_address_;
  head_.local_port = local_port_;
  take_target();
  take_trace_id();
  take_certificate();

  head_status_ = 400;
  const bool is_1_1 = parser_->version() >= 11;
  std::size_t hosts = 0;
  for (const auto& line : head_.headers.all()) {
    if (equal_ignoring_case(line.name, "Host")) ++hosts;
    if (!equal_ignoring_case(line.name, "Transfer-Encoding")) continue;
    if (!head_.chunked || !is_1_1 || !equal_ignoring_case(line.value, "chunked"))
      return fail(Code::kInvalidArgument, "unsupported Transfer-Encoding \"{}\"", line.value);
  }
  if (hosts > 1 || (is_1_1 && hosts == 0)) return fail(Code::kInvalidArgument, "the request must have exactly one Host header");
  if (head_.path.empty() || head_.path.front() != '/')
    return fail(Code::kInvalidArgument, "the request target is not a path");
  head_status_ = 0;

  body_ = Body{};
  if (head_.chunked)
    body_ = Body{.framing = Framing::kChunked, .done = false};
  else if (head_.content_length.value_or(0) > 0)
    body_ = Body{.framing = Framing::kLength, .remaining = *head_.content_length, .done = false};
  expects_continue_ =
      is_1_1 && !body_.done && equal_ignoring_case(head_.headers.first("Expect"), "100-continue");
  close_ = close_ || serves_once_ || !parser_->keep_alive();
  return {};
}

// --- the life of a connection ---------------------------------------------------------------------------------------

net::Task<void> Connection::serve() {
  if (const auto begun = co_await find_out_language(); !begun) co_return Result<>{};
  for (;;) {
    answer_ = AnswerState{};
    end_ = RequestEnd{};
    body_error_.reset();
    body_ = Body{};
    reading_ = false;
    auto head = co_await read_head();
    // A client that hears it before it has asked may not take it for its answer; one that says nothing is told all the same.
    if (refused_ && (head || head.error().code == Code::kDeadlineExceeded)) co_return co_await refuse_connection();
    if (!head && head_status_ == 0) co_return Result<>{};  // closed, idle for too long, or the server is stopping
    if (!head) {
      core_.probe.request_done(head_.method, head_status_, Duration::zero());
      (void)co_await refuse(head_status_, std::move(head).error().detail + "\n");
      co_return Result<>{};
    }
    const auto began = net::steady_now();
    auto handled = co_await handle();
    seat_.reset();
    buffered_.release();
    const auto took = net::steady_now() - began;
    core_.probe.request_done(head_.method, answer_.status, took);
    count_outcome(answer_.status);
    log::debug("http.request", "method={} path={} status={} us={} trace={}", head_.method_name, head_.path,
               answer_.status, took.count() / 1000, head_.trace_id);
    if (!handled) co_return Result<>{};
    if (!close_) (void)co_await drain();
    if (close_) {
      if (!body_.done && !body_error_)
        (void)co_await linger();
      else if (wire_.stream.has_tls())
        (void)co_await wire_.stream.end(&wire_.watchdog);  // else a body that ends with the connection looks cut off
      co_return Result<>{};
    }
  }
}

/// An answer to a request that could not even be read; what the client sends on is of no use.
net::Task<void> Connection::refuse(int status, std::string text) {
  close_ = true;
  body_.done = true;
  Headers headers{{"Content-Type", "text/plain; charset=utf-8"}};
  KR_CO_CHECK(co_await reply(status, std::move(headers), std::move(text)));
  co_return co_await linger();
}

net::Task<void> Connection::refuse_connection() {
  const Error error{Code::kUnavailable, fmt::format("too many connections on this port (limit {}); retry later or raise http.connections_max and the open files limit",
                                                    std::min(core_.limits.connections_max, core_.limits.descriptors->max))};
  route();
  auto answer = core_.error_writer(head_, error);
  core_.probe.request_done(head_.method, answer.status, Duration::zero());
  end_.error = error.detail;
  count_outcome(answer.status);
  close_ = true;
  body_.done = true;
  KR_CO_CHECK(co_await reply(answer.status, std::move(answer.headers), std::move(answer.body)));
  co_return co_await linger();
}

Router::Match Connection::route() {
  auto match = core_.router.find(head_.method, head_.path, head_.query_string);
  head_.take_route(match.route, std::move(match.params));
  head_.way = way_;
  head_.way.peer = remote_address_;
  if (!core_.limits.trusted_proxies.has({}, remote_address_)) return match;
  head_.way.is_secure |= equal_ignoring_case(last_forwarded(head_.headers, "X-Forwarded-Proto"), "https");
  if (auto host = last_forwarded(head_.headers, "X-Forwarded-Host"); !host.empty()) head_.headers.set("Host", std::move(host));
  auto client = forwarded_client(head_.headers, remote_address_, core_.limits.trusted_proxies);
  head_.way.by_trusted_proxy = client.has_value();
  if (client) head_.remote_address = *std::move(client);
  return match;
}

/// kClosed: the connection is of no more use. An exception is a bug in a rule or handler, which one request pays for
/// and not the process.
net::Task<void> Connection::handle() {
  Result<> outcome;
  try {
    outcome = co_await respond(route());
  } catch (const std::bad_alloc&) {
    throw;
  } catch (const std::exception& error) {
    log::error("http.handler_threw", "method={} path={} error={}", head_.method_name, head_.path, error.what());
    outcome = fail(Code::kInternal, "internal error");
  }
  co_return co_await answer_outcome(std::move(outcome));
}

net::Task<void> Connection::respond(Router::Match match) {
  for (const Rule& rule : core_.rules) {
    if (!rule.decide) {
      end_.was_authorized = true;
      if (match.handler == nullptr) continue;
      claim_seat();
      if (!has_seat(0)) KR_CO_CHECK(co_await wait_for_seat());
      if (is_new_work(match.route.need) && !queue_.try_enter()) KR_CO_CHECK(co_await wait_for_turn());
    } else if (rule.applies(head_)) {
      KR_CO_TRY(Refusal refusal, co_await rule.decide(head_));
      if (refusal) co_return co_await reply(refusal->status, std::move(refusal->headers), std::move(refusal->body));
    }
  }
  if (match.handler != nullptr) co_return co_await (*match.handler)(*this);
  if (!match.error.empty()) co_return fail(Code::kInvalidArgument, "{}", match.error);
  if (!match.allow.empty()) {
    Headers headers{{"Allow", std::move(match.allow)}};
    co_return co_await reply(405, std::move(headers), std::string{});
  }
  Headers headers{{"Content-Type", "text/plain; charset=utf-8"}, {"X-Content-Type-Options", "nosniff"}};
  co_return co_await reply(404, std::move(headers), std::string("404 page not found\n"));
}

net::Task<void> Connection::answer_outcome(Result<> outcome) {
  if (outcome && answer_.started && answer_.finished) co_return Result<>{};
  if (outcome && !answer_.started) {
    log::error("http.no_answer", "method={} path={}", head_.method_name, head_.path);
    outcome = fail(Code::kInternal, "internal error");
  }
  if (!answer_.started) co_return co_await answer_error(outcome.error());
  if (outcome) {
    log::error("http.unfinished_answer", "method={} path={}", head_.method_name, head_.path);
    outcome = fail(Code::kInternal, "the handler did not finish the response");
  }
  end_.was_aborted = true;
  if (end_.error.empty()) end_.error = outcome.error().detail;
  abort();
  co_return fail(Code::kClosed, "{}", outcome.error().detail);
}

net::Task<void> Connection::answer_error(const Error& error) {
  if (body_error_) {
    close_ = true;
    if (body_error_->code == Code::kClosed) co_return std::unexpected(*body_error_);
    if (body_error_->code == Code::kDeadlineExceeded) co_return co_await refuse(408, body_error_->detail + "\n");
  }
  if (core_.stopping.load(std::memory_order_relaxed)) close_ = true;
  auto answer = core_.error_writer(head_, error);
  co_return co_await reply(answer.status, std::move(answer.headers), std::move(answer.body));
}

/// No complete-looking answer may come of this. Where only the close would end the body, it is a reset.
void Connection::abort() {
  core_.probe.answer_aborted();
  boost::system::error_code ec;
  if (answer_.framing == Framing::kUntilClose)
    wire_.socket.set_option(boost::asio::socket_base::linger(true, 0), ec);
  wire_.socket.close(ec);
}

/// A client that stops reading has ended the request itself, unless the response was an error anyway.
Result<> Connection::sent(Result<> written) {
  if (!written && answer_.status < 500) end_.client_failed = true;
  return written;
}

void Connection::count_outcome(int status) {
  if (body_error_) end_.client_failed = true;
  if (core_.outcomes != nullptr) core_.outcomes->record(head_, status, end_);
}

bool Connection::can_drain() const {
  if (body_.done) return true;
  if (expects_continue_ || body_error_) return false;
  return body_.framing == Framing::kChunked || body_.remaining <= core_.limits.drain_bytes;
}

/// Reads what the handler left of the body, so that the next request can be read; else the connection closes.
net::Task<void> Connection::drain() {
  if (body_.done) co_return Result<>{};
  if (!can_drain()) {
    close_ = true;
    co_return Result<>{};
  }
  std::vector<char> scratch(kScratchBytes);
  std::size_t drained = 0;
  wire_.watchdog.arm(kLinger);
  while (!body_.done) {
    auto n = co_await read_body(wire_, *parser_, body_, scratch);
    if (n) drained += *n;
    if (!n || drained > core_.limits.drain_bytes) {
      close_ = true;
      break;
    }
  }
  co_return Result<>{};
}

/// Closing with bytes unread would reset the connection and take our answer from the client with it, which may read it only when all
/// of its body is gone.
net::Task<void> Connection::linger() {
  if (const auto ended = co_await wire_.stream.end(&wire_.watchdog); !ended) co_return Result<>{};
  std::vector<char> scratch(kScratchBytes);
  const auto began = net::steady_now();
  wire_.watchdog.expect(core_.limits.body_bytes_per_second_min * kLingerSeconds, kLinger);
  while (net::steady_now() - began < (core_.stopping.load(std::memory_order_relaxed) ? kLinger : kLingerMax)) {
    auto n = co_await net::read_or_end(wire_.stream, scratch, &wire_.watchdog);
    if (!n || *n == 0) break;
  }
  co_return Result<>{};
}

// --- the handler's side ---------------------------------------------------------------------------------------------

void Connection::expect_progress(std::uint64_t unread_bytes) {
  const auto rate = static_cast<double>(std::max<std::uint64_t>(core_.limits.body_bytes_per_second_min, 1));
  const auto bytes = rate * std::chrono::duration<double>(core_.limits.rate_window).count() + static_cast<double>(unread_bytes);
  const auto within = std::chrono::duration_cast<Duration>(std::chrono::duration<double>(bytes / rate));
  wire_.watchdog.expect(static_cast<std::uint64_t>(bytes), within);
}

net::Task<std::size_t> Connection::read(std::span<char> into) {
  if (body_error_) co_return std::unexpected(*body_error_);
  if (!reading_) {
    reading_ = true;
    expect_progress(0);
  }
  if (expects_continue_) {
    expects_continue_ = false;
    constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";
    if (!answer_.started && wire_.in.empty())
      KR_CO_CHECK(sent(co_await net::write_all(wire_.stream, kContinue, &wire_.watchdog)));
  }
  auto n = co_await read_body(wire_, *parser_, body_, into);
  if (!n) body_error_ = n.error();
  // The bytes have been consumed, so a cancellation is left to the handler's next wait.
  if (n && !has_seat(*n)) (void)co_await wait_for_seat();
  co_return n;
}

net::Task<std::string> Connection::read_all(std::size_t bytes_max) {
  std::string out;
  if (head_.content_length.value_or(0) > bytes_max)
    co_return fail(Code::kTooLarge, "the request body is too large: {} bytes (limit {})", *head_.content_length, bytes_max);
  if (body_.done) co_return out;
  // Without a length, one byte more than is allowed, so that a body of exactly bytes_max is seen to end.
  const std::size_t size_max = head_.content_length.value_or(bytes_max + 1);
  for (std::size_t used = 0;;) {
    if (used == out.size()) {  // memory follows what has arrived, not what was announced
      const std::size_t size = std::min(std::max(2 * used, BodyBudget::kFreeBytes), size_max);
      if (!buffered_.grow_to(size, head_.subject.name))
        co_return fail(Code::kOverloaded, "too many large request bodies {}are in memory; retry later or raise http.buffered_bytes",
                       head_.subject.name.empty() ? "" : "of " + head_.subject.name + " ");
      out.resize(size);
    }
    KR_CO_TRY(const auto n, co_await read(std::span<char>(out).subspan(used)));
    used += n;
    if (used > bytes_max) co_return fail(Code::kTooLarge, "the request body is larger than {} bytes", bytes_max);
    if (n > 0 && !body_.done) continue;
    out.resize(used);
    co_return out;
  }
}

/// Writes the head into wire_.out and settles how the body is framed.
void Connection::begin_answer(int status, Headers& headers, Framing framing, std::uint64_t length) {
  KR_ASSERT(!answer_.started);
  if (head_.is_private && head_.is_private(head_)) mark_private(headers);
  const bool is_1_1 = parser_->version() >= 11;
  const bool bodyless = status < 200 || status == 204 || status == 304;
  if (framing == Framing::kChunked && !is_1_1) framing = Framing::kUntilClose;
  if (bodyless) framing = Framing::kNone;
  answer_ = AnswerState{.started = true,
                        .no_body = bodyless || head_.method == Method::kHead,
                        .framing = framing,
                        .remaining = length,
                        .status = status};
  if (framing == Framing::kUntilClose && !answer_.no_body) close_ = true;
  if (!can_drain() || core_.stopping.load(std::memory_order_relaxed)) close_ = true;

  auto& out = wire_.out;
  out.clear();
  out += "HTTP/1.1 ";
  append_number(out, static_cast<std::uint64_t>(status));
  out += ' ';
  out += reason_of(status);
  out += "\r\n";
  for (const auto& line : headers.all()) {
    if (equal_ignoring_case(line.name, "Connection") && equal_ignoring_case(line.value, "close")) close_ = true;
    if (!is_framing_header(line.name)) append_header(out, line.name, line.value);
  }
  if (status == 429 || refused_ || (status >= 500 && queue_.is_overloaded())) append_header(out, kBusyHeader, "1");
  if (head_.mirror == Operation::Mirror::kUpstream && !head_.registry.empty()) append_header(out, "OCI-Namespace", head_.registry);
  if (!headers.has("Date")) append_header(out, "Date", http_date());
  if (framing == Framing::kLength) {
    out += "Content-Length: ";
    append_number(out, length);
    out += "\r\n";
  }
  if (framing == Framing::kChunked) out += "Transfer-Encoding: chunked\r\n";
  if (close_)
    out += "Connection: close\r\n";
  else if (!is_1_1)
    out += "Connection: keep-alive\r\n";
  out += "\r\n";
  expect_progress(core_.limits.unread_bytes);
}

net::Task<void> Connection::reply(int status, Headers headers, std::string body) {
  if (answer_.started) co_return fail(Code::kInternal, "the response has already started");
  if (const auto audit = std::exchange(head_.audit, nullptr)) KR_CO_CHECK(co_await audit->finish(status, headers));
  begin_answer(status, headers, Framing::kLength, body.size());
  if (status >= 429 && core_.outcomes != nullptr) end_.error = body;
  net::Pieces pieces;
  if (!answer_.no_body) {
    if (body.size() <= kBodyInHeadBytes)
      wire_.out += body;
    else
      pieces.second = body;
  }
  pieces.first = wire_.out;
  KR_CO_CHECK(sent(co_await net::write_all(wire_.stream, pieces, &wire_.watchdog)));
  if (!answer_.no_body) end_.body_bytes += body.size();
  answer_.finished = true;
  co_return Result<>{};
}

net::Task<void> Connection::reply_file(int status, Headers headers, int fd, std::uint64_t offset, std::uint64_t length) {
  KR_CO_CHECK(co_await start(status, std::move(headers), length));
  KR_CO_CHECK(co_await write_file(fd, offset, length));
  co_return co_await finish();
}

net::Task<void> Connection::delay_start(int status, Headers headers, std::uint64_t content_length) {
  if (answer_.is_delayed) co_return sent(co_await net::write_all(wire_.stream, net::Pieces{.first = "."}, &wire_.watchdog));
  if (answer_.started) co_return fail(Code::kInternal, "the response has already started");
  if (const auto audit = std::exchange(head_.audit, nullptr)) KR_CO_CHECK(co_await audit->finish(status, headers));
  begin_answer(status, headers, Framing::kLength, content_length);
  answer_.is_delayed = true;
  wire_.out.replace(wire_.out.size() - 2, 2, "Kraken-Waiting: .");
  co_return sent(co_await net::write_all(wire_.stream, net::Pieces{.first = wire_.out}, &wire_.watchdog));
}

net::Task<void> Connection::start(int status, Headers headers, std::optional<std::uint64_t> content_length) {
  if (std::exchange(answer_.is_delayed, false))
    co_return sent(co_await net::write_all(wire_.stream, net::Pieces{.first = "\r\n\r\n"}, &wire_.watchdog));
  if (answer_.started) co_return fail(Code::kInternal, "the response has already started");
  if (const auto audit = std::exchange(head_.audit, nullptr)) KR_CO_CHECK(co_await audit->finish(status, headers));
  begin_answer(status, headers, content_length ? Framing::kLength : Framing::kChunked, content_length.value_or(0));
  const bool more = !answer_.no_body && content_length.value_or(1) > 0;
  const net::Pieces pieces{.first = wire_.out, .more = more};
  co_return sent(co_await net::write_all(wire_.stream, pieces, &wire_.watchdog));
}

net::Task<void> Connection::write(std::string_view bytes) {
  if (!answer_.started || answer_.finished) co_return fail(Code::kInternal, "cannot write: no response is in progress");
  if (answer_.no_body || bytes.empty()) co_return Result<>{};
  if (!has_seat(bytes.size())) KR_CO_CHECK(co_await wait_for_seat());
  net::Pieces pieces;
  if (answer_.framing == Framing::kChunked) {
    wire_.out.clear();
    append_chunk_head(wire_.out, bytes.size());
    if (bytes.size() <= kSmallChunkBytes) {
      wire_.out += bytes;
      wire_.out += "\r\n";
    } else {
      pieces.second = bytes;
      pieces.third = "\r\n";
    }
    pieces.first = wire_.out;
  } else {
    if (answer_.framing == Framing::kLength) {
      if (bytes.size() > answer_.remaining) co_return fail(Code::kInternal, "the response is longer than its Content-Length");
      answer_.remaining -= bytes.size();
    }
    pieces.first = bytes;
  }
  end_.body_bytes += bytes.size();
  co_return sent(co_await net::write_all(wire_.stream, pieces, &wire_.watchdog));
}

net::Task<void> Connection::write_file(int fd, std::uint64_t offset, std::uint64_t length) {
  if (!answer_.started || answer_.finished) co_return fail(Code::kInternal, "cannot write: no response is in progress");
  if (answer_.no_body || length == 0) co_return Result<>{};
  if (answer_.framing == Framing::kLength) {
    if (length > answer_.remaining) co_return fail(Code::kInternal, "the response is longer than its Content-Length");
    answer_.remaining -= length;
  }
  if (answer_.framing == Framing::kChunked) {
    wire_.out.clear();
    append_chunk_head(wire_.out, length);
    const net::Pieces head{.first = wire_.out, .more = true};
    KR_CO_CHECK(sent(co_await net::write_all(wire_.stream, head, &wire_.watchdog)));
  }
  for (const std::uint64_t end = offset + length; offset < end;) {
    const std::uint64_t step = seat_ && seat_->is_limited() ? std::min(end - offset, seating::kTurnBytes) : end - offset;
    if (!has_seat(step)) KR_CO_CHECK(co_await wait_for_seat());
    if (auto copied = co_await net::send_file(wire_.stream, core_.pool, fd, offset, step, &wire_.watchdog); !copied) {
      const bool is_of_socket = copied.error().code == Code::kClosed || copied.error().code == Code::kDeadlineExceeded;
      co_return is_of_socket ? sent(std::move(copied)) : copied;
    }
    offset += step;
    end_.body_bytes += step;
    if (offset < end) KR_CO_CHECK(co_await net::yield());  // send_file never yields within so few bytes
  }
  if (answer_.framing == Framing::kChunked)
    KR_CO_CHECK(sent(co_await net::write_all(wire_.stream, "\r\n", &wire_.watchdog)));
  co_return Result<>{};
}

net::Task<void> Connection::finish() {
  if (!answer_.started || answer_.finished) co_return fail(Code::kInternal, "cannot finish: no response is in progress");
  if (!answer_.no_body) {
    if (answer_.framing == Framing::kLength && answer_.remaining > 0)
      co_return fail(Code::kInternal, "the response is {} bytes shorter than its Content-Length", answer_.remaining);
    if (answer_.framing == Framing::kChunked)
      KR_CO_CHECK(sent(co_await net::write_all(wire_.stream, "0\r\n\r\n", &wire_.watchdog)));
  }
  answer_.finished = true;
  co_return Result<>{};
}

}  // namespace kraken::http

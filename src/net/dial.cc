#include "src/net/dial.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

#include <algorithm>
#include <charconv>
#include <deque>
#include <memory>

#include "src/net/congestion.h"
#include "src/net/resolver.h"
#include "src/net/timer.h"

namespace kraken::net {

namespace asio = boost::asio;
using asio::ip::tcp;

namespace {

constexpr Duration kNextAfter = std::chrono::milliseconds(250);  // RFC 8305 §5, as the least there
constexpr Duration kNextAfterMin = std::chrono::milliseconds(10);

/// The attempts of one dial. Their handlers share it, since they come after the dial has ended; everything on its loop.
struct Race {
  explicit Race(const Executor& on) : executor(on), news(on) {}

  struct Attempt {
    Attempt(const Executor& on, tcp::endpoint where) : socket(on), to(std::move(where)) {}
    Socket socket;
    tcp::endpoint to;
    boost::system::error_code ec = asio::error::in_progress;
  };

  static void begin(const std::shared_ptr<Race>& race, tcp::endpoint to) {
    Attempt& attempt = race->attempts.emplace_back(race->executor, std::move(to));
    boost::system::error_code ec;
    attempt.socket.open(attempt.to.protocol(), ec);
    if (ec) {  // no IPv6 on this host, for instance
      attempt.ec = ec;
      return;
    }
    choose_congestion_control(attempt.socket.native_handle(), attempt.to.address());
    ++race->open;
    attempt.socket.async_connect(attempt.to, [race, &attempt](const boost::system::error_code& error) {
      attempt.ec = error;
      --race->open;
      ++race->ended;
      if (!error && race->won == nullptr) race->won = &attempt;
      race->news.cancel();
    });
  }

  void close_others() {
    boost::system::error_code ignored;
    for (Attempt& attempt : attempts)
      if (&attempt != won) attempt.socket.close(ignored);
  }

  /// "10.0.0.1: Connection refused, 10.0.0.2: no answer in time"
  std::string why() const {
    constexpr std::size_t kNamed = 4;
    std::string out;
    for (std::size_t i = 0; i < std::min(attempts.size(), kNamed); ++i) {
      const Attempt& one = attempts[i];
      out += fmt::format("{}{}: {}", i == 0 ? "" : ", ", one.to.address().to_string(), one.ec == asio::error::in_progress ? "timed out" : one.ec.message());
    }
    if (attempts.size() > kNamed) out += fmt::format(", and {} more", attempts.size() - kNamed);
    return out;
  }

  const Executor executor;
  Timer news;  // cancelled when an attempt ends
  std::deque<Attempt> attempts;
  std::size_t open = 0;
  std::size_t ended = 0;
  Attempt* won = nullptr;
};

/// Until one has connected, all have failed or time is up; an error only if it was cancelled.
Task<void> run(std::shared_ptr<Race> race, Resolver::Addresses addresses, std::uint16_t port, MonotonicTime deadline) {
  const auto places = static_cast<int>(addresses.size()) + 1;  // the last one needs time, too
  const Duration next_after = std::clamp((deadline - monotonic_now()) / places, kNextAfterMin, kNextAfter);
  MonotonicTime next_at{};
  for (std::size_t next = 0; race->won == nullptr;) {
    const auto at = monotonic_now();
    if (at >= deadline) break;
    if (next < addresses.size() && (race->open == 0 || at >= next_at)) {
      Race::begin(race, {addresses[next++], port});
      next_at = at + next_after;
      continue;
    }
    if (race->open == 0) break;
    const std::size_t before = race->ended;
    race->news.expires_after((next < addresses.size() ? std::min(next_at, deadline) : deadline) - at);
    const auto [ec] = co_await race->news.async_wait(kTuple);
    if (race->ended != before) {
      next_at = MonotonicTime{};  // whoever failed makes room for the next
    } else if (ec) {
      co_return fail(Code::kCancelled, "cancelled");
    }
  }
  co_return Result<>{};
}

}  // namespace

Task<Socket> dial(std::string host, std::uint16_t port, Duration timeout) {
  return dial(resolver(), std::move(host), port, timeout);
}

Task<Socket> dial(Resolver& names, std::string host, std::uint16_t port, Duration timeout) {
  const auto deadline = monotonic_now() + timeout;
  auto addresses = co_await names.addresses(host, timeout);
  if (!addresses) co_return std::unexpected(std::move(addresses).error().within(fmt::format("dial {}:{}", host, port)));
  const Duration left = names.is_patient() ? timeout : Duration(deadline - monotonic_now());
  co_return co_await dial(std::move(host), *std::move(addresses), port, left);
}

Task<Socket> dial(std::string host, Resolver::Addresses addresses, std::uint16_t port, Duration timeout) {
  const auto deadline = monotonic_now() + timeout;
  const auto what = fmt::format("dial {}:{}", host, port);
  auto executor = co_await asio::this_coro::executor;
  const auto race = std::make_shared<Race>(executor);
  const auto ended = co_await run(race, in_turn(addresses), port, deadline);
  race->close_others();
  if (!ended) co_return std::unexpected(Error(ended.error()).within(what));
  if (race->won == nullptr) {
    if (race->attempts.empty()) co_return fail(Code::kUnavailable, "{}: timed out before the first attempt", what);
    // No descriptors: that is this process's fault, and says nothing about the other side.
    const bool own = error_of(race->attempts.back().ec, what).code == Code::kOverloaded;
    co_return fail(own ? Code::kOverloaded : Code::kUnavailable, "{}: {}", what, race->why());
  }
  Socket socket = std::move(race->won->socket);
  boost::system::error_code ignored;
  socket.non_blocking(true, ignored);
  socket.native_non_blocking(true, ignored);
  socket.set_option(tcp::no_delay(true), ignored);
  co_return std::move(socket);
}

void limit_unacknowledged(Socket& socket, Duration limit) {
  using Timeout = asio::detail::socket_option::integer<IPPROTO_TCP, TCP_USER_TIMEOUT>;
  boost::system::error_code ignored;  // a connection that is gone says so soon enough
  socket.set_option(Timeout(static_cast<int>(std::chrono::duration_cast<std::chrono::milliseconds>(limit).count())), ignored);
}

bool is_retransmitting(Socket& socket) {
  tcp_info info{};
  socklen_t length = sizeof info;
  return ::getsockopt(socket.native_handle(), IPPROTO_TCP, TCP_INFO, &info, &length) == 0 && info.tcpi_retransmits > 0;
}

Result<HostPort> parse_host_port(std::string_view text) {
  const auto colon = text.rfind(':');
  if (colon == std::string_view::npos) return fail(Code::kInvalidArgument, "invalid address \"{}\": expected host:port", text);
  auto host = text.substr(0, colon);
  const auto digits = text.substr(colon + 1);
  if (host.size() >= 2 && host.front() == '[' && host.back() == ']') {
    host = host.substr(1, host.size() - 2);
  } else if (host.find(':') != std::string_view::npos) {
    return fail(Code::kInvalidArgument, "invalid address \"{}\": write an IPv6 address as [address]:port", text);
  }
  unsigned port = 0;
  const auto [end, ec] = std::from_chars(digits.data(), digits.data() + digits.size(), port);
  if (ec != std::errc{} || end != digits.data() + digits.size() || port > 65535)
    return fail(Code::kInvalidArgument, "invalid port in \"{}\": expected a number up to 65535", text);
  return HostPort{std::string(host), static_cast<std::uint16_t>(port)};
}

}  // namespace kraken::net

#include "src/net/listen.h"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <boost/asio/ip/address.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>

#include "config/host.h"
#include "src/base/file.h"
#include "src/net/congestion.h"
#include "src/net/io.h"

namespace kraken::net {

namespace asio = boost::asio;
using asio::ip::tcp;

namespace {

constexpr int kBacklog = 4096;

/// Each once, in the resolver's order.
Result<std::vector<std::string>> addresses_of(std::string_view host) {
  boost::system::error_code ec;
  const auto literal = asio::ip::make_address(std::string(host), ec);
  if (!ec) return std::vector{literal.to_string()};
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int status = ::getaddrinfo(std::string(host).c_str(), nullptr, &hints, &found);
  if (status != 0) return fail(Code::kInvalidArgument, "listening on {}: {}", host, ::gai_strerror(status));
  std::vector<std::string> out;
  for (const addrinfo* at = found; at != nullptr; at = at->ai_next) {
    tcp::endpoint endpoint;
    std::memcpy(endpoint.data(), at->ai_addr, at->ai_addrlen);
    std::string text = endpoint.address().to_string();
    if (std::ranges::find(out, text) == out.end()) out.push_back(std::move(text));
  }
  ::freeaddrinfo(found);
  return out;
}

std::unexpected<Error> bind_error(int error, std::string_view host, std::uint16_t port) {
  if (error == EADDRINUSE)
    return fail(Code::kAlreadyExists,
                "port {} on {} is already in use; stop the other process (see `ss -ltnp`) or configure another port",
                port, host);
  if (error == EADDRNOTAVAIL)
    return fail(Code::kInvalidArgument, "{} is not an address of this host, so port {} cannot be bound there", host, port);
  if (error == EAFNOSUPPORT) return fail(Code::kInvalidArgument, "{} is an IPv6 address, but IPv6 is disabled on this host", host);
  if (error == EACCES)
    return fail(Code::kDenied, "permission denied binding port {} on {}; use a port above 1023", port,
                host);
  return fail_errno(error, fmt::format("listening on {}:{}", host, port));
}

struct Listener {
  std::string address;
  std::uint16_t port = 0;  // the one it has
  bool v6 = false;
  UniqueFd fd;
};

Result<Listener> open_listener(const std::string& address, std::uint16_t port) {
  boost::system::error_code ec;
  tcp::endpoint endpoint(asio::ip::make_address(address, ec), port);
  if (ec) return fail(Code::kInvalidArgument, "invalid IP address {}", address);
  Listener out{.address = address, .port = port, .v6 = endpoint.address().is_v6(), .fd = {}};
  out.fd = UniqueFd(::socket(endpoint.protocol().family(), SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!out.fd) return bind_error(errno, address, port);
  const int yes = 1;
  if (::setsockopt(out.fd.get(), SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) != 0) return fail_errno(errno, "SO_REUSEADDR");
  const int no = 0;  // "::" is every address of both families, whatever the host's setting
  if (endpoint.address() == asio::ip::address_v6::any() && ::setsockopt(out.fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof no) != 0)
    return fail_errno(errno, "IPV6_V6ONLY");
  choose_congestion_control(out.fd.get(), endpoint.address());
  if (::bind(out.fd.get(), endpoint.data(), static_cast<socklen_t>(endpoint.size())) != 0) return bind_error(errno, address, port);
  if (::listen(out.fd.get(), kBacklog) != 0) return bind_error(errno, address, port);
  auto length = static_cast<socklen_t>(endpoint.capacity());
  if (::getsockname(out.fd.get(), endpoint.data(), &length) != 0) return fail_errno(errno, "getsockname");
  out.port = endpoint.port();
  return out;
}

}  // namespace

struct Acceptor::Impl {
  std::string host;
  std::mutex mutex;  // guards what follows; `waiting` belongs to the loop that accepts
  std::uint16_t port = 0;
  bool closed = false;
  std::vector<Listener> listeners;
  std::size_t turn = 0;  // whom to ask first, so that a busy address does not starve the others
  // An epoll of all listeners: one descriptor to wait for, whatever is added to it meanwhile.
  UniqueFd any;
  std::optional<asio::posix::stream_descriptor> waiting;

  int epoll() { return waiting ? waiting->native_handle() : any.get(); }
  Result<> add(const std::string& address);
  Result<> follow(const ListenAddresses::Set& set);
  Result<Socket> take(const Executor& target);
};

Result<> Acceptor::Impl::add(const std::string& address) {
  if (std::ranges::find(listeners, address, &Listener::address) != listeners.end()) return {};
  KR_TRY(Listener listener, open_listener(address, port));
  epoll_event event{.events = EPOLLIN, .data = {}};
  if (::epoll_ctl(epoll(), EPOLL_CTL_ADD, listener.fd.get(), &event) != 0) return fail_errno(errno, "epoll_ctl");
  port = listener.port;
  listeners.push_back(std::move(listener));
  return {};
}

Result<> Acceptor::Impl::follow(const ListenAddresses::Set& set) {
  const std::scoped_lock lock(mutex);
  if (closed) return {};
  Result<> outcome;
  for (const std::string& address : set.own) {
    if (auto added = add(address); !added && outcome) outcome = std::move(added);
  }
  for (const std::string& address : set.loopback) (void)add(address);
  std::erase_if(listeners, [&](const Listener& listener) {
    return std::ranges::find(set.own, listener.address) == set.own.end() && std::ranges::find(set.loopback, listener.address) == set.loopback.end();
  });
  return outcome;
}

Result<Socket> Acceptor::Impl::take(const Executor& target) {
  const std::scoped_lock lock(mutex);
  if (closed) return fail(Code::kCancelled, "the listener is closed");
  for (std::size_t i = 0; i < listeners.size(); ++i) {
    const Listener& listener = listeners[(turn + i) % listeners.size()];
    UniqueFd fd;
    do fd = UniqueFd(::accept4(listener.fd.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
    while (!fd && (errno == EINTR || errno == ECONNABORTED || errno == EPROTO));  // whoever gave up before its turn
    if (!fd && errno == EAGAIN) continue;
    if (!fd) return std::unexpected(error_of({errno, boost::system::system_category()}, "accept"));
    turn += i + 1;
    Socket socket(target);
    boost::system::error_code ec;
    socket.assign(listener.v6 ? tcp::v6() : tcp::v4(), fd.get(), ec);
    if (ec) return std::unexpected(error_of(ec, "accept"));
    (void)fd.release();
    socket.non_blocking(true, ec);
    socket.set_option(tcp::no_delay(true), ec);
    return socket;
  }
  return fail(Code::kUnavailable, "no pending connection");
}

Acceptor::Acceptor() : impl_(std::make_shared<Impl>()) {}
Acceptor::Acceptor(Acceptor&&) noexcept = default;
Acceptor& Acceptor::operator=(Acceptor&&) noexcept = default;
Acceptor::~Acceptor() {
  if (impl_) close();
}

const std::string& Acceptor::host() const { return impl_->host; }
std::uint16_t Acceptor::port() const { return impl_->port; }

void Acceptor::close() {
  const std::scoped_lock lock(impl_->mutex);
  impl_->closed = true;
  impl_->listeners.clear();
  impl_->any.reset();
  if (!impl_->waiting) return;
  boost::system::error_code ec;
  impl_->waiting->close(ec);
}

Task<Socket> Acceptor::accept(Executor target) {
  return accept_for([target = std::move(target)] { return target; });
}

Task<Socket> Acceptor::accept_for(std::function<Executor()> target) {
  auto executor = co_await asio::this_coro::executor;
  KR_CO_CHECK(co_await yield());  // many may have arrived: others on this loop have their turn between them
  for (;;) {
    auto socket = impl_->take(target());
    if (socket || socket.error().code != Code::kUnavailable) co_return socket;
    if (!impl_->waiting) {
      const std::scoped_lock lock(impl_->mutex);
      boost::system::error_code ec;
      impl_->waiting.emplace(executor);
      impl_->waiting->assign(impl_->any.get(), ec);
      if (ec) co_return std::unexpected(error_of(ec, "accept"));
      (void)impl_->any.release();
    }
    auto [ec] = co_await impl_->waiting->async_wait(asio::posix::stream_descriptor::wait_read, kTuple);
    if (ec) co_return std::unexpected(error_of(ec, "accept"));
  }
}

Result<Socket> Acceptor::accept_now(Executor target) {
  auto socket = impl_->take(target);
  if (!socket && socket.error().code == Code::kCancelled) return fail(Code::kUnavailable, "no pending connection");
  return socket;
}

Result<> ListenAddresses::follow(Set set) {
  const std::scoped_lock lock(mutex_);
  set_ = std::move(set);
  Result<> outcome;
  std::erase_if(ports_, [](const auto& port) { return port.expired(); });
  for (const auto& weak : ports_) {
    const auto port = weak.lock();
    if (!port) continue;
    if (auto followed = port->follow(set_); !followed && outcome) outcome = std::move(followed);
  }
  return outcome;
}

Result<Acceptor> listen(ListenAddresses& addresses, std::uint16_t port) {
  const std::scoped_lock lock(addresses.mutex_);
  Acceptor out;
  out.impl_->host = fmt::format("{}", fmt::join(addresses.set_.own, ","));
  out.impl_->port = port;
  out.impl_->any = UniqueFd(::epoll_create1(EPOLL_CLOEXEC));
  if (!out.impl_->any) return fail_errno(errno, "epoll_create1");
  const auto bound = out.impl_->follow(addresses.set_);
  // An address that has gone since it was found is looked for again; that another process has the port is for people to settle.
  const bool has_own = std::ranges::any_of(out.impl_->listeners, [&](const Listener& l) { return std::ranges::find(addresses.set_.own, l.address) != addresses.set_.own.end(); });
  if (!bound && (bound.error().code != Code::kInvalidArgument || !has_own)) return std::unexpected(bound.error());
  addresses.ports_.push_back(out.impl_);
  return out;
}

Result<Acceptor> listen(std::string_view host, std::uint16_t port) {
  KR_TRY(auto own, addresses_of(host));
  ListenAddresses addresses({.own = std::move(own), .loopback = {}});
  KR_TRY(Acceptor out, listen(addresses, port));
  out.impl_->host = std::string(host);
  return out;
}

bool is_loopback(std::string_view host) { return config::is_loopback(host); }

Result<> check_bind(std::string_view host, bool is_allowed) {
  if (is_allowed || is_loopback(host)) return {};
  return fail(Code::kDenied,
              "{} is not a loopback address and no TLS certificate is configured, so anyone who can reach the port could read "
              "and modify data. Set tls.dir or, on a trusted network, set tls: {{server: {{disabled: true}}}}",
              host);
}

}  // namespace kraken::net

#pragma once
// Listening sockets. A listener binds exactly the addresses it is given, with SO_REUSEADDR (a restart need not wait for
// old connections) and never SO_REUSEPORT (two processes on one port by mistake would share it in silence).

#include <boost/asio/ip/tcp.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "src/net/task.h"

namespace kraken::net {

class ListenAddresses;

/// One port on one or more addresses of this host. Made without a loop; `accept` runs on the loop that awaits it.
class Acceptor {
 public:
  Acceptor();
  Acceptor(Acceptor&&) noexcept;
  Acceptor& operator=(Acceptor&&) noexcept;
  ~Acceptor();

  /// As it was asked for.
  const std::string& host() const;
  /// The port it really has, also where 0 was asked for.
  std::uint16_t port() const;
  /// The next connection, as a socket of `target`'s loop: non-blocking, TCP_NODELAY, close-on-exec. Always awaited on
  /// one and the same loop. kCancelled after close() or when cancelled; kOverloaded when descriptors run out (the
  /// caller waits a little and goes on).
  Task<Socket> accept(Executor target);
  /// The same, of the loop that `target` names when the connection is there.
  Task<Socket> accept_for(std::function<Executor()> target);
  /// A connection that has already arrived, else kUnavailable. When no loop accepts.
  Result<Socket> accept_now(Executor target);
  /// On the loop that accepts, or when no loop does.
  void close();

 private:
  friend class ListenAddresses;
  friend Result<Acceptor> listen(std::string_view host, std::uint16_t port);
  friend Result<Acceptor> listen(ListenAddresses& addresses, std::uint16_t port);
  struct Impl;
  std::shared_ptr<Impl> impl_;
};

/// The addresses that all ports of a process listen on. What it is given while they are open, they follow. Threads: any.
class ListenAddresses {
 public:
  struct Set {
    std::vector<std::string> own;       // in text, not names; a port that is taken there is an error
    std::vector<std::string> loopback;  // besides, where no other process has the port
    friend bool operator==(const Set&, const Set&) = default;
  };
  explicit ListenAddresses(Set set) : set_(std::move(set)) {}

  /// Binds what is new and leaves what is gone, on every port; addresses that could not be had are tried again. The error is the
  /// first of `own`, by the sentence of `listen`; the others are bound all the same.
  Result<> follow(Set set);

 private:
  friend Result<Acceptor> listen(ListenAddresses& addresses, std::uint16_t port);
  std::mutex mutex_;
  Set set_;
  std::vector<std::weak_ptr<Acceptor::Impl>> ports_;
};

/// `host` is an address or a name that resolves to one or more of this host's, which are all bound (it may block on DNS: at start
/// only). A port that is taken gives kAlreadyExists with a sentence that names it and says what to do; an address this host does
/// not have gives kInvalidArgument.
Result<Acceptor> listen(std::string_view host, std::uint16_t port);
/// As above; one of `own` must be there, unless there are none yet.
Result<Acceptor> listen(ListenAddresses& addresses, std::uint16_t port);

bool is_loopback(std::string_view host);

/// Without a certificate a bind beyond loopback must be allowed in so many words (`tls: {server: {disabled: true}}`);
/// else kDenied with the sentence for the user. Called before `listen`.
Result<> check_bind(std::string_view host, bool is_allowed);

}  // namespace kraken::net

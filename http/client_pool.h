#pragma once
// The connections that a Client keeps for one loop. Private to http/. Threads: that loop.

#include <array>
#include <unordered_map>

#include "http/client.h"
#include "http/proxy.h"
#include "http/wire.h"
#include "src/net/event.h"
#include "src/net/scope.h"
#include "src/net/timer.h"

namespace kraken::http {

struct ClientConnection {
  explicit ClientConnection(net::Socket socket) : wire(std::move(socket)) {}
  /// As net::limit_unacknowledged; zero removes the limit.
  void limit_unacknowledged(Duration limit);

  Wire wire;
  std::optional<Proxy> proxy;  // that takes its plain requests; none in a tunnel
  bool reused = false;
  MonotonicTime opened = net::steady_now();
  MonotonicTime idle_since{};
  std::uint64_t generation = 0;  // of its host, when it became idle
  Duration unacknowledged_max{};
};
using ConnectionPtr = std::unique_ptr<ClientConnection>;

class LoopPool : public std::enable_shared_from_this<LoopPool> {
  struct Host;

 public:
  /// Shared by a client's loops, and indexed by a hash of the host. Connections of an earlier generation are not used.
  using Generations = std::array<std::atomic<std::uint64_t>, 256>;

  /// A place among a host's open connections. The connection closes unless it is given back.
  class Lease {
   public:
    Lease() = default;
    Lease(LoopPool& pool, Host& host, ConnectionPtr taken);
    void give_back();
    void drop() { *this = Lease(); }
    /// Whatever broke this connection may have broken the host's idle ones, so no loop uses them again.
    void discard_idle();

    ConnectionPtr connection;

   private:
    struct Release {
      void operator()(Host* host) const;
    };
    LoopPool* pool_ = nullptr;
    std::unique_ptr<Host, Release> host_;
  };

  LoopPool(net::Executor loop, ClientLimits limits, std::shared_ptr<Generations> generations)
      : limits_(std::move(limits)), generations_(std::move(generations)), handshakes_(std::move(loop)) {}

  /// With an idle connection if there is one. kOverloaded: the host has too many.
  Result<Lease> lease(const std::string& key, bool discards_idle);
  /// Fills an empty lease with the next connection that becomes idle or that `connect` makes. Handshakes with a host
  /// take turns and outlive their callers, so a busy server's work is never wasted. Their tasks must own all they use.
  net::Task<void> await_connection(std::string key, Lease& lease, std::function<net::Task<ConnectionPtr>()> connect,
                                   Duration timeout);

 private:
  struct Host {
    std::vector<ConnectionPtr> idle;  // the most recently used is last
    std::size_t leased = 0;
    std::atomic<std::uint64_t>* generation = nullptr;
    std::size_t waiting = 0;
    MonotonicTime next_handshake{};
    MonotonicTime busy_until{};  // after a slow handshake, requests rather wait for a connection that is in use
    std::shared_ptr<const Error> failure;  // of the last handshake that failed
    net::Event changed;
  };

  Host& host_of(const std::string& key);
  bool is_usable(const Host& host, ClientConnection& connection) const;
  ConnectionPtr take_idle(Host& host);
  void keep(Host& host, ConnectionPtr connection);
  void sweep();
  static net::Task<void> handshake(std::weak_ptr<LoopPool> weak, std::string key, net::Task<ConnectionPtr> connecting);

  const ClientLimits limits_;
  const std::shared_ptr<Generations> generations_;
  std::unordered_map<std::string, Host> hosts_;
  std::size_t idle_ = 0;
  MonotonicTime swept_at_{};
  net::Scope handshakes_;  // never joined: they hold the pool weakly, and end by their timeout or with the loop
};

}  // namespace kraken::http

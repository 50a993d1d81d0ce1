#include "http/client_pool.h"

#include "src/net/dial.h"
#include "src/net/timer.h"

namespace kraken::http {
namespace {

constexpr Duration kSlowHandshake = std::chrono::milliseconds(200);
constexpr Duration kSweepInterval = std::chrono::seconds(5);
constexpr Duration kHandshakeTurn = std::chrono::seconds(8);  // then another begins, in case this one's path is broken

}  // namespace

void ClientConnection::limit_unacknowledged(Duration limit) {
  if (std::exchange(unacknowledged_max, limit) != limit) net::limit_unacknowledged(wire.socket, limit);
}

LoopPool::Lease::Lease(LoopPool& pool, Host& host, ConnectionPtr taken)
    : connection(std::move(taken)), pool_(&pool), host_(&host) {
  ++host.leased;
}

void LoopPool::Lease::Release::operator()(Host* host) const { --host->leased; }

void LoopPool::Lease::give_back() {
  connection->reused = true;
  if (connection->wire.in.empty()) pool_->keep(*host_, std::move(connection));
  drop();
}

void LoopPool::Lease::discard_idle() { ++*host_->generation; }

LoopPool::Host& LoopPool::host_of(const std::string& key) {
  Host& host = hosts_[key];
  if (host.generation == nullptr)
    host.generation = &generations_->at(std::hash<std::string>{}(key) % generations_->size());
  return host;
}

/// A new connection is used even if it was closed: its request reports why.
bool LoopPool::is_usable(const Host& host, ClientConnection& connection) const {
  if (!connection.reused) return true;
  const MonotonicTime now = net::steady_now();
  return connection.generation == *host.generation && now - connection.idle_since <= limits_.idle_keep &&
         now - connection.opened <= limits_.age_max.value_or(Duration::max()) &&
         connection.wire.stream.pending() == net::Stream::Pending::kNothing;
}

ConnectionPtr LoopPool::take_idle(Host& host) {
  while (!host.idle.empty()) {
    ConnectionPtr connection = std::move(host.idle.back());
    host.idle.pop_back();
    --idle_;
    if (is_usable(host, *connection)) return connection;
  }
  return nullptr;
}

void LoopPool::keep(Host& host, ConnectionPtr connection) {
  if (host.waiting == 0 && (host.idle.size() >= limits_.idle_per_host_max || idle_ >= limits_.idle_max)) return;
  connection->wire.watchdog.disarm();
  connection->wire.in.shrink();
  connection->idle_since = net::steady_now();
  connection->generation = *host.generation;
  host.idle.push_back(std::move(connection));
  ++idle_;
  if (host.waiting > 0) host.changed.notify();
}

void LoopPool::sweep() {
  const MonotonicTime now = net::steady_now();
  if (now - swept_at_ < kSweepInterval) return;
  swept_at_ = now;
  for (auto& [key, host] : hosts_)
    idle_ -= std::erase_if(host.idle, [&](const ConnectionPtr& connection) { return !is_usable(host, *connection); });
  std::erase_if(hosts_, [now](const auto& entry) {
    return entry.second.leased == 0 && entry.second.idle.empty() && entry.second.next_handshake <= now;
  });
}

Result<LoopPool::Lease> LoopPool::lease(const std::string& key, bool discards_idle) {
  sweep();
  Host& host = host_of(key);
  if (discards_idle) ++*host.generation;
  if (host.leased >= limits_.connections_per_host_max)
    return fail(Code::kOverloaded, "too many open connections ({})", host.leased);
  return Lease(*this, host, host.idle.size() > host.waiting ? take_idle(host) : nullptr);
}

net::Task<void> LoopPool::await_connection(std::string key, Lease& lease,
                                           std::function<net::Task<ConnectionPtr>()> connect, Duration timeout) {
  Host& host = host_of(key);
  const auto earlier_failure = host.failure;
  const MonotonicTime deadline = net::steady_now() + timeout;
  Result<> result;
  ++host.waiting;
  while (result && !lease.connection) {
    const MonotonicTime now = net::steady_now();
    MonotonicTime next =
        host.leased > host.waiting ? std::max(host.next_handshake, host.busy_until) : host.next_handshake;
    if (next <= now) {
      next = host.next_handshake = now + kHandshakeTurn;
      handshakes_.spawn("http.handshake", handshake(weak_from_this(), key, connect()));
    }
    const auto woken = co_await host.changed.wait(host.changed.version(), std::min(deadline, next) - now);
    if (!woken && woken.error().code == Code::kCancelled) {
      result = woken;
    } else if (lease.connection = take_idle(host); lease.connection) {
      break;
    } else if (host.failure != earlier_failure) {
      result = std::unexpected(*host.failure);
    } else if (net::steady_now() >= deadline) {
      result = fail(Code::kUnavailable, "TLS: timed out");
    }
  }
  if (--host.waiting == 0)
    for (const ConnectionPtr& spare : host.idle) spare->reused = true;
  co_return result;
}

net::Task<void> LoopPool::handshake(std::weak_ptr<LoopPool> weak, std::string key,
                                    net::Task<ConnectionPtr> connecting) {
  const MonotonicTime began = net::steady_now();
  auto connection = co_await std::move(connecting);
  const auto pool = weak.lock();
  if (!pool || (!connection && net::steady_now() - began > kHandshakeTurn)) co_return Result<>();
  Host& host = pool->host_of(key);
  host.next_handshake = {};
  if (connection) {
    if (const Duration took = net::steady_now() - began; took > kSlowHandshake)
      host.busy_until = net::steady_now() + std::min(10 * (took - kSlowHandshake), kHandshakeTurn / 2);
    (*connection)->reused = host.waiting == 0;
    pool->keep(host, *std::move(connection));
  } else {
    host.failure = std::make_shared<const Error>(std::move(connection).error());
    host.changed.notify();
  }
  co_return Result<>();
}

}  // namespace kraken::http

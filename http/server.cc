#include "http/server.h"

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>

#include <algorithm>
#include <atomic>
#include <memory>
#include <sys/resource.h>
#include <utility>
#include <vector>

#include "config/config.h"
#include "http/connection.h"
#include "http/errors.h"
#include "src/base/assert.h"
#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/net/listen.h"
#include "src/net/loop.h"
#include "src/net/scope.h"

namespace kraken::http {

namespace {

constexpr Duration kAcceptPause = std::chrono::milliseconds(100);
constexpr Duration kRoomPause = std::chrono::milliseconds(10);

}  // namespace

Limits limits_of(const config::Http& config, Seats* seats) {
  rlimit files{};
  const std::size_t descriptors = ::getrlimit(RLIMIT_NOFILE, &files) == 0 ? files.rlim_cur : SIZE_MAX;
  return {.header_bytes = config.header_bytes,
          .header_timeout = config.header_timeout,
          .idle_timeout = config.idle_timeout,
          .connections_max = config.connections_max,
          .refusals_max = std::clamp<std::size_t>(descriptors / 32, 1, Limits().refusals_max),
          .bodies = std::make_shared<BodyBudget>(config.buffered_bytes),
          .descriptors = std::make_shared<ConnectionBudget>(descriptors / 2, descriptors / 32),
          .trusted_proxies = config::HostList::parse(config.trusted_proxies).value(),
          .seats = seats};
}

struct Server::Impl {
  Impl(net::Loops& l, net::FilePool& pool, Router router, Limits limits, ErrorWriter error_writer,
       const std::string& name, Security security)
      : loops(l),
        core(pool, std::move(router), limits, error_writer ? std::move(error_writer) : ErrorWriter(plain_error), name,
             std::move(security)),
        accepting(l.at(0).executor()) {
    for (const Route& route : core.router.routes()) KR_ASSERT(core.security.rules.empty() || route.need.who != Need::Who::kUndeclared);
    for (std::size_t i = 0; i < loops.size(); ++i) places.push_back(std::make_unique<Place>(loops.at(i).executor()));
  }

  /// The connections of one loop.
  struct Place {
    explicit Place(net::Executor executor) : scope(std::move(executor)) {}
    Connection::Set connections;
    std::atomic<std::size_t> load{0};  // those, and who is on the way to this loop
    net::Scope scope;
  };

  /// Among equals the first, which accepts: a client that comes alone wakes no second thread, and finds what its last request dialled.
  Place& least_loaded() const {
    return **std::ranges::min_element(places, {}, [](const auto& place) { return place->load.load(); });
  }

  void hand_to(Place& place, net::Socket socket, bool refused) {
    ++place.load;
    ++core.limits.descriptors->used;
    (refused ? core.refusals : core.connections).fetch_add(1);
    place.scope.spawn("http.connection", serve(place, std::move(socket), refused));
  }

  void start(net::Acceptor acceptor) {
    acceptors.push_back(std::make_unique<net::Acceptor>(std::move(acceptor)));
    accepting.spawn("http.accept", accept(*acceptors.back()));
  }

  /// Makes room for a new connection. False: all of this loop's connections are in use.
  static net::Task<bool> close_longest_idle(Place& place) {
    const auto idle = std::ranges::find_if(place.connections, &Connection::is_between_requests);
    if (idle == place.connections.end()) co_return false;
    idle->close_if_idle();
    co_return true;
  }

  net::Task<void> accept(net::Acceptor& acceptor) {
    const auto is_full = [this] {
      const std::size_t own = core.connections.load();
      const ConnectionBudget& all = *core.limits.descriptors;
      return own >= core.limits.connections_max || (all.used.load() >= all.max && own >= all.per_port);
    };
    for (;;) {
      while (is_full() && core.refusals.load() >= core.limits.refusals_max) KR_CO_CHECK(co_await net::sleep_for(kRoomPause));
      Place* place = nullptr;
      auto socket = co_await acceptor.accept_for([&] {
        place = &least_loaded();
        return place->scope.executor();
      });
      if (!socket) {
        if (socket.error().code == Code::kCancelled) co_return Result<>{};
        log::warn("http.accept_failed", "host={} port={} error={}", acceptor.host(), acceptor.port(),
                  socket.error().to_string());
        KR_CO_CHECK(co_await net::sleep_for(kAcceptPause));
        continue;
      }
      bool refused = is_full();
      for (std::size_t tried = 0; refused && tried < places.size(); ++tried) {
        Place& other = *places[evictions++ % places.size()];
        const auto closed = co_await net::on(other.scope.executor(), close_longest_idle(other));
        refused = !closed.value_or(false);
      }
      if (refused) core.probe.connection_refused();
      hand_to(*place, *std::move(socket), refused);
      if (core.stopping.load()) co_return Result<>{};  // the cancellation may have gone to close_longest_idle
    }
  }

  net::Task<void> serve(Place& place, net::Socket socket, bool refused) {
    Connection connection(core, place.connections, std::move(socket), refused);
    auto served = co_await connection.serve();
    --place.load;
    --core.limits.descriptors->used;
    co_return served;
  }

  void stop(Duration drain) {
    for (std::size_t i = 0; i < loops.size(); ++i) KR_ASSERT(!loops.at(i).is_current());
    const auto deadline = system_clock().monotonic() + drain;
    core.stopping.store(true);
    accepting.stop_and_wait();
    // What has arrived is still answered, so that nobody is cut off who could not know; after that the port refuses, and
    // whoever asks there goes elsewhere at once.
    for (auto& acceptor : acceptors) {
      for (;;) {
        Place& place = least_loaded();
        auto socket = acceptor->accept_now(place.scope.executor());
        if (!socket) break;
        hand_to(place, *std::move(socket), false);
      }
      acceptor->close();
    }
    for (auto& place : places)
      boost::asio::post(place->scope.executor(), [p = place.get()] {
        for (auto& connection : p->connections) connection.close_if_idle();
      });
    for (auto& place : places)
      place->scope.stop_and_wait(std::max(Duration::zero(), deadline - system_clock().monotonic()));
  }

  net::Loops& loops;
  Core core;
  std::vector<std::unique_ptr<net::Acceptor>> acceptors;
  std::vector<std::unique_ptr<Place>> places;
  std::size_t evictions = 0;  // attempts; the loops take turns
  bool stopped = false;
  net::Scope accepting;
};

Server::Server(net::Loops& loops, net::FilePool& pool, Router router, Limits limits, ErrorWriter error_writer,
               std::string name, Security security)
    : impl_(std::make_shared<Impl>(loops, pool, std::move(router), limits, std::move(error_writer), name,
                                   std::move(security))) {}

Server::~Server() { stop(Duration::zero()); }

void Server::count_into(ClientOutcomes& outcomes) { impl_->core.outcomes = &outcomes; }

Result<void> Server::listen(std::string_view host, std::uint16_t port) {
  KR_TRY(auto acceptor, net::listen(host, port));
  impl_->start(std::move(acceptor));
  return {};
}

Result<void> Server::listen(net::ListenAddresses& addresses, std::uint16_t port) {
  KR_TRY(auto acceptor, net::listen(addresses, port));
  impl_->start(std::move(acceptor));
  return {};
}

std::uint16_t Server::port(std::size_t listener) const { return impl_->acceptors.at(listener)->port(); }

void Server::stop(Duration drain) {
  if (std::exchange(impl_->stopped, true)) return;
  impl_->stop(drain);
}

}  // namespace kraken::http

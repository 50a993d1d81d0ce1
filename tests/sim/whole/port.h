// What lets coroutines of the product run in virtual time: a loop that only events of the simulation turn, and a
// metadata::Port that is one simulated node.
#pragma once

#include <memory>
#include <utility>

#include "src/net/task.h"
#include "src/node/catalog/policy.h"
#include "src/node/metadata/client.h"
#include "tests/sim/whole/node.h"

namespace kraken::sim::whole {

/// What turns the coroutines. Outlives the world, whose events and nodes hold those that wait.
struct VirtualLoop {
  boost::asio::io_context io{1};
  bool turning = false;

  void turn(EventQueue& events);
};

/// Waits for what `start` is given to finish with: `start(finish)`, and later `finish(Result<T>)` from an event.
template <class T, class Start>
net::Task<T> wait_for(EventQueue& events, VirtualLoop& loop, Start start) {
  const auto initiate = [&](auto handler) {
    auto shared = std::make_shared<decltype(handler)>(std::move(handler));
    start([&events, &loop, shared](Result<T> result) {
      boost::asio::post(loop.io,
                        [shared, result = std::move(result)]() mutable { std::move (*shared)(std::move(result)); });
      loop.turn(events);
    });
  };
  co_return co_await boost::asio::async_initiate<const boost::asio::use_awaitable_t<>, void(Result<T>)>(
      initiate, boost::asio::use_awaitable);
}

class NodePort final : public metadata::Port {
 public:
  NodePort(World& world, VirtualLoop& loop, size_t node) : world_(world), loop_(loop), node_(node) {}
  uint64_t op = 0;          // of the history; 0: nobody's
  bool tags_alone = false;  // of a push that asks several shards at once the history hears of the entry with the tag

  net::Task<std::string> propose(ShardId shard, std::string command, Duration deadline) override;
  net::Task<std::string> query(ShardId shard, std::string query, metadata::Read read, Duration deadline) override;

 private:
  net::Task<std::string> refuse();
  /// The history follows one call of an operation at a time, so a concurrent call becomes an operation of its own.
  uint64_t begin_call(uint64_t of, ShardId shard, bool linearizable);
  void finish(Process& process, Time began, Duration timeout, const std::function<void()>& record);

  World& world_;
  VirtualLoop& loop_;
  int calls_ = 0;  // under way
  size_t node_;
};

metadata::ClientOptions client_options(World& world, Time patience);
catalog::Policy catalog_policy(const World& world);

/// Repositories that a backend keeps too (backing.h) have names that begin with a b.
inline bool is_backed(const Repository& repository) { return repository.str().starts_with('b'); }

}  // namespace kraken::sim::whole

// One process of a node, as far as backends go: it runs tasks as src/node/upkeep/executor.cc does, and lets copies go
// as src/node/blobs/upkeep/evictor.cc does. A killed one does nothing more, though what it had sent may still arrive.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "src/node/catalog/catalog.h"
#include "src/node/upkeep/write_back.h"
#include "storage/backend/backends.h"
#include "tests/sim/whole/backing.h"
#include "tests/sim/whole/blobs.h"

namespace kraken::sim::whole {

constexpr Time kPatience = ms(2'000);  // with the metadata
constexpr Time kFrozenMax = ms(2'000);
constexpr Time kLateMax = ms(700);
/// Longer than a request may take and than a process may sleep between its last look and its request, as production's
/// minute is.
constexpr Time kSettled = kFrozenMax + kLateMax + ms(300);

class VirtualClock final : public Clock {
 public:
  explicit VirtualClock(const EventQueue& events) : events_(events) {}
  MonotonicTime monotonic() const override { return events_.now(); }
  WallTime wall() const override { return {}; }

 private:
  const EventQueue& events_;
};

void spawn(VirtualLoop& loop, EventQueue& events, boost::asio::awaitable<void> task);

struct Backing::Process : std::enable_shared_from_this<Process> {
  Process(Backing& owner, size_t number)
      : all(owner),
        world(owner.world_),
        node(number),
        boot(node_of().identity().boot_epoch),
        incarnation(node_of().incarnation()),
        inner(world, *owner.loop_, number),
        port(*this),
        client(port, world.shards, world.blocks, client_options(world, kPatience)),
        clock(world.events),
        backends(backends_of(*this)),
        write_back(
            {.late_max = kSettled, .blobs_at_once = 4, .soon = ms(50), .rest = ms(100)}, catalog,
            [this](Digest digest, std::string) { return write_blob(digest); }, backends, clock) {
    write_back.add_to(*this);
  }

  /// Of a process that has died nothing goes out any more, and nothing comes in.
  struct LivePort final : metadata::Port {
    explicit LivePort(Process& p) : process(p) {}
    net::Task<std::string> propose(ShardId shard, std::string command, Duration deadline) override {
      if (!process.lives()) co_return fail(Code::kCancelled, "the process is dead");
      auto answer = co_await process.inner.propose(shard, std::move(command), deadline);
      if (!process.lives()) co_return fail(Code::kCancelled, "the process is dead");
      co_return answer;
    }
    net::Task<std::string> query(ShardId shard, std::string query, metadata::Read read, Duration deadline) override {
      if (!process.lives()) co_return fail(Code::kCancelled, "the process is dead");
      auto answer = co_await process.inner.query(shard, std::move(query), read, deadline);
      if (!process.lives()) co_return fail(Code::kCancelled, "the process is dead");
      co_return answer;
    }
    Process& process;
  };

  static backend::Backends backends_of(Process& process) {
    Backing& all = process.all;
    const auto may_go_on = [&process]() -> std::optional<Time> {
      if (!process.lives()) return std::nullopt;
      return std::max(process.world.events.now(), process.node_of().frozen_until());
    };
    auto bucket = std::make_unique<BucketBackend>(all.bucket_, all.world_, *all.loop_, may_go_on);
    const std::string name = all.durable_ ? "bucket" : "~bucket";
    return backend::Backends::one(
        "^b", std::make_unique<const backend::Place>(name, true, true, true, false, all.layout_, std::move(bucket)));
  }

  const Node& node_of() const { return *world.nodes[node]; }
  bool lives() const {
    return node_of().up() && node_of().identity().boot_epoch == boot && node_of().incarnation() == incarnation;
  }
  const backend::Place& place() const { return *backends.places().front(); }

  void add(metadata::state::TaskKind kind, uint32_t running_max, upkeep::Runner runner, std::function<bool()> may_run) {
    kinds[kind] = {.run = std::move(runner), .may_run = std::move(may_run), .running_max = running_max};
  }
  bool leads(ShardId shard) const {
    const raft::Core* core = node_of().core(shard);
    return core != nullptr && core->view().is_leader && core->view().serving;
  }
  boost::asio::awaitable<void> look();
  boost::asio::awaitable<void> run(ShardId shard, metadata::state::Task task);
  net::Task<void> write_blob(Digest digest);
  boost::asio::awaitable<void> let_go(Digest digest);

  Backing& all;
  World& world;
  const size_t node;
  const uint64_t boot;
  const Incarnation incarnation;
  NodePort inner;
  LivePort port;
  metadata::Client client;
  catalog::Catalog catalog{client, {}, catalog_policy(world)};
  VirtualClock clock;
  const backend::Backends backends;
  upkeep::WriteBack write_back;
  struct Kind {
    upkeep::Runner run;
    std::function<bool()> may_run;
    uint32_t running_max = 0, running = 0;
  };
  std::map<metadata::state::TaskKind, Kind> kinds;
  using Id = std::pair<ShardId, std::string>;
  struct Deferred {
    Time until{};
    uint32_t failures = 0;
  };
  std::map<ShardId, Time> led;
  std::map<ShardId, size_t> left;  // tasks that the last look found
  std::map<Id, Deferred> deferred;
  std::set<Id> running;
  bool looking = false, letting_go = false;
  struct Known {
    std::optional<Digest> digest;
    Time until{};
  };
  std::map<std::string, Known> known;  // the backend's tags, as last read
};

}  // namespace kraken::sim::whole

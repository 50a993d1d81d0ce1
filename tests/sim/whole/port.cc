#include "tests/sim/whole/port.h"

#include "src/base/codec.h"
#include "tests/sim/whole/history.h"
#include "tests/sim/whole/images.h"
#include "tests/sim/whole/process.h"

namespace kraken::sim::whole {

void VirtualLoop::turn(EventQueue& events) {
  if (std::exchange(turning, true)) return;
  events.after(Time{}, [this] {
    turning = false;
    io.restart();
    io.poll();
  });
}

net::Task<std::string> NodePort::refuse() {
  return wait_for<std::string>(world_.events, loop_, [this](auto done) {
    world_.events.after(ms(1), [done] { done(fail(Code::kUnavailable, "the node is down")); });
  });
}

void NodePort::finish(Process& process, Time began, Duration timeout, const std::function<void()>& record) {
  --process.callers;
  --calls_;
  try {
    const Time due = std::max(began + process.node.to_virtual(timeout), process.node.frozen_until());
    require(world_.events.now() < due + ms(1'000), "37 deadlines", "a request ended long after its deadline");
    record();
  } catch (const Violation& violation) {
    world_.events.after({}, [violation] { throw violation; });  // the caller's coroutines might swallow it
  }
}

uint64_t NodePort::begin_call(uint64_t of, ShardId shard, bool linearizable) {
  if (calls_++ > 0 && of != 0) of = world_.history->begin({});
  world_.history->called(of, shard, linearizable);
  return of;
}

net::Task<std::string> NodePort::propose(ShardId shard, std::string command, Duration deadline) {
  const auto writes_tag = [&] {
    const auto decoded = metadata::state::decode_command(command);
    return decoded && std::holds_alternative<metadata::state::PutManifest>(*decoded);
  };
  if (!world_.nodes[node_]->up()) co_return co_await refuse();
  const uint64_t heard = begin_call(tags_alone && !writes_tag() ? 0 : op, shard, true);
  Process& process = world_.nodes[node_]->process();
  const Time began = world_.events.now();
  ++process.callers;
  const group::Pending* proposal = nullptr;
  const auto start = [&](const group::PendingPtr& pending) {
    proposal = pending.get();
    process.operations[proposal] = heard;
    process.engine().propose(shard, std::move(command), pending);
  };
  auto result = co_await group::wait(process.node.monotonic() + deadline, start);
  process.operations.erase(proposal);
  finish(process, began, deadline, [&] {
    if (result) return world_.history->answered(heard, shard, *result);
    if (result.error().code != Code::kOutcomeUnknown) world_.history->refused(heard);
  });
  if (!result && !process.alive()) co_return fail(Code::kOutcomeUnknown, "the node is down");
  co_return result;
}

net::Task<std::string> NodePort::query(ShardId shard, std::string query, metadata::Read read, Duration deadline) {
  if (!world_.nodes[node_]->up()) co_return co_await refuse();
  const uint64_t heard = begin_call(tags_alone ? 0 : op, shard, read == metadata::Read::kLinearizable);
  Process& process = world_.nodes[node_]->process();
  const Time began = world_.events.now();
  ++process.callers;
  Result<std::string> result;
  uint64_t promised = 0;
  if (read == metadata::Read::kLocal && world_.work_random.chance(0.1)) {
    auto stale = co_await process.engine().query_stale(shard, std::move(query), deadline);
    result = stale ? Result<std::string>(stale->result) : std::unexpected(stale.error());
    if (stale) promised = stale->index;
  } else {
    const auto kind = read == metadata::Read::kLocal ? group::Read::kLocal : group::Read::kLinearizable;
    result = co_await process.engine().query(shard, std::move(query), kind, deadline);
  }
  finish(process, began, deadline, [&] {
    if (!result) return;
    const uint64_t index = Reader(*result).u64();  // see FaultyMachine
    result->erase(0, sizeof index);
    require(index >= promised, "14 linearizable", "a stale read is older than it claims");
    world_.history->read_at(heard, shard, Index{index});
  });
  if (!result && !process.alive()) co_return fail(Code::kUnavailable, "the node is down");
  co_return result;
}

metadata::ClientOptions client_options(World& world, Time patience) {
  metadata::ClientOptions options;
  options.read_deadline = patience;
  options.write_deadline = patience;
  options.random = [&world] { return world.work_random.next(); };
  if (world.options.garbage) {
    options.hold = kSimHold;
    options.grace = kSimGrace;
  }
  return options;
}

catalog::Policy catalog_policy(const World& world) {
  catalog::Policy policy;
  if (world.options.backend) {
    policy.backing = [](const Repository& repository, const std::optional<TagName>&) {
      return catalog::Backing{.hides = is_backed(repository), .writes = is_backed(repository)};
    };
  }
  return policy;
}

}  // namespace kraken::sim::whole

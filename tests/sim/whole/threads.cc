#include "tests/sim/whole/threads.h"

#include <algorithm>
#include <utility>

#include "tests/sim/whole/process.h"

namespace kraken::sim::whole {

SimulatedLog::SimulatedLog(Process& process)
    : LogWriter(process.store(), process.node,
                [&process](Durable durable) { process.engine().on_persisted(std::move(durable)); }),
      process_(process) {}

void SimulatedLog::enqueue(Item item) {
  queue_.push_back(std::move(item));
  if (!std::exchange(busy_, true)) process_.later({}, [this] { write_next(); });
}

void SimulatedLog::write_next() {
  busy_ = !queue_.empty();
  if (!busy_) return;
  queue_.erase(queue_.begin(), queue_.begin() + static_cast<std::ptrdiff_t>(prepare(queue_)));
  World& world = process_.world;
  Time takes = world.options.sync_min + world.delay(world.options.sync_max - world.options.sync_min);
  if (world.random.chance(world.options.sync_stall)) takes += world.delay(ms(1'000));
  takes += std::max(process_.node.faults.disk_stalled_until - world.events.now(), Time{});
  process_.later(takes, [this] {
    execute();
    write_next();
  });
}

SimulatedApplier::SimulatedApplier(Process& process, group::StateMachine& machine)
    : Applier(process.store(), machine, process.node, static_cast<uint16_t>(process.world.options.shards),
              [&process](std::vector<Done> done) { process.applied(std::move(done)); }),
      process_(process) {}

void SimulatedApplier::enqueue(Item item) {
  queue_.push_back(std::move(item));
  if (queue_.size() > 1) return;
  World& world = process_.world;
  const Node::Faults& faults = process_.node.faults;
  const Time delay = world.delay(world.options.apply_max + ms(faults.apply_slow_until > world.events.now() ? 300 : 0));
  process_.later(std::max(delay, faults.apply_stalled_until - world.events.now()), [this] { apply_queued(); });
}

void SimulatedApplier::apply_queued() {
  if (!process_.survives(Point::kBeforeApply)) return;
  std::vector<Item> items = std::exchange(queue_, {});
  execute(items);
  process_.survives(Point::kAfterApply);
  process_.resume_callers();
  const auto delay = flush_due_in();
  if (!delay || std::exchange(flush_scheduled_, true)) return;
  process_.later(*delay, [this] {
    flush_scheduled_ = false;
    flush();
  });
}

bool SimulatedWorkers::read(group::Work work) {
  World& world = process_.world;
  if (!world.calm && world.random.chance(0.02)) return false;
  process_.later(world.delay(ms(3)), std::move(work));
  return true;
}

bool SimulatedWorkers::repair(group::Work work) {
  process_.later(process_.world.delay(ms(100)), std::move(work));
  return true;
}

Result<kv::DiskGuard::State> SimulatedWorkers::check_space() {
  const Node::Faults& faults = process_.node.faults;
  return kv::DiskGuard::State{.full = faults.disk_full, .critical = faults.disk_full && faults.disk_critical};
}

void SimulatedScheduler::wake() {
  if (std::exchange(awake_, true)) return;
  process_.later(process_.world.delay(us(30)), [this] {
    awake_ = false;
    process_.engine().turn();
    process_.turned();
  });
}

void SimulatedScheduler::wake_after(Duration delay) {
  World& world = process_.world;
  process_.later(process_.node.to_virtual(delay) + world.delay(world.options.late_timer), [this, timer = ++timer_] {
    if (timer != timer_) return;
    process_.engine().on_timer();
    process_.turned();
  });
}

}  // namespace kraken::sim::whole

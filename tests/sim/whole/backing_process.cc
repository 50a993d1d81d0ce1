#include "tests/sim/whole/backing_process.h"

#include <fmt/format.h>

#include "src/node/blobs/backends/backing.h"
#include "tests/support/spawn.h"

namespace kraken::sim::whole {

using namespace metadata;
using state::TaskKind;

void spawn(VirtualLoop& loop, EventQueue& events, boost::asio::awaitable<void> task) {
  net::spawn_on(loop.io, std::move(task));
  loop.turn(events);
}

boost::asio::awaitable<void> Backing::Process::look() {
  const auto self = shared_from_this();
  for (uint32_t i = 0; i < world.shards.count(); i++) {
    const ShardId shard = world.shards.at(i);
    if (!leads(shard)) {
      led.erase(shard);
      left.erase(shard);
      std::erase_if(deferred, [&](const auto& entry) { return entry.first.first == shard; });
      continue;
    }
    led.try_emplace(shard, world.events.now());
    state::ListTasks question{.runnable = true, .kind = {}, .after = {}, .limit = 100};
    size_t found = 0;
    for (bool more = true; more;) {
      const auto answer = co_await client.tasks.list(shard, question);
      if (!answer || !led.contains(shard)) break;
      more = answer->more && !answer->tasks.empty();
      if (more) question.after = answer->tasks.back().key;
      for (const state::Task& task : answer->tasks) {
        const auto kind = kinds.find(task.row.kind);
        if (kind == kinds.end() || !is_backed(task.row.repository)) continue;
        found++;
        const Id id{shard, task.key.id()};
        const auto waits = deferred.find(id);
        const bool is_due = waits == deferred.end() || waits->second.until <= world.events.now();
        if (running.contains(id) || !is_due || kind->second.running >= kind->second.running_max ||
            !kind->second.may_run())
          continue;
        running.insert(id);
        kind->second.running++;
        spawn(*all.loop_, world.events, run(shard, task));
      }
      if (!more) left[shard] = found;
    }
  }
  looking = false;
}

boost::asio::awaitable<void> Backing::Process::run(ShardId shard, state::Task task) {
  const auto self = shared_from_this();
  const Id id{shard, task.key.id()};
  Kind& kind = kinds.at(task.row.kind);
  if (task.row.kind == TaskKind::kWriteBackTag && !task.row.tag.str().empty())
    all.write_tasks_.try_emplace(id, all.tag_key(task.row.repository, task.row.tag), task.row.tag_revision);
  const auto since = led.find(shard);
  const upkeep::Due due{
      .shard = shard, .task = std::move(task), .led_since = since == led.end() ? world.events.now() : since->second};
  const auto done = co_await kind.run(due);
  running.erase(id);
  kind.running--;
  if (world.verbose)
    fmt::print("{:>9} us node {} task {} of {}:{} at {}: {}\n", world.events.now().count() / 1000, node, id.second,
               due.task.row.repository.str(), due.task.row.tag.str(), due.task.row.tag_revision,
               !done   ? done.error().to_string()
               : *done ? "again"
                       : "done");
  if (done && !*done) {
    deferred.erase(id);
  } else if (done) {
    deferred[id] = {.until = world.events.now() + **done, .failures = 0};
  } else {
    Deferred& waits = deferred[id];
    waits.until = world.events.now() + ms(50ull << std::min(waits.failures++, 4u));
  }
  // One more may run now.
  if (lives() && !std::exchange(looking, true)) spawn(*all.loop_, world.events, look());
}

/// As Service::write_back: by the first holder that is there.
net::Task<void> Backing::Process::write_blob(Digest digest) {
  const auto self = shared_from_this();
  KR_CO_TRY(const auto found, co_await client.blobs.get(digest));
  if (!found.readable()) co_return fail(Code::kNotFound, "no blob {}", digest.str());
  if (std::ranges::binary_search(found.row->backends, place().name)) co_return Result<>();
  for (const Holder& holder : found.row->holders) {
    for (size_t i = 0; i < world.nodes.size(); i++) {
      if (store_of(i) != holder.store) continue;
      // Who has left the ring has given its blobs away (src/node/upkeep/repair.h): nodes here share them instead.
      if (all.world_.membership.in_ring(i) && all.process(i) == nullptr) continue;
      const std::shared_ptr<Process> at = all.world_.membership.in_ring(i) ? all.processes_[i] : self;
      auto brought =
          co_await blobs::bring(at->place(), at->client, {.fd = -1, .bytes = found.row->size, .digest = digest});
      if (!brought) co_return std::unexpected(std::move(brought).error());
      co_return Result<>();
    }
  }
  co_return fail(Code::kUnavailable, "none of its holders answers");
}

boost::asio::awaitable<void> Backing::Process::let_go(Digest digest) {
  const auto self = shared_from_this();
  all.leaving_[digest] = world.events.now();
  const auto gone = co_await blobs::leave_to_backend(backends, client, digest, store_of(node));
  if (gone && gone->lost_by != nullptr) {
    const auto again = co_await write_blob(digest);
    static_cast<void>(again);  // else whoever wants to let it go next finds out
  }
  letting_go = false;
}

}  // namespace kraken::sim::whole

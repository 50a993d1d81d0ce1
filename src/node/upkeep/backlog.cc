#include "src/node/upkeep/backlog.h"

#include "src/base/log.h"

namespace kraken::upkeep {

void Backlog::add(metadata::ShardId shard, Place from) {
  shards_.try_emplace(shard, Waiting{.after = from}).first->second.is_added = true;
  added_.notify();
}

std::optional<metadata::ShardId> Backlog::next_shard() const {
  const MonotonicTime now = system_clock().monotonic();
  std::optional<metadata::ShardId> first;
  for (const auto& [shard, waiting] : shards_) {
    if (waiting.not_before > now) continue;
    if (shard > last_) return shard;
    if (!first) first = shard;
  }
  return first;
}

net::Worker Backlog::worker() {
  const auto pause = [this] {
    if (shards_.empty()) return net::Worker::kNever;
    return next_shard() ? net::Worker::kAtOnce : work_.retry_after;
  };
  return {.name = fmt::format("tasks.{}", name(work_.kind)),
          .step = [this] { return step(); },
          .pause = pause,
          .woken_by = &added_};
}

/// The step includes the throttle's pause, because new tasks must not shorten it.
net::Task<void> Backlog::step() {
  const auto shard = next_shard();
  if (!shard) co_return Result<>();
  last_ = *shard;
  const Throttle::Step paced = throttle_.begin_step(work_.page_max);
  KR_CO_CHECK(co_await run_page(*shard, paced.size));
  co_return co_await throttle_.end_step(paced);
}

net::Task<void> Backlog::run_page(metadata::ShardId shard, std::uint32_t limit) {
  shards_.at(shard).is_added = false;
  // Of all kinds: a read that passes over the others has no bound.
  metadata::state::ListTasks query{.runnable = true, .kind = {}, .after = shards_.at(shard).after, .limit = limit};
  auto listed = co_await metadata_.tasks.list(shard, query);
  Result<> done;
  if (listed) {
    if (!listed->tasks.empty()) query.after = listed->tasks.back().key;
    std::erase_if(listed->tasks, [&](const auto& task) { return task.row.kind != work_.kind; });
    if (!listed->tasks.empty()) done = co_await work_.run(shard, std::move(listed->tasks));
  } else {
    done = std::unexpected(listed.error());
  }

  const auto found = shards_.find(shard);
  if (found == shards_.end()) co_return Result<>();
  Waiting& waiting = found->second;
  waiting.after = query.after;
  if (!done) {
    waiting.has_failed = true;
    waiting.not_before = system_clock().monotonic() + work_.retry_after;
    log::debug("tasks.again", "shard={} kind={} error={}", shard.value(), name(work_.kind), done.error().to_string());
    if (done.error().code == Code::kCancelled) co_return done;  // A node that is stopping skips the throttle.
  }
  if (listed && listed->more) co_return Result<>();
  if (std::exchange(waiting.has_failed, false)) {
    waiting.after.reset();
  } else if (!waiting.is_added) {
    shards_.erase(found);
  }
  co_return Result<>();
}

}  // namespace kraken::upkeep

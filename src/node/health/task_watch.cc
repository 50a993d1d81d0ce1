#include "src/node/health/task_watch.h"

#include "consensus/group/node.h"
#include "src/node/metadata/client.h"
#include "src/node/upkeep/write_back.h"

namespace kraken::health {

TaskWatch::TaskWatch() {
  using enum metadata::state::TaskKind;
  for (const auto kind : {kCopy, kWriteBackBlob, kWriteBackTag, kDeleteBackendTag, kReplicateTag, kNotify, kCollect})
    backlogs_.by_kind.try_emplace(std::string(metadata::state::name(kind)));
}

net::Task<void> TaskWatch::check(const StatusDeps& deps) {
  TaskBacklogs found;
  for (const auto& [kind, before] : backlogs().by_kind) found.by_kind.try_emplace(kind);
  const metadata::state::ListTasks query{.runnable = true, .kind = {}, .after = {}, .limit = 1000};
  for (const group::ShardStatus& shard : deps.groups->status()) {
    if (!shard.serving || shard.shard == group::kSystemShard) continue;
    KR_CO_TRY(const auto page, co_await deps.metadata->tasks.list(shard.shard, query));
    const MonotonicTime now = system_clock().monotonic();
    ShardClock& clock = clocks_[shard.shard.value()];
    if (clock.time != page.now) clock = {page.now, now};
    for (const metadata::state::Task& task : page.tasks) {
      const Duration due = task.row.failures > 0 ? task.row.created : task.key.due;  // a failure postpones it
      const auto count = [&](TaskBacklog& backlog) {
        ++backlog.waiting;
        backlog.oldest = std::max(backlog.oldest, page.now - due + (now - clock.first_seen));
      };
      count(found.by_kind[std::string(metadata::state::name(task.row.kind))]);
      const std::string backend = deps.write_back != nullptr ? deps.write_back->backend_of(task.row) : "";
      if (!backend.empty()) count(found.by_backend[backend]);
    }
    KR_CO_CHECK(co_await net::yield());  // a local read never suspends, and clients share this loop
  }
  const std::scoped_lock lock(mutex_);
  backlogs_ = std::move(found);
  co_return Result<>();
}

TaskBacklogs TaskWatch::backlogs() const {
  const std::scoped_lock lock(mutex_);
  return backlogs_;
}

}  // namespace kraken::health

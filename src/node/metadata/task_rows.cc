#include "src/node/metadata/task_rows.h"

#include "src/base/abbreviate.h"
#include "src/node/metadata/client_ask.h"

namespace kraken::metadata {

net::Task<state::TasksAnswer> TaskRows::list(ShardId shard, state::ListTasks query, Read read) {
  co_return co_await ask(client_, shard, std::move(query), read);
}

net::Task<state::Task> TaskRows::claim(ShardId shard, state::TaskKey key, std::uint64_t revision, std::string claimant,
                                       Duration lasts) {
  state::ClaimTask command{key, revision, std::move(claimant), lasts};
  KR_CO_TRY(auto outcome, co_await client_.propose_to(shard, command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, fmt::format("claim of task {}", key.id())));
  if (!outcome.task) co_return fail(Code::kInternal, "claim of task {}: the outcome has no task", key.id());
  co_return state::Task{key, *std::move(outcome.task)};
}

net::Task<> TaskRows::finish(ShardId shard, state::TaskKey key, std::uint64_t revision) {
  state::FinishTask command{key, revision};
  KR_CO_TRY(auto outcome, co_await client_.propose_to(shard, command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, fmt::format("end of task {}", key.id())));
  co_return Result<>();
}

net::Task<> TaskRows::postpone(ShardId shard, state::TaskKey key, std::uint64_t revision, Duration delay,
                               std::string error) {
  state::PostponeTask command{key, revision, delay, abbreviate(error, state::kTaskErrorBytesMax)};
  KR_CO_TRY(auto outcome, co_await client_.propose_to(shard, command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, fmt::format("delay of task {}", key.id())));
  co_return Result<>();
}

net::Task<> TaskRows::add(ShardId shard, state::TaskRow task, Duration delay) {
  const std::string what = fmt::format("new task {}", state::name(task.kind));
  state::AddTask command{std::move(task), delay};
  KR_CO_TRY(auto outcome, co_await client_.propose_to(shard, command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, what));
  co_return Result<>();
}

}  // namespace kraken::metadata

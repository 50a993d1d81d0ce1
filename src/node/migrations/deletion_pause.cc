#include "src/node/migrations/deletion_pause.h"

#include "src/net/parallel.h"
#include "src/node/migrations/migrations.h"
#include "src/node/upkeep/garbage_run.h"

namespace kraken::migrations {
namespace {

namespace state = metadata::state;

constexpr Duration kPostponedBy = std::chrono::days(3650);
constexpr std::size_t kAtOnce = 16;

net::Task<> postpone(metadata::Client& client, metadata::ShardId shard, state::Task task) {
  KR_CO_TRY(const auto blob, co_await client.get_blob(task.row.digest));
  // A blob that is marked already was deleted by name, and `kraken gc run` would not bring its task back.
  if (!blob.row || blob.row->state != metadata::BlobState::kLive) co_return Result<>();
  // A refusal means that another node has changed the task. The next round sees the result.
  KR_CO_CHECK(co_await client.propose_to(shard, state::PostponeTask{task.key, task.row.revision, kPostponedBy, ""}));
  co_return Result<>();
}

net::Task<bool> is_paused(metadata::Client& client) {
  KR_CO_TRY(const auto setting, co_await client.settings().get(metadata::kDeletionPaused.of()));
  co_return setting.exists();
}

}  // namespace

net::Task<> postpone_collection(metadata::Client& client, metadata::ShardId shard) {
  for (state::ListTasks query{.runnable = false, .kind = state::TaskKind::kCollect, .after = {}};;) {
    KR_CO_TRY(const auto page, co_await client.list_tasks(shard, query));
    std::vector<net::Task<>> changes;
    for (const state::Task& task : page.tasks)
      if (task.key.due < page.now + kPostponedBy / 2) changes.push_back(postpone(client, shard, task));
    if (changes.empty()) co_return Result<>();
    KR_CO_TRY(const bool was_paused, co_await is_paused(client));
    if (!was_paused) co_return Result<>();
    for (const auto& changed : co_await net::parallel(std::move(changes), kAtOnce)) KR_CO_CHECK(changed);
    // `kraken gc run` may have passed this shard meanwhile.
    KR_CO_TRY(const bool is_still_paused, co_await is_paused(client));
    if (!is_still_paused) co_return co_await tasks::apply_hold(client, shard);
    query.after = page.tasks.back().key;
  }
}

net::Task<> resume_deletion(metadata::Client& client, const metadata::SettingsFollower& followed) {
  KR_CO_CHECK(co_await client.settings().erase(metadata::kDeletionPaused.of()));
  co_return co_await followed.catch_up(client.settings(), metadata::kDeletionPaused.of());
}

}  // namespace kraken::migrations

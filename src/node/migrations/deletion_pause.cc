#include "src/node/migrations/deletion_pause.h"

#include "src/net/parallel.h"
#include "src/node/metadata/pages.h"
#include "src/node/migrations/migrations.h"
#include "src/node/upkeep/garbage_run.h"

namespace kraken::migrations {
namespace {

namespace state = metadata::state;

constexpr Duration kPostponedBy = std::chrono::days(3650);
constexpr std::size_t kAtOnce = 16;

net::Task<> postpone(metadata::Client& client, metadata::ShardId shard, state::Task task) {
  KR_CO_TRY(const auto blob, co_await client.blobs.get(task.row.digest));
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

net::Task<> postpone_collection(metadata::Client& client, metadata::ShardId shard) {
  const state::ListTasks all{.runnable = false, .kind = state::TaskKind::kCollect, .after = {}};
  for (metadata::Pages pages(client, shard, all, metadata::Read::kLocal); pages.has_next();) {
    KR_CO_TRY(const auto page, co_await pages.next());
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
  }
  co_return Result<>();
}

}  // namespace

net::Task<bool> keep_collection_postponed(metadata::Client& client) {
  if (client.is_upgrade_finished()) co_return true;
  KR_CO_TRY(const bool is_still_paused, co_await is_paused(client));
  Result<bool> result = !is_still_paused;
  for (std::uint32_t i = 0; is_still_paused && i < client.shards().count(); ++i) {
    const auto done = co_await postpone_collection(client, client.shards().at(i));
    if (!done) result = std::unexpected(done.error());
    if (!done && done.error().code == Code::kCancelled) break;
  }
  co_return result;
}

net::Task<> resume_deletion(metadata::Client& client, const metadata::SettingsFollower& followed) {
  KR_CO_CHECK(co_await client.settings().erase(metadata::kDeletionPaused.of()));
  co_return co_await followed.catch_up(client.settings(), metadata::kDeletionPaused.of());
}

}  // namespace kraken::migrations

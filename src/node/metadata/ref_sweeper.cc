#include "src/node/metadata/ref_sweeper.h"

#include "src/node/metadata/client_ask.h"
#include "src/node/metadata/state/sweep.h"
#include "src/net/parallel.h"

namespace kraken::metadata {
namespace {

// The command ended the task, unless there was no such reference any more: then it still stands.
net::Task<> end_task(Client& client, ShardId shard, state::Task task) {
  auto ended = co_await client.tasks.finish(shard, task.key, task.row.revision);
  if (!ended && ended.error().code == Code::kNotFound) co_return Result<>();
  co_return ended;
}

}  // namespace

net::Task<Swept> verify_ref(Client& client, state::Task task) {
  const state::TaskRow row = task.row;
  const ShardId here = client.shards().of(row.digest);
  const ShardId there = client.shards().of(row.repository);
  state::GetManifest question{row.repository, row.manifest};
  KR_CO_TRY(const auto manifest, co_await ask(client, there, std::move(question), Read::kLinearizable));
  const state::RefName ref{row.repository, row.manifest, row.push};

  const state::Sweep decision = state::sweep(row.push, manifest.row, manifest.now);
  if (decision == state::Sweep::kLater) {
    // Time stands still in a quiet shard.
    KR_CO_TRY(const Duration now, co_await client.tick(there));
    const Duration wait = std::max<Duration>(row.push.time + state::kPushIdLimit - now, std::chrono::seconds(1));
    KR_CO_CHECK(co_await client.tasks.postpone(here, task.key, row.revision, wait, ""));
    co_return Swept::kLater;
  }
  if (decision == state::Sweep::kRemove) {
    KR_CO_CHECK(co_await client.blobs.unref(row.digest, ref));
  } else {
    state::Verified command{row.digest, ref};
    KR_CO_TRY(const auto outcome, co_await client.propose(command));
    if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, "verification of a reference"));
  }
  KR_CO_CHECK(co_await end_task(client, here, std::move(task)));
  co_return decision == state::Sweep::kKeep ? Swept::kKept : Swept::kRemoved;
}

net::Task<Swept> remove_refs(Client& client, state::Task task) {
  const state::RefName ref{task.row.repository, task.row.manifest, task.row.push};
  std::vector<net::Task<>> removals;
  for (const Digest& digest : task.row.digests) removals.push_back(client.blobs.unref(digest, ref));
  const auto removed = co_await net::parallel(std::move(removals), kRefsAtOnce);
  for (const auto& one : removed) KR_CO_CHECK(one);
  const ShardId shard = client.shards().of(task.row.repository);
  KR_CO_CHECK(co_await end_task(client, shard, std::move(task)));
  co_return Swept::kRemoved;
}

}  // namespace kraken::metadata

#include <map>

#include "src/base/backoff.h"
#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/node/metadata/client_ask.h"
#include "src/node/migrations/count_usage.h"
#include "src/node/migrations/deletion_pause.h"
#include "src/node/migrations/import_elsewhere.h"
#include "src/node/migrations/raise.h"
#include "src/node/migrations/walk.h"
#include "src/node/work/scheduler.h"

namespace kraken::migrations {
namespace {

using namespace std::chrono_literals;
using metadata::ShardId;

constexpr Duration kLookInterval = 2s;
/// A node of 0.6.0 that hears of the raise late may write an old row after the migration has passed its shard.
constexpr Duration kRecheck = 10min;
constexpr Backoff kRetry{kLookInterval, 10min};

net::Task<bool> to_its_end(net::Task<> migration) {
  KR_CO_CHECK(co_await std::move(migration));
  co_return true;
}

/// After a quorum recovery, a blob without references may well be needed.
net::Task<bool> walk_unless_references_lost(const Deps& deps, ShardId shard) {
  if (deps.client.references_lost()) co_return false;
  co_return co_await walk_shard(deps.client, deps.read, shard);
}

/// Covers all shards, because nodes of 0.6.0 may lead them. Ends with the pause, or with the way back.
net::Task<> keep_collection_postponed(metadata::Client& client) {
  while (!client.is_upgrade_finished()) {
    const auto paused = co_await client.settings().get(metadata::kDeletionPaused.of());
    if (paused && !paused->exists()) break;
    for (std::uint32_t i = 0; paused && i < client.shards().count(); ++i) {
      const auto done = co_await postpone_collection(client, client.shards().at(i));
      if (!done && done.error().code == Code::kCancelled) co_return done;
      if (!done) log::warn("migration.failed", "name=pause error=\"{}\"", done.error().to_string());
    }
    KR_CO_CHECK(co_await net::sleep_for(kLookInterval));
  }
  co_return Result<>();
}

}  // namespace

net::Task<bool> is_migrated(metadata::Client& client, ShardId shard) {
  namespace state = metadata::state;
  KR_CO_TRY(const auto walk, co_await ask(client, shard, state::GetWalk(), metadata::Read::kLocal));
  if (!walk.row || walk.row->stage != state::WalkStage::kDone) co_return false;
  KR_CO_TRY(const auto usage, co_await ask(client, shard, state::GetUsage(), metadata::Read::kLocal));
  co_return usage.upkeep.has_value() && usage.upkeep->uncounted_at == 0;
}

/// Each migration has a task of its own, so that one that waits for a backend holds up no other.
net::Task<> Runner::run() {
  KR_CO_CHECK(co_await raise_cluster(deps_));
  const auto spawn = [this](std::string_view name, Step step) {
    scope_.spawn("migrations.step", run_on_led_shards(name, std::move(step)));
  };
  spawn("walk", std::bind_front(walk_unless_references_lost, std::cref(deps_)));
  spawn("usage", [this](ShardId shard) { return to_its_end(count_manifests(deps_.client, shard)); });
  if (deps_.client.options().importer != nullptr)
    spawn("elsewhere", [this](ShardId shard) { return to_its_end(import_elsewhere(deps_.client, shard)); });
  scope_.spawn("migrations.marks", drop_default_marks(deps_.client));
  co_return co_await keep_collection_postponed(deps_.client);
}

net::Task<> Runner::run_on_led_shards(std::string_view name, Step step) const {
  std::map<ShardId, MonotonicTime> done_until;
  for (std::uint32_t failed_rounds = 0;;) {
    KR_CO_CHECK(co_await net::sleep_for(kRetry.after(failed_rounds)));
    bool has_failed = false;
    for (const auto& [shard, since] : deps_.scheduler.led()) {
      if (system_clock().monotonic() < done_until[shard]) continue;
      const auto is_done = co_await step(shard);
      if (!is_done && is_done.error().code == Code::kCancelled) co_return std::unexpected(is_done.error());
      if (!is_done) {
        has_failed = true;
        log::warn("migration.failed", "name={} shard={} error=\"{}\"", name, shard.value(),
                  is_done.error().to_string());
      } else if (*is_done) {
        done_until[shard] = system_clock().monotonic() + kRecheck;
        log::debug("migration.done", "name={} shard={}", name, shard.value());
      }
    }
    failed_rounds = has_failed ? failed_rounds + 1 : 0;
  }
}

}  // namespace kraken::migrations

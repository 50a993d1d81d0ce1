#include <map>

#include "src/base/log.h"
#include "src/node/jobs/leadership.h"
#include "src/node/metadata/client_ask.h"
#include "src/node/migrations/count_usage.h"
#include "src/node/migrations/import_elsewhere.h"
#include "src/node/migrations/logins.h"
#include "src/node/migrations/pattern_admin.h"
#include "src/node/migrations/raise.h"
#include "src/node/migrations/walk.h"

namespace kraken::migrations {
namespace {

using namespace std::chrono_literals;
using metadata::ShardId;

constexpr Duration kLookInterval = 2s;
/// Any entry that stores a manifest without its sizes leaves the shard uncounted again, so no shard is done for good.
constexpr Duration kRecheck = 10min;
constexpr Backoff kRetry{kLookInterval, 10min};
constexpr net::Worker::FailureLog kFailed{log::Level::kWarn, "migration.failed"};

net::Task<bool> to_its_end(net::Task<> migration) {
  KR_CO_CHECK(co_await std::move(migration));
  co_return true;
}

/// After a quorum recovery, a blob without references may well be needed.
net::Task<bool> walk_unless_references_lost(const Deps& deps, ShardId shard) {
  if (deps.client.references_lost()) co_return false;
  co_return co_await walk_shard(deps.catalog, shard);
}

using Round = std::function<net::Task<bool>()>;

net::Task<> run_unless_done(const Round& round, bool& is_done) {
  if (is_done) co_return Result<>();
  KR_CO_TRY(is_done, co_await round());
  co_return Result<>();
}

/// A worker that repeats `round` until it returns true.
net::Worker until_done(std::string name, Duration every, Round round) {
  const auto is_done = std::make_shared<bool>(false);
  return {.name = std::move(name),
          .step = [round, is_done] { return run_unless_done(round, *is_done); },
          .pause = [every, is_done] { return *is_done ? net::Worker::kNever : every; },
          .retry = Backoff{1s, kLookInterval},
          .on_failure = kFailed};
}

/// A shard that fails does not hold up the others.
net::Task<> migrate_shards(std::vector<ShardId> shards, std::string_view name,
                           const std::function<net::Task<bool>(ShardId)>& step,
                           std::map<ShardId, MonotonicTime>& done_until) {
  Result<> result;
  for (const ShardId shard : shards) {
    if (system_clock().monotonic() < done_until[shard]) continue;
    const auto is_done = co_await step(shard);
    if (!is_done) result = std::unexpected(is_done.error().within(fmt::format("shard {}", shard.value())));
    if (!is_done && is_done.error().code == Code::kCancelled) break;
    if (!is_done.value_or(false)) continue;
    done_until[shard] = system_clock().monotonic() + kRecheck;
    log::debug("migration.done", "name={} shard={}", name, shard.value());
  }
  co_return result;
}

}  // namespace

net::Task<bool> is_migrated(metadata::Client& client, ShardId shard) {
  namespace state = metadata::state;
  KR_CO_TRY(const auto walk, co_await ask(client, shard, state::GetWalk(), metadata::Read::kLocal));
  if (!walk.row || walk.row->stage != state::WalkStage::kDone) co_return false;
  KR_CO_TRY(const auto usage, co_await ask(client, shard, state::GetUsage(), metadata::Read::kLocal));
  co_return usage.upkeep.has_value() && usage.upkeep->uncounted_at == 0;
}

Runner::Runner(Deps deps, net::Workers& workers, net::Loop& loop)
    : deps_(std::move(deps)), scope_(workers, loop.executor(), net::StopStage::kFirst) {
  scope_.add(until_done("migrations.raise", 200ms, [this] { return raise(); }));
}

/// Each migration has a worker of its own, so that one that waits for a backend holds up no other.
net::Task<bool> Runner::raise() {
  if (!check_raised(deps_.groups)) {
    KR_CO_CHECK(co_await raise_if_all_connected(deps_));
    co_return false;
  }
  add_for_led_shards("walk", std::bind_front(walk_unless_references_lost, std::cref(deps_)));
  add_for_led_shards("usage", [this](ShardId shard) { return to_its_end(count_manifests(deps_.client, shard)); });
  if (deps_.catalog.has_backends())
    add_for_led_shards("elsewhere",
                       [this](ShardId shard) { return to_its_end(import_elsewhere(deps_.catalog, shard)); });
  scope_.add(until_done("migrations.marks", 10s, [this] { return drop_default_marks(deps_.client); }));
  scope_.add(until_done("migrations.preheat_only", kLookInterval, [this] { return drop_preheat_only(deps_.client); }));
  co_return true;
}

void Runner::add_for_led_shards(std::string_view name, Step step) {
  auto round = [this, name, step, done_until = std::map<ShardId, MonotonicTime>()]() mutable {
    return migrate_shards(deps_.leadership.shards(), name, step, done_until);
  };
  scope_.add({.name = fmt::format("migrations.{}", name),
              .step = std::move(round),
              .every = kLookInterval,
              .retry = kRetry,
              .on_failure = kFailed});
}

}  // namespace kraken::migrations

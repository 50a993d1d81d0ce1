#include "src/tasks/upgrade_walk.h"

#include "src/base/log.h"
#include "src/metadata/upgrade_walk.h"
#include "src/tasks/usage.h"

namespace kraken::tasks {

using metadata::ShardId;
using metadata::state::WalkStage;

net::Task<void> UpgradeWalk::run(const jobs::Scheduler& scheduler) {
  for (Duration wait = options_.look_interval;;) {
    KR_CO_CHECK(co_await net::sleep_for(wait));
    wait = options_.look_interval;
    if (!metadata_.collects() || metadata_.references_lost()) continue;
    for (const auto& [shard, since] : scheduler.led()) {
      Result<> walked;
      if (!done_.contains(shard)) walked = co_await walk(shard);
      if (walked && metadata_.has_upkeep() && !counted_.contains(shard)) {
        walked = co_await count_manifests(metadata_, shard);
        if (walked) counted_.insert(shard);
      }
      if (walked) continue;
      if (walked.error().code == Code::kCancelled) co_return walked;
      log::warn("upgrade.walk_failed", "shard={} error=\"{}\"", shard.value(), walked.error().to_string());
      wait = options_.retry;
    }
  }
}

net::Task<void> UpgradeWalk::walk(ShardId shard) {
  for (;;) {
    KR_CO_TRY(const auto at, co_await metadata::walk_on(metadata_, read_, shard, options_.page));
    if (at.stage == WalkStage::kDone) break;
    if (at.stage == WalkStage::kIndexed) {
      if (!all_indexed_) {
        KR_CO_TRY(all_indexed_, co_await metadata::all_indexed(metadata_));
      }
      if (!all_indexed_) co_return Result<>{};
      KR_CO_CHECK(co_await metadata::begin_blobs(metadata_, shard));
    }
    if (at.last) KR_CO_CHECK(co_await net::sleep_for(options_.rest));
  }
  done_.insert(shard);
  co_return Result<>{};
}

}  // namespace kraken::tasks

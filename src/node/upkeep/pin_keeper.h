#pragma once
// Keeps pinned images whole. Every node knows their blobs, for repair. The leader of the first shard fetches what the
// nodes lack. Threads: any; start and stop from outside the loop. Lifetime: stop() before the references go.

#include <atomic>
#include <functional>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "src/base/problems.h"
#include "src/base/ttl_cache.h"
#include "src/net/loop.h"
#include "src/net/scope.h"
#include "src/node/metadata/settings_follower.h"
#include "src/node/upkeep/cache_pins.h"

namespace kraken::tasks {

class PinKeeper {
 public:
  /// `on_more` is called when further blobs have become pinned.
  PinKeeper(metadata::Client& metadata, metadata::SettingsFollower& settings, std::function<void()> on_more,
            net::Loop& loop)
      : metadata_(metadata), settings_(settings), on_more_(std::move(on_more)), scope_(loop.executor()) {}
  void start();
  void stop() { scope_.stop_and_wait(); }
  void leadership(metadata::ShardId shard, bool leads);

  bool is_pinned(const Digest& digest) const;

 private:
  net::Task<> run();
  net::Task<> refresh();
  net::Task<> complete_all();
  net::Task<> complete(std::string pin);

  metadata::Client& metadata_;
  metadata::SettingsFollower& settings_;
  const std::function<void()> on_more_;
  std::atomic<bool> leads_{false};
  net::Event changed_;
  TtlCache<bool> imported_{2000};  // by repository and digest
  mutable std::mutex mutex_;       // guards blobs_
  std::set<Digest> blobs_;
  ProblemReporter problems_{ProblemCode::kContent, ProblemSubject::shared("pins")};
  net::Scope scope_;  // last
};

}  // namespace kraken::tasks

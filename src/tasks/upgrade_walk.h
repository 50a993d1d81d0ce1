#pragma once
// When a shard is walked for what version 1 left behind (metadata/upgrade_walk.h): once, by its leader, as soon as the
// cluster's version allows. The same goes for counting the manifests of versions 1 to 4 (usage.h).
//
// Threads: start and stop from any. Lifetime: stop() before the references go.

#include <chrono>
#include <set>

#include "src/jobs/scheduler.h"
#include "src/metadata/client.h"
#include "src/metadata/manifest_push.h"
#include "src/net/loop.h"
#include "src/net/scope.h"

namespace kraken::tasks {

class UpgradeWalk {
 public:
  struct Options {
    Duration look_interval = std::chrono::seconds(2);  // whether there is a shard to walk
    Duration retry = std::chrono::seconds(10);         // after an error
    Duration rest = std::chrono::milliseconds(200);    // between pages, which clients' entries must not wait for
    std::uint32_t page = 1000;
  };

  UpgradeWalk(Options options, metadata::Client& metadata, metadata::ManifestReader read, net::Loop& loop)
      : options_(options), metadata_(metadata), read_(std::move(read)), scope_(loop.executor()) {}

  void start(const jobs::Scheduler& scheduler) { scope_.spawn("tasks.upgrade_walk", run(scheduler)); }
  /// Not on the loop. Repeating it is harmless.
  void stop() { scope_.stop_and_wait(); }

  /// Goes on with the shard's walk, to its end or to where it has to wait for other shards.
  net::Task<void> walk(metadata::ShardId shard);

 private:
  net::Task<void> run(const jobs::Scheduler& scheduler);

  const Options options_;
  metadata::Client& metadata_;
  const metadata::ManifestReader read_;
  std::set<metadata::ShardId> done_;
  std::set<metadata::ShardId> counted_;
  bool all_indexed_ = false;
  net::Scope scope_;  // last
};

}  // namespace kraken::tasks

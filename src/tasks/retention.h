#pragma once
// Deletes what the rules of the configuration let go (docs/guides/retention.md): first a plan of one shard, then
// each step of it by an entry that looks again whether something needs what goes. The leader of a shard does it every
// few hours; `kraken retention run` has any node do it at once. The periodic run also expires tag history.
//
// Threads: plan and remove any loop; start and stop from any. Lifetime: stop() before the references go.

#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "src/metadata/client.h"
#include "src/net/loop.h"
#include "src/net/scope.h"
#include "src/tasks/retention_rules.h"

namespace kraken::tasks {

/// A tag; or a manifest that nothing names, with the tags that hold its signatures.
struct Going {
  Repository repository;
  std::optional<metadata::state::NamedTag> tag;
  Digest manifest;
  Duration age{};  // since its last push
  std::vector<metadata::state::NamedTag> signatures = {};
  std::optional<Duration> pulled = std::nullopt;  // the tag, so long ago, to a day; none: not as far as is known
};

struct RetentionPlan {
  std::vector<Going> going;
  bool more = false;  // than kGoingMax: they go with the next run
  struct Held {
    Repository repository;
    std::size_t going = 0;
    std::size_t tags = 0;
  };
  std::vector<Held> held;  // repositories of which most tags would go
};

class Retention {
 public:
  struct Options {
    /// Rules are read when a node starts. Who has changed them has so long to look at what they do.
    Duration first = std::chrono::hours(24);
    Duration interval = std::chrono::hours(6);
  };
  static constexpr std::size_t kGoingMax = 100'000;

  Retention(Options options, RetentionRules rules, metadata::Client& metadata, net::Loop& loop)
      : options_(options), rules_(std::move(rules)), metadata_(metadata), scope_(loop.executor()) {}

  /// Why nothing goes; "": it does.
  std::string why_off() const;

  void start() { scope_.spawn("tasks.retention", run()); }
  /// Not on the loop. Repeating it is harmless.
  void stop() { scope_.stop_and_wait(); }
  void leadership(metadata::ShardId shard, bool leads);

  /// What goes of a shard now. Nothing that becomes free by the plan itself: that is the next one's.
  net::Task<RetentionPlan> plan(metadata::ShardId shard) const;
  /// Whether it went. What was pushed or named since the plan stays.
  net::Task<bool> remove(const Going& going) const;

 private:
  net::Task<void> run();
  net::Task<void> look_at(metadata::ShardId shard);
  net::Task<void> plan_untagged(metadata::ShardId shard, Now now, RetentionPlan& plan) const;
  /// Signature tags whose image was deleted.
  net::Task<void> plan_orphans(Repository repository, Now now, RetentionPlan& plan) const;
  net::Task<void> plan_tags(Repository repository, Duration pulls_noted_for, Now now, RetentionPlan& plan) const;

  const Options options_;
  const RetentionRules rules_;
  metadata::Client& metadata_;
  std::mutex mutex_;
  std::set<metadata::ShardId> led_;  // by mutex_
  net::Scope scope_;                 // last
};

}  // namespace kraken::tasks

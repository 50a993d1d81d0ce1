#pragma once
// Deletes what the rules of the policy let go (docs/guides/images.md): first a plan of one shard, then
// each step of it by an entry that looks again whether something needs what goes. The leader of a shard does it every
// few hours; `kraken retention run` has any node do it at once.
//
// Threads: any loop. The client outlives it.

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "src/core/repository_pattern.h"
#include "src/node/catalog/catalog.h"
#include "src/node/jobs/run.h"
#include "src/node/metadata/client.h"
#include "src/node/policy/latest.h"
#include "src/node/upkeep/cache_expiry.h"
#include "src/node/upkeep/retention_rules.h"
#include "src/node/upkeep/throttle.h"

namespace kraken::upkeep {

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
  static constexpr std::size_t kGoingMax = 100'000;

  /// Waits until `rules` and the catalog's protection have what the cluster has.
  using CatchUp = std::function<net::Task<>()>;

  /// `cache` and `catch_up` may be null. Runs yield to `push_load`.
  Retention(policy::Latest<RetentionRules> rules, catalog::Catalog& catalog, const CacheExpiry* cache = nullptr,
            CatchUp catch_up = nullptr, PushLoad push_load = no_push_load);
  bool has_rules() const;

  /// Why retention deletes nothing now. Empty if it does.
  std::string why_off() const;
  /// Why `run_now` would do nothing on all repositories, where it also expires cached images.
  std::string why_no_run() const;

  /// Applies the rules and the cache's expiry to all shards, and emits a line for each tag and manifest. If the
  /// job has a subject, it applies only the rules, to the repositories of that pattern.
  net::Task<void> run_now(jobs::Run& run) const;
  /// Applies the rules to one shard, but spares the repositories of `RetentionPlan::held`.
  net::Task<void> run_scheduled(jobs::Run& run, metadata::ShardId shard) const;

  /// What goes of a shard now. Nothing that becomes free by the plan itself: that is the next one's.
  net::Task<RetentionPlan> plan(metadata::ShardId shard) const { return plan_by(*rules_(), shard, std::nullopt); }
  /// Whether it went. What was pushed or named since the plan stays.
  net::Task<bool> remove(const Going& going) const;

 private:
  net::Task<void> execute(jobs::Run& run, metadata::ShardId shard, bool is_scheduled) const;
  /// Removes these together, so that their log entries share syncs, and reports those that went.
  net::Task<void> remove_all(jobs::Run& run, std::span<const Going> some) const;
  /// What a plan covers.
  struct Planned {
    metadata::ShardId shard;
    std::optional<RepositoryPattern> only;
    std::optional<Now> now = std::nullopt;  // once a rule has applied
    bool has(const Repository& repository) const { return !only || only->matches(repository); }
  };
  net::Task<Now> now_of(Planned& planned) const;
  net::Task<RetentionPlan> plan_by(RetentionRules rules, metadata::ShardId shard,
                                   std::optional<RepositoryPattern> only) const;
  net::Task<void> plan_untagged(const RetentionRules& rules, Planned& planned, RetentionPlan& plan) const;
  /// Signature tags whose image was deleted.
  net::Task<void> plan_orphans(Repository repository, Now now, RetentionPlan& plan) const;
  net::Task<void> plan_tags(const RetentionRules& rules, Repository repository, Duration pulls_noted_for, Now now,
                            RetentionPlan& plan) const;

  const policy::Latest<RetentionRules> rules_;
  catalog::Catalog& catalog_;
  metadata::Client& metadata_ = catalog_.metadata();
  const CacheExpiry* const cache_;
  const CatchUp catch_up_;
  mutable Throttle throttle_;  // of all runs, since that of one shard may be too short to measure the load
};

}  // namespace kraken::upkeep

#pragma once
// A node's quotas, blocks, robot tokens and pull secrets. Threads: any.

#include "src/core/agent_policy.h"
#include "src/node/access/gate.h"
#include "src/node/metadata/client.h"
#include "src/node/metadata/settings_follower.h"
#include "src/node/policy/live.h"
#include "src/node/teams/other_nodes.h"
#include "src/node/teams/pull_secrets.h"
#include "src/node/teams/quotas.h"

namespace kraken::teams {

class Service {
 public:
  /// All outlive it.
  struct Deps {
    metadata::Client& metadata;
    metadata::SettingsFollower& settings;
    policy::Live& policy;
    BlockList& blocks;
    access::Gate* gate;           // null without authentication
    backend::Backends* backends;  // may be null
    OtherNodes other_nodes;
  };
  /// Applies the rows in `store`.
  Service(Deps dependencies, const kv::View& store);
  void add_workers(net::WorkerScope& scope);

  std::shared_ptr<const AgentPolicy> agent_policy() const;
  /// Brings that policy up to date.
  void publish_blocks();
  std::vector<Block> blocks() const;
  /// A sentence about the team that stores most, as of a minute ago. Empty if there is none.
  std::string largest_team() const;
  /// For `kraken status`.
  std::vector<std::string> notes() const;
  using RobotChange = std::function<Result<>(std::optional<access::Robot>&, const policy::Source&)>;
  /// Reads, changes and writes a robot, until no other change comes between. It keeps its source. kNotFound.
  net::Task<> change_robot(std::string name, RobotChange change) const;
  /// Records the robots' uses, and removes what has expired. A worker repeats it.
  net::Task<> tidy();

  const Deps deps;
  Activity activity;
  Quotas quotas{deps.metadata, activity, [this] { return deps.other_nodes.open_uploads(); }};
  CachedRepositories cached{deps.metadata};
  PullSecrets pull_secrets{deps.backends, cached};

 private:
  void apply(const std::vector<metadata::Setting>& changes);
  void enforce(const policy::Snapshot& now, const policy::Snapshot& before);
  net::Task<> keep_up();
  net::Task<> measure();
  net::Task<> tidy_cached(std::vector<Usage> repositories);

  MonotonicTime measure_at_{};  // only `keep_up` uses this and the next
  Result<> measured_;
  mutable std::mutex mutex_;             // guards the rest
  std::map<std::string, Block> blocks_;  // by row
  std::shared_ptr<const AgentPolicy> agent_policy_;
  std::string largest_team_;
};

}  // namespace kraken::teams

#pragma once
// Brings the data of cluster versions 1 to 6 to version 7, through the log. README.md lists the steps.
// Threads: any, unless a function says otherwise.

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "config/config.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "src/net/workers.h"
#include "src/node/catalog/catalog.h"
#include "src/node/metadata/settings_follower.h"
#include "src/node/peers/nodes.h"

namespace kraken::group {
class Node;
}
namespace kraken::jobs {
class Leadership;
}

namespace kraken::migrations {

/// kUnavailable until the node has joined a cluster whose version it serves. Does not block.
Result<> check_raised(const group::Node& groups);
/// Names the nodes that the raise waits for. Empty once it is done, and while this node has not joined.
std::string why_not_raised(const group::Node& groups);

/// kDenied if the rules have `admin` on a pattern, that allowed only preheating in the store's cluster, and no operator
/// has accepted the wider meaning with `kraken rollout finish`.
/// kUnavailable if they have it and the store cannot tell, as before the node has joined.
Result<> check_rules(const config::Access& access, const kv::View& store);

/// kDenied if the store is below version 7, its node last ran with logins, and `config` has neither logins nor
/// `access.open`. Blocks.
Result<> check_logins_kept(const config::NodeConfig& config, const kv::View& store);

/// What a cluster below version 7 applies while it has logins and no rule: users push and overwrite, agents pull.
std::vector<config::AccessRule> default_rules();

/// Why nothing is deleted while the setting kDeletionPaused exists.
inline constexpr std::string_view kPausedSinceUpgrade =
    "deletion is paused since the upgrade, because it would remove blobs that no manifest references; read "
    "CHANGELOG.md, then `kraken gc run` starts it";
/// Removes that setting, and waits until `followed` has heard of it.
net::Task<> resume_deletion(metadata::Client& client, const metadata::SettingsFollower& followed);

/// Whether the shard's blobs have been walked and its usage counted, as some replica knows it.
net::Task<bool> is_migrated(metadata::Client& client, metadata::ShardId shard);

/// What the references point to outlives the Runner.
struct Deps {
  const config::NodeConfig& config;
  net::FilePool& pool;
  const peers::Nodes& nodes;
  /// The settings that this node tells the others, which follow its reloads.
  std::function<std::map<std::string, std::string>()> own_settings;
  group::Node& groups;
  metadata::Port& port;
  metadata::Client& client;
  const jobs::Leadership& leadership;
  catalog::Catalog& catalog;
  /// Waits a few seconds until all nodes enforce the setting with this name, and returns those that do not.
  std::function<net::Task<std::vector<std::string>>(std::string name)> await_setting;
};

/// Raises the cluster, then runs each migration on the shards that this node leads.
class Runner {
 public:
  Runner(Deps deps, net::Workers& workers, net::Loop& loop);

 private:
  /// True once the shard is done; false if it waits for other shards.
  using Step = std::function<net::Task<bool>(metadata::ShardId)>;

  net::Task<bool> raise();
  void add_for_led_shards(std::string_view name, Step step);

  const Deps deps_;
  net::WorkerScope scope_;  // last
};

}  // namespace kraken::migrations

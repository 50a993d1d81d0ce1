#pragma once
// The replicated metadata: its store, the Raft groups and the client that reads and writes through them.

#include <atomic>
#include <memory>
#include <mutex>
#include <string>

#include "src/node/access/admittance.h"
#include "src/node/backup/state.h"
#include "src/node/metadata/client.h"
#include "src/node/metadata/group_port.h"
#include "src/node/metadata/machine.h"
#include "src/node/metadata/settings_follower.h"
#include "src/node/peers/liveness.h"
#include "src/node/peers/membership.h"
#include "src/node/peers/nodes.h"
#include "src/node/policy/live.h"
#include "src/node/runtime.h"
#include "src/node/teams/service.h"
#include "src/node/tracker/batcher.h"
#include "storage/kv/store.h"

namespace kraken::node {

/// Called on the threads of the Raft groups; must not block.
class ShardListener {
 public:
  virtual ~ShardListener() = default;
  virtual void leadership(kv::ShardId shard, bool leads) = 0;
  virtual void tasks_added(kv::ShardId shard) = 0;
  virtual void copy_lost(kv::ShardId shard, const Digest& digest) = 0;
  virtual void ring_changed() = 0;
};

class Metadata final : private metadata::state::Observer, private metadata::ClusterState {
 public:
  /// See Node::open.
  using Refusal = std::function<void(const Error&)>;

  Metadata(Runtime& runtime, peers::Membership& membership, ExternalServices& external, Refusal refuse)
      : nodes(transport(runtime, membership)),
        runtime_(runtime),
        membership_(membership),
        external_(external),
        refuse_(std::move(refuse)) {}
  ~Metadata() override { stop(); }
  Result<> open();
  void start();
  /// Stops the groups and flushes the store.
  void stop();

  /// Also reports the shards that this node already leads. The listener must live until stop().
  void set_listener(ShardListener* listener);
  /// Whom the upgrade of the stored data waits for. Empty if nobody, or if this node has not joined.
  std::string why_not_upgraded() const;
  /// Empty unless an upgrade has left it to the operator to start garbage collection.
  std::string_view why_deletion_waits() const;
  /// Empty until the cluster has formed.
  std::string cluster_id() const override;
  /// Where to send a request for a node: to that node, or to a third one while the link is cut.
  ring::Addresses ways(std::uint16_t service_port) const;

  const peers::Nodes nodes;
  metadata::SettingsFollower settings;
  bool started_empty = false;  // its store belonged to no cluster
  backup::LocalState backup_state;
  BlockList blocks;
  metadata::Shards shards;
  std::string incarnation;
  std::unique_ptr<kv::Store> store;
  std::unique_ptr<tracker::PeerIndex> peer_index;
  std::unique_ptr<tracker::PeerFeed> peer_feed;
  std::unique_ptr<metadata::Machine> machine;
  std::unique_ptr<group::Node> groups;
  std::unique_ptr<peers::Liveness> liveness;
  std::unique_ptr<metadata::GroupPort> port;
  std::unique_ptr<metadata::Client> client;
  std::unique_ptr<policy::Live> policy;
  std::unique_ptr<access::Admittance> admittance;
  std::unique_ptr<teams::Service> teams;

 private:
  peers::Nodes::Deps transport(Runtime& runtime, peers::Membership& membership) const;
  Result<> open_store();
  Result<> open_groups();
  metadata::ClientOptions client_options() const;
  net::Task<> admit();
  void note_pause(const std::vector<metadata::Setting>& changes);

  Result<> may_propose() const override;
  bool is_upgrade_finished() const override;
  bool references_lost() const override;
  metadata::Pauses pauses() const override;

  void peers_changed(metadata::ShardId shard, std::span<const metadata::state::NamedPeer> peers, Duration now) override;
  void tasks_added(metadata::ShardId shard) override;
  void copy_lost(metadata::ShardId shard, const Digest& digest) override;
  void settings_changed(const std::vector<std::string>& names) override;
  void restored(metadata::ShardId shard, const kv::View& view) override;

  Runtime& runtime_;
  peers::Membership& membership_;
  ExternalServices& external_;
  const Refusal refuse_;
  const config::NodeConfig& config_ = runtime_.config;
  std::atomic<ShardListener*> listener_{nullptr};
  std::atomic<bool> is_deletion_paused_{false};
  bool is_filling_ = false;  // it came without data, and had not received all of it at this start
  bool stopped_ = false;
  mutable std::mutex cluster_id_mutex_;
  mutable std::string cluster_id_;  // never changes once it is known
};

}  // namespace kraken::node

#pragma once
// The parts of a node in the order in which they are made; they go in the reverse order. Private to this folder.

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "config/load.h"
#include "consensus/group/node.h"
#include "http/client.h"
#include "http/server.h"
#include "src/access/gate.h"
#include "src/access/joining.h"
#include "src/admin/status.h"
#include "src/blobs/backend_importer.h"
#include "src/blobs/backend_names.h"
#include "src/blobs/evictor.h"
#include "src/blobs/http_peers.h"
#include "src/blobs/scrubber.h"
#include "src/blobs/service.h"
#include "src/build_index/store.h"
#include "src/metadata/client.h"
#include "src/metadata/group_port.h"
#include "src/metadata/machine.h"
#include "src/net/certificates.h"
#include "src/net/event.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "src/net/own_address.h"
#include "src/net/scope.h"
#include "src/node/install.h"
#include "src/node/mirrors.h"
#include "src/node/node.h"
#include "src/node/origin_pieces.h"
#include "src/node/shared_settings.h"
#include "src/node/pulls.h"
#include "src/p2p/scheduler.h"
#include "src/proxy/cluster_aliases.h"
#include "src/proxy/cluster_blobs.h"
#include "src/proxy/cluster_manifests.h"
#include "src/proxy/cluster_referrers.h"
#include "src/proxy/cluster_replicas.h"
#include "src/remotes/comparison.h"
#include "src/remotes/conflicts.h"
#include "src/remotes/missing_images.h"
#include "src/remotes/notifier.h"
#include "src/tasks/backend_repair.h"
#include "src/tasks/executor.h"
#include "src/tasks/purge.h"
#include "src/tasks/repair.h"
#include "src/tasks/retention.h"
#include "src/tasks/upgrade_walk.h"
#include "src/tasks/write_back.h"
#include "src/tracker/agents.h"
#include "src/tracker/batcher.h"
#include "src/tracker/cluster.h"
#include "src/tracker/grants.h"
#include "storage/backend/backends.h"
#include "storage/backend/health_probe.h"
#include "storage/blob/store.h"
#include "storage/kv/store.h"

namespace kraken::node {

/// Tells the tracker's index and the task executor what apply changed. The executor comes later than the groups.
class Observers final : public metadata::state::Observer {
 public:
  explicit Observers(tracker::PeerFeed& feed) : feed_(feed) {}
  /// Null: nobody hears of tasks.
  void set_executors(tasks::Executor* executor, remotes::Notifier* notifier) {
    executor_.store(executor);
    notifier_.store(notifier);
  }
  void peers_changed(metadata::ShardId shard, std::span<const metadata::state::NamedPeer> peers, Duration now) override;
  void tasks_added(metadata::ShardId shard) override;
  void settings_changed() override { settings.notify(); }
  void restored(metadata::ShardId shard, const kv::View& view) override;

  net::Event settings;  // of the cluster have changed

 private:
  tracker::PeerFeed& feed_;
  std::atomic<tasks::Executor*> executor_{nullptr};
  std::atomic<remotes::Notifier*> notifier_{nullptr};
};

/// Who answers, as the groups' connections have it; looked up again after `kKeep`, since every request asks.
class Liveness {
 public:
  Liveness(group::Node& groups, std::string self) : groups_(groups), self_(std::move(self)) {}
  bool up(const std::string& label) { return seen(label) != Seen::kDown; }
  /// Nor silent for a second: one that has just frozen still has its connections, and whoever is sent there waits in vain.
  bool answers(const std::string& label) { return seen(label) == Seen::kAnswers; }

 private:
  static constexpr Duration kKeep = std::chrono::milliseconds(100);
  static constexpr Duration kSilence = std::chrono::seconds(1);
  enum class Seen : std::uint8_t { kDown, kSilent, kAnswers };
  Seen seen(const std::string& label);
  group::Node& groups_;
  const std::string self_;
  std::mutex mutex_;
  MonotonicTime looked_{-kKeep * 2};
  std::map<std::string, Seen> seen_;
};

class Node::Impl {
 public:
  explicit Impl(config::NodeConfig configuration);
  ~Impl();

  Result<void> open();
  Result<void> start();
  // condition.cc: all that anybody is told about how this node is.
  std::string not_ready() const;
  std::string takes_no_pushes() const;
  admin::Condition condition() const;
  void reload(const config::NodeConfig& config);
  Result<> set_hashstate(const config::NodeConfig& config);
  void set_install_package(std::string digest);
  net::Loops& loops() { return *loops_; }
  void read_certificates();
  /// Gives the gate the cluster's own users and rights, whenever they change.
  net::Task<void> follow_rights();
  void stop();
  const std::string& label() const { return label_; }

 private:
  Result<void> check_identity() const;
  Result<void> find_addresses();
  Result<void> open_store();
  Result<void> open_groups();
  Result<void> open_blobs();
  metadata::ManifestReader manifest_reader();
  void make_roles();
  void make_repair();
  /// Group 0 has this ring now.
  void adopt(const group::AdoptedRing& adopted);
  /// As other clusters know this one; "" until it has formed.
  std::string cluster_id() const;
  std::string owner_of_blobs() const;
  blobs::Orphans orphans() const;
  void bind_blobs() const;
  net::Task<void> write_back_blob(Digest digest, std::string backend);
  net::Task<void> report_satisfied(kv::ShardId shard, std::uint64_t epoch);
  void tell_leadership(kv::ShardId shard, bool leads);
  void make_servers();
  http::Router admin_router();
  void set_peers(const config::NodeConfig& config);
  ring::Addresses ways(std::uint16_t port) const;
  std::vector<admin::StatusMember> status_members() const;
  std::vector<std::string> node_addresses() const;
  std::vector<config::Member> hashstate() const;
  Result<Installer> installer() const;
  bool forget_left(const std::string& label) const;
  /// A disk below its reserve.
  struct FullDisk {
    std::string path;
    const char* reserve;      // the setting
    const char* instead;      // what the others do meanwhile
    bool others_have_room;
  };
  std::vector<FullDisk> full_disks() const;
  std::unique_ptr<http::Server> server(http::Router router, const std::string& name, http::ErrorWriter writer, http::Writers writers);
  /// As the hashstate names it.
  std::string own_host() const { return ring_.host_of(label_).value_or(config_.node.host); }

  const config::NodeConfig config_;
  const MonotonicTime started_;
  const http::Limits http_limits_ = http::limits_of(config_.http);  // one body budget for all ports
  std::string label_;
  std::string incarnation_;
  mutable std::mutex reload_mutex_;  // guards the next two once the node is open
  std::vector<config::Member> members_;
  std::string install_package_ = config_.install.package;
  ring::CurrentRing ring_;  // the configuration's, until group 0 says which was adopted
  mutable std::mutex left_mutex_;
  mutable std::map<std::string, ring::Member> left_;  // guarded by left_mutex_: taken out of the ring and perhaps not stopped yet
  metadata::Shards shards_;
  std::atomic<bool> listening_{false};
  std::atomic<bool> stopping_{false};

  std::unique_ptr<net::Loops> loops_;
  std::unique_ptr<net::FilePool> pool_;
  std::shared_ptr<net::Certificates> certificates_;
  std::shared_ptr<access::Gate> gate_;  // null: nobody is asked who he is
  std::atomic<bool> checks_peers_{true};  // p2p.access
  std::unique_ptr<net::OwnAddress> own_address_;
  std::unique_ptr<net::Scope> watching_;  // that it changes
  std::unique_ptr<kv::Store> store_;
  mutable std::mutex cluster_id_mutex_;
  mutable std::string cluster_id_;  // guarded by it; never changes once it is known
  std::unique_ptr<tracker::PeerIndex> peer_index_;
  std::unique_ptr<tracker::PeerFeed> peer_feed_;
  tracker::Agents agents_;
  std::unique_ptr<Observers> observers_;
  std::unique_ptr<metadata::Machine> machine_;
  std::unique_ptr<group::Node> groups_;
  std::unique_ptr<Liveness> liveness_;
  std::unique_ptr<metadata::GroupPort> port_;
  std::unique_ptr<metadata::Client> metadata_;
  std::unique_ptr<SharedSettings> shared_settings_;
  std::unique_ptr<access::Joining> joining_;
  std::unique_ptr<blob::Store> blob_store_;
  std::unique_ptr<http::Client> client_;   // within the cluster
  std::unique_ptr<http::Client> outside_;  // to backends and remotes
  std::unique_ptr<const backend::Backends> backends_;
  std::unique_ptr<blobs::BackendNames> backend_names_;
  std::unique_ptr<backend::HealthProbe> backend_reach_;
  std::unique_ptr<tasks::BackendRepair> backend_repair_;
  std::unique_ptr<const remotes::Remotes> remotes_;
  std::unique_ptr<const remotes::Endpoints> endpoints_;
  remotes::Conflicts conflicts_;
  std::unique_ptr<blobs::HttpPeers> blob_peers_;
  std::unique_ptr<blobs::Service> blobs_;
  std::unique_ptr<tasks::Purge> purge_;
  std::unique_ptr<tasks::WriteBack> write_back_;
  net::Loop* tasks_loop_ = nullptr;
  std::unique_ptr<remotes::Replication> replication_;
  std::unique_ptr<tasks::Executor> tasks_;
  std::unique_ptr<remotes::Comparison> comparison_;
  std::unique_ptr<remotes::MissingImages> missing_images_;
  std::unique_ptr<remotes::Notifier> notifier_;
  std::unique_ptr<remotes::PullEvents> pull_events_;
  std::unique_ptr<tasks::PullNotes> pull_notes_;
  std::unique_ptr<Pulls> pulls_;
  std::unique_ptr<tasks::Repair> repair_;
  std::unique_ptr<tasks::Retention> retention_;
  std::unique_ptr<tasks::UpgradeWalk> upgrade_walk_;
  std::unique_ptr<blobs::Scrubber> scrubber_;
  std::unique_ptr<blobs::Evictor> evictor_;  // null where nothing may leave
  std::atomic<bool> tasks_started_{false};  // the two above listen; the groups begin before there is one
  std::unique_ptr<tracker::ClusterHolders> holders_;
  std::unique_ptr<tracker::ClusterMetaInfo> metainfo_;
  std::unique_ptr<tracker::Grants> grants_;    // null without gate_, as the next
  std::unique_ptr<p2p::Admission> admission_;
  std::unique_ptr<tracker::Batcher> batcher_;
  std::unique_ptr<proxy::ClusterBlobs> registry_blobs_;
  std::unique_ptr<proxy::ClusterManifests> registry_manifests_;
  std::unique_ptr<proxy::ClusterReferrers> registry_referrers_;
  std::unique_ptr<proxy::ClusterAliases> registry_aliases_;
  std::unique_ptr<proxy::ClusterReplicas> registry_replicas_;
  std::unique_ptr<Mirrors> mirrors_;
  std::unique_ptr<blobs::BackendImporter> importer_;  // null without backends
  std::unique_ptr<build_index::ClusterTags> tags_;
  std::unique_ptr<OriginPieces> pieces_;
  std::unique_ptr<p2p::Scheduler> scheduler_;
  std::unique_ptr<http::Server> admin_server_;
  std::unique_ptr<http::Server> proxy_server_;
  std::unique_ptr<http::Server> origin_server_;
  std::unique_ptr<http::Server> tracker_server_;
  std::unique_ptr<http::Server> build_index_server_;
};

}  // namespace kraken::node

#pragma once
// Drives all Raft groups of a node. The engine owns the parts below, routes events to them, and defines the order of a
// turn. It has no thread, socket or clock of its own (ports/ports.h), so the simulator runs it unchanged.
//
// A turn handles what has arrived, steps the replicas, and ends with one write per connection, one submission each to
// the log writer and the applier, and one post per caller's loop. Under load each of these carries more, so the cost
// per request falls. Threads: the loop, except where noted.

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/group/engine/status.h"
#include "consensus/group/health/divergence.h"
#include "consensus/group/health/lost_syncs.h"
#include "consensus/group/health/node_health.h"
#include "consensus/group/health/row_repair.h"
#include "consensus/group/placement/leader_balancer.h"
#include "consensus/group/placement/replica_reaper.h"
#include "consensus/group/requests/query_server.h"
#include "consensus/group/requests/shard_server.h"
#include "consensus/group/requests/view_queue.h"

namespace kraken::group {

class Engine final : private ReplicaSet::Listener, private Router::Handler {
 public:
  using AddressCallback = std::function<void(const std::string& label, const std::string& host)>;

  /// REQUIRES: `loaded` comes from record_start().
  Engine(const Ports& ports, NodeOptions options, const Tuning& tuning, const LoadedIdentity& loaded,
         std::uint64_t seed);
  /// Loads and verifies the logs on the calling thread, then requests the first turn.
  Result<> start();
  /// Fails all current and future requests.
  void stop();

  // Requests, as node.h describes them. Any thread.
  void propose(ShardId shard, std::string command, const PendingPtr& pending);
  net::Task<std::string> query(ShardId shard, std::string query, Read read, Duration timeout);
  net::Task<StaleAnswer> query_stale(ShardId shard, std::string query, Duration timeout);
  Result<> check_shard(ShardId shard) const;

  // From the scheduler and the network. Handshakes go to admission().
  void turn();
  void on_timer();
  void on_peer_up(std::size_t peer);
  void on_peer_down(std::size_t peer);
  /// An error closes the connection.
  Result<> on_frame(std::size_t peer, FrameKind kind, std::string_view payload);

  // From the log writer and the applier. Any thread.
  void on_persisted(LogWriter::Durable durable);
  void on_applied(std::vector<Applier::Done> results);
  void on_system_state(SystemState state);

  // Administration, as node.h describes it.
  Result<> set_hashstate(std::vector<Member> members);
  void report_satisfied(ShardId shard, std::uint64_t epoch);
  void transfer(ShardId shard, std::string_view label);
  void set_leadership_callback(std::function<void(ShardId, bool)> callback) { on_leadership_ = std::move(callback); }
  void set_address_callback(AddressCallback callback);

  Context& context() { return context_; }
  Topology& topology() { return topology_; }
  const Connectivity& connectivity() const { return connectivity_; }
  const ReplicaSet& replicas() const { return replicas_; }
  const ShardServer& server() const { return server_; }
  Admission& admission() { return admission_; }
  RingChanges& ring_changes() { return ring_changes_; }
  NodeHealth& health() { return health_; }
  Divergence& divergence() { return divergence_; }
  StatusReporter& status() { return status_; }

 private:
  void on_started(Replica& replica, const LoadedLog& loaded) override;
  void on_stepped(Replica& replica, const raft::Output& output, Applier::Job* job) override;
  void on_serving_changed(Replica& replica) override;
  void on_destroying(Replica& replica) override;
  void on_request(Origin origin, Request request) override;
  void on_reply(Reply reply) override { client_.on_reply(std::move(reply)); }
  Result<> on_messages(std::size_t peer, Result<std::vector<raft::Message>> messages);
  void on_ring_changed();
  void on_rows_replaced(Replica& replica);
  void stop_serving(Replica& replica);

  void submit(const PendingPtr& pending, Work work);
  net::Task<std::string> query_any(ShardId shard, Request::Kind kind, std::string query, MonotonicTime deadline);
  bool begin_event();
  void tick();
  void maintain();
  void send_report();

  // Each part refers only to parts above it.
  Context context_;
  Peers peers_{context_};
  Topology topology_;
  Connectivity connectivity_{context_, peers_, topology_};
  Router router_{context_, peers_, topology_, connectivity_, *this};
  ReplicaSet replicas_{context_, peers_, topology_, *this};
  CatchUp catch_up_;
  ShardServer server_{context_, router_, replicas_};
  ShardClient client_{context_, peers_, topology_, router_, replicas_};
  ViewQueue views_{context_};
  QueryServer queries_;
  Formation formation_;
  Admission admission_;
  RingChanges ring_changes_{context_, peers_, topology_, connectivity_, admission_, replicas_, client_};
  ReplicaMover mover_{context_, topology_, connectivity_, replicas_, client_};
  ReplicaReaper reaper_{context_, peers_, topology_, router_, replicas_};
  LeaderBalancer balancer_{context_, peers_, topology_, connectivity_.links(), replicas_, mover_};
  NodeHealth health_{context_, peers_, replicas_};
  LostSyncs lost_syncs_{peers_, topology_, replicas_};
  Fences fences_;
  Divergence divergence_{context_, peers_, topology_, replicas_, fences_};
  RowRepair repair_{context_, router_, replicas_, catch_up_, fences_};
  StatusReporter status_{context_, peers_,     topology_,     connectivity_, replicas_,
                         client_,  formation_, ring_changes_, mover_};

  MonotonicTime next_tick_{}, next_moves_{}, next_maintenance_{};
  std::uint32_t reported_copies_ = 0;  // Report::snapshots, as last sent to all
  std::function<void(ShardId, bool)> on_leadership_;
  AddressCallback on_address_;
};

}  // namespace kraken::group

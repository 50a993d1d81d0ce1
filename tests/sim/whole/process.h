#pragma once
// One life of a node: the production Engine over simulated ports. Reports what the engine does to the oracle.

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/group/engine/engine.h"
#include "tests/sim/whole/node.h"
#include "tests/sim/whole/snapshots.h"
#include "tests/sim/whole/sockets.h"
#include "tests/sim/whole/threads.h"

namespace kraken::sim::whole {

/// Thrown in place of end_process().
struct ProcessExit {
  std::string event, fields;
};

/// The metadata state machine, with the node's faults. Query results are prefixed with the index that they reflect.
class FaultyMachine final : public group::StateMachine {
 public:
  FaultyMachine(metadata::Shards shards, const Node& node) : inner_(shards), node_(node) {}
  std::string unknown(ShardId shard, std::string_view command) const override;
  std::string apply(const group::ApplyContext& context, std::string_view command, kv::Overlay& rows) override;
  std::string query(ShardId shard, std::string_view query, const kv::View& rows, Duration now) const override;
  void applied(ShardId shard, uint64_t index) override { inner_.applied(shard, index); }
  void restored(ShardId shard, const kv::View& rows) override { inner_.restored(shard, rows); }

 private:
  metadata::Machine inner_;
  const Node& node_;
};

class Process final : private group::Observer, private Store::Listener {
 public:
  Process(World& its_world, Node& its_node, Rows disk, const group::NodeOptions& options);
  ~Process() override { current = nullptr; }

  World& world;
  Node& node;
  const bool rolled_back = node.defects.rolled_back;
  std::map<const group::Pending*, uint64_t> operations;  // the history's ID of each open proposal
  size_t callers = 0;                                    // coroutines that wait for the engine
  /// The process whose code is running, for the log.
  static inline Process* current = nullptr;

  Result<> start();
  /// Returns what remains on the disk.
  Rows crash(bool silent);
  bool alive() const { return alive_; }
  /// Cuts the power if the node is set to crash here. The current event then finishes without visible effect.
  bool survives(Point point) override;

  /// Makes [from, to) unreadable, and reports it as `gap`. `uncached` also empties the applier's row cache.
  void corrupt(std::string from, std::string to, kv::Gap gap, bool uncached);

  group::Engine& engine() { return engine_; }
  Store& store() { return store_; }
  Sockets& sockets() { return sockets_; }
  SimulatedSnapshots& snapshots() { return snapshots_; }

  void run(group::Work work);
  /// Runs `work` after the delay and any freeze, unless the process has ended.
  void later(Time delay, group::Work work);

  // From the simulated threads.
  void turned();
  void applied(std::vector<group::Applier::Done> done);
  void resume_callers();

 private:
  void started(ShardId shard, const Core& core) override;
  void stepped(ShardId shard, const raft::Input& input, const raft::Output& output, const Core& core) override;
  void sent(const Message& message) override;
  void stamped(const group::Pending& proposal, ShardId shard, const Stamp& stamp) override;
  void rows_changed(ShardId shard) override;
  void synced(const kv::Batch& batch) override;
  void stored_cluster_state(const SystemState& state);
  bool diverges(ShardId shard) const {
    return node.defects.diverges_after && node.defects.diverges_after->first == shard;
  }
  group::LoadedIdentity boot(const group::NodeOptions& options);
  void die();

  bool alive_ = true;
  Store store_;
  FaultyMachine commands_{world.shards, node};
  group::SystemMachine machine_;
  SimulatedScheduler scheduler_{*this};
  SimulatedLog log_{*this};
  SimulatedApplier applier_{*this, machine_};
  SimulatedWorkers workers_{*this};
  SimulatedSnapshots snapshots_{*this};
  Sockets sockets_;
  group::Engine engine_;
};

}  // namespace kraken::sim::whole

#pragma once
// A simulated machine: its clock, disk, configuration and current faults, and the process that runs on it.

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "consensus/group/identity.h"
#include "src/core/block_list.h"
#include "tests/sim/whole/links.h"
#include "tests/sim/whole/oracle.h"

namespace kraken::sim::whole {

class Backing;
class History;
class Node;
class Process;
struct VirtualLoop;

/// What all nodes of a run share.
struct World {
  World(const Options& o, uint64_t seed, VirtualLoop& virtual_loop);
  ~World();

  Options options;
  VirtualLoop& loop;
  EventQueue events;
  Random random, net_random, fault_random, work_random;  // separate, so that removing a fault changes little else
  metadata::Shards shards;
  BlockList blocks;  // stays empty
  Directory directory;
  Membership membership;  // as the log has it; no node reads it
  Links links;
  std::unique_ptr<Oracle> oracle;
  std::unique_ptr<History> history;
  Backing* backing = nullptr;  // only with options.backend
  std::vector<std::unique_ptr<Node>> nodes;
  std::function<void(size_t node)> crashed;  // a process has ended by itself or at a crash point
  std::optional<size_t> dropped_kind;        // of Raft message, between all nodes
  std::set<size_t> joined;                   // nodes that have stored a cluster state
  Time ambush_until{};
  uint64_t trace = 0, steps = 0, snapshots = 0, corrupt_rejected = 0;
  bool verbose = false, calm = false;
  bool small_ring_configured = false;  // some hashstate has had fewer than three nodes

  Time delay(Time max) { return up_to(random, max); }
  bool ambushes() { return events.now() < ambush_until && random.chance(0.4); }
  size_t groups() const { return options.shards + 1; }
  bool formed() const { return joined.size() >= options.founders; }
};

class Node final : public Clock {
 public:
  enum class Status : uint8_t { kDown, kUp, kRefusesToStart };
  struct Faults {
    Point crash_point = Point::kNone;
    Time disk_stalled_until{}, apply_slow_until{}, apply_stalled_until{};
    bool disk_full = false, disk_critical = false;
    bool old_binary = false;  // until the next start, it knows no command of a data shard
  };
  /// What is wrong with the current disk's contents.
  struct Defects {
    bool log_damaged = false;
    bool rolled_back = false;  // to an earlier start, which peers must notice
    bool lost_syncs = false;
    std::optional<std::pair<ShardId, Index>> diverges_after{};  // entries after this one write an extra row
  };

  Node(World& world, size_t number);
  ~Node() override;

  Faults faults;
  Defects defects;
  uint32_t version;                      // of the binary that the next start runs
  std::string last_exit;                 // the event with which a process last ended itself
  std::set<uint64_t> first_request_ids;  // of each of its processes

  size_t number() const { return number_; }
  bool up() const { return status_ == Status::kUp; }
  Status status() const { return status_; }
  /// The current or last one. REQUIRES: the node has been started.
  Process& process() const { return *processes_.back(); }
  const group::Identity& identity() const;
  const Incarnation& incarnation() const { return identity().incarnation; }
  /// Null if the node is down or has no such replica.
  const Core* core(ShardId shard) const;
  Index applied(ShardId shard) const;
  bool fenced(ShardId shard) const;
  /// The start of `peer` that this node has stored.
  std::optional<group::PeerMemory> knows(size_t peer) const;
  const Rows& rows() const;

  MonotonicTime monotonic() const override;
  WallTime wall() const override { return {}; }
  /// How much virtual time passes while this node's clock advances by `local`.
  Time to_virtual(Duration local) const;
  void jump(Time by) { clock_base_ += by; }
  void freeze(Time until) { frozen_until_ = std::max(frozen_until_, until); }
  bool frozen() const { return world_.events.now() < frozen_until_; }
  Time frozen_until() const { return frozen_until_; }

  /// Sets the hashstate that start() and reload() read.
  void configure(std::vector<WishNode> hashstate);
  const std::vector<WishNode>& configured() const { return hashstate_; }
  /// False if the hashstate needs a restart to take effect.
  bool reload();
  void start();
  /// A `silent` crash closes no connections.
  void crash(bool silent = false);
  void transfer(ShardId shard, size_t to);

  // While the node is down.
  /// Empties the disk. Later starts use --replace.
  void wipe();
  void restore(const Rows& image) { disk_ = image; }
  /// Flips a bit of a log record, or overwrites it with another. False if nothing changed.
  bool damage(Random& random);

 private:
  World& world_;
  const size_t number_;
  Rows disk_;                                        // while no process runs
  std::vector<std::unique_ptr<Process>> processes_;  // dead ones stay, because events refer to them
  Status status_ = Status::kDown;
  std::vector<WishNode> hashstate_;
  bool replace_ = false;
  double rate_;
  Time clock_base_, frozen_until_{};
};

}  // namespace kraken::sim::whole

#pragma once
// The replicas on this node. Creates and destroys them, steps their Raft cores, and carries out what a step demands of
// the log, the network and the applier (see raft/core.h). A Listener handles the rest.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/group/peers/topology.h"
#include "consensus/group/storage/applier.h"
#include "consensus/group/storage/log_writer.h"
#include "consensus/group/wire/report.h"

namespace kraken::group {

/// The sizes of a replica's log entries, including those not yet written.
class LogSizes {
 public:
  raft::Index first() const { return first_; }
  std::size_t entries() const { return sizes_.size(); }
  std::uint64_t bytes() const { return bytes_; }
  /// The first index of the longest suffix within both limits.
  raft::Index suffix(std::uint64_t entries_max, std::uint64_t bytes_max) const;

  void reset(raft::Index first);
  void append(std::size_t payload_bytes);
  void drop_from(raft::Index index);
  void drop_before(raft::Index index);

 private:
  raft::Index first_{1};
  std::deque<std::uint32_t> sizes_;
  std::uint64_t bytes_ = 0;
};

/// The state that several parts of the engine need. Each part keeps the rest by shard.
struct Replica {
  Replica(ShardId id, raft::Core made) : shard(id), core(std::move(made)) {}
  bool leads() const { return core.view().is_leader; }

  const ShardId shard;
  raft::Core core;
  std::deque<raft::Output::Gated> gated;  // messages that wait for a sync
  LogSizes log;
  raft::Index applied{};
  MonotonicTime led{};  // when it started, or last had a leader
  MonotonicTime first_heard = MonotonicTime::max(), heard = MonotonicTime::min();  // from a leader
  MonotonicTime next_transfer{};  // earliest retry of a leadership transfer
  bool serving = false;           // leads, and has committed in its term
  bool caught_up = false;         // has at some time applied all that a leader had committed
  bool stopped = false;           // no longer takes part in Raft
  bool replacing = false;         // another thread is replacing its rows
  bool barred = false;            // must not lead
  std::string fenced;             // why it must not serve; empty if it may
  /// Cleared on destruction, for work that is under way on other threads.
  const std::shared_ptr<std::atomic<bool>> alive = std::make_shared<std::atomic<bool>>(true);
};

class ReplicaSet {
 public:
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual void on_started(Replica& replica, const LoadedLog& loaded) = 0;
    /// `job` applies the entries that the step committed, if any. Must not step a replica.
    virtual void on_stepped(Replica& replica, const raft::Output& output, Applier::Job* job) = 0;
    virtual void on_serving_changed(Replica& replica) = 0;
    virtual void on_destroying(Replica& replica) = 0;
  };

  ReplicaSet(Context& context, Peers& peers, const Topology& topology, Listener& listener);

  /// Reads and verifies the stored replicas, which start() then runs.
  Result<> load();
  void start();
  /// The replica that a message addresses. A leader's message creates it if necessary.
  Replica* recipient(const raft::Hdr& header, bool from_leader);
  /// Deletes the replica and leaves a tombstone against sequences below `min_sequence`.
  void destroy(Replica& replica, std::uint64_t min_sequence);
  bool destroying(ShardId shard) const { return shard.value() < slots_.size() && slots_[shard.value()].destroying; }

  /// In order of shard.
  const std::vector<Replica*>& all() const { return all_; }
  Replica* find(ShardId shard) const {
    return shard.value() < slots_.size() ? slots_[shard.value()].replica.get() : nullptr;
  }
  /// For completions, which may outlive the replica that started them.
  Replica* find(ShardId shard, raft::ReplicaId id) const;
  /// The connected peers that have another replica of the shard.
  std::vector<std::size_t> connected_peers(const Replica& replica) const;
  /// Time since the replica last knew itself to be up to date.
  Duration staleness(const Replica& replica) const;
  /// The replica counts of this node's report.
  Report report() const;

  /// Nonzero while the shard's rows may be read, and different for each such period: a read is valid if the value is
  /// the same before and after. Any thread.
  std::uint32_t read_epoch(ShardId shard) const {
    return slots_[shard.value()].read_epoch.load(std::memory_order_acquire);
  }
  void set_readable(ShardId shard, bool readable);

  void step(Replica& replica, raft::Input&& input);
  void step_timers();
  MonotonicTime next_deadline() const { return std::ranges::min(deadlines_); }
  raft::Seq next_ticket() { return next_ticket_++; }
  void on_persisted(ShardId shard, raft::Seq seq);
  void on_applied(Replica& replica, raft::Index upto);
  void on_peer_down(std::size_t peer);
  /// Hands the accumulated work to the log writer and the applier.
  void submit();

  void transfer(Replica& replica, raft::ReplicaId to);
  /// Transfers leadership to the node `label`, or by default to the willing voter with the longest log.
  void transfer(Replica& replica, std::string_view label = {});
  /// A barred replica gives up leadership and does not campaign, but still votes and appends.
  void set_barred(Replica& replica, bool barred);
  void set_all_barred(bool barred);

 private:
  struct Slot {
    std::unique_ptr<Replica> replica;
    std::atomic<std::uint32_t> read_epoch{0};
    std::uint64_t min_sequence = 1;
    bool destroying = false;
  };
  Replica& start(ShardId shard, LoadedLog loaded);
  void queue_write(Replica& replica);
  Applier::Job* queue_apply(const Replica& replica);
  void track_role(Replica& replica);
  void send(const raft::Message& message);

  Context& context_;
  Peers& peers_;
  const Topology& topology_;
  Listener& listener_;
  std::vector<Slot> slots_;
  std::vector<Replica*> all_;
  std::vector<MonotonicTime> deadlines_;  // by shard; contiguous, because every turn scans them
  std::map<ShardId, LoadedLog> loaded_;
  raft::Output output_;  // of the current step
  std::vector<LogWriter::Write> writes_;
  std::vector<Applier::Job> jobs_;
  raft::Seq next_ticket_ = 1;
  std::uint32_t read_epochs_ = 0;
  bool all_barred_ = false;
};

}  // namespace kraken::group

#pragma once
// Everything through which the engine reaches the outside world. runtime/ implements these with threads and sockets,
// tests/sim with events in virtual time.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "consensus/group/ring.h"
#include "consensus/group/wire/handshake.h"
#include "consensus/raft/core.h"
#include "storage/kv/disk_guard.h"
#include "storage/kv/store.h"

namespace kraken::group {

class Applier;
class LogWriter;
struct Pending;

using Work = std::move_only_function<void()>;

/// Runs Engine::turn on one thread, called the loop.
class Scheduler {
 public:
  virtual ~Scheduler() = default;
  /// Requests a turn soon. Any thread.
  virtual void wake() = 0;
  /// Requests a turn after `delay`, replacing the previous such request.
  virtual void wake_after(Duration delay) = 0;
};

/// Two one-way connections per peer. Frames arrive in order while a connection lasts, but may be dropped. Peers are
/// numbered in the order of NodeOptions::members and then of add(). Loop only; never blocks.
class PeerNetwork {
 public:
  virtual ~PeerNetwork() = default;
  virtual std::size_t add(Member member) = 0;
  /// The addresses are dialled in turn. An established connection is kept.
  virtual void set_addresses(std::size_t peer, std::vector<Member> addresses) = 0;
  /// The address that last worked, or else the configured one.
  virtual const Member& address(std::size_t peer) const = 0;
  /// The address that was last tried.
  virtual const Member& dialled(std::size_t peer) const = 0;
  /// Whether the outbound connection is established.
  virtual bool up(std::size_t peer) const = 0;
  virtual bool up_both(std::size_t peer) const = 0;
  /// When the last frame arrived; MonotonicTime::min() if none has.
  virtual MonotonicTime heard(std::size_t peer) const = 0;
  /// Why the last outbound handshake was rejected; empty if it was not.
  virtual const std::string& refused(std::size_t peer) const = 0;
  /// Queues whole frames until flush(). A full queue sheds `droppable` ones first. False if any were dropped.
  virtual bool send(std::size_t peer, std::string frames, bool droppable) = 0;
  virtual void flush(std::size_t peer) = 0;
  virtual void drop_inbound(std::size_t peer) = 0;
  virtual void drop_outbound(std::size_t peer) = 0;
};

/// Copies a shard's rows between nodes. Any thread.
class SnapshotTransfer {
 public:
  struct Fetch {
    ShardId shard;
    raft::SnapMeta meta;
    Member from;
    Hello hello;
  };
  using Done = std::move_only_function<void(Result<std::unique_ptr<kv::ShardImport>>)>;

  virtual ~SnapshotTransfer() = default;
  /// Serves `view` under meta.snap_id until it is withdrawn.
  virtual void offer(ShardId shard, raft::SnapMeta meta, std::unique_ptr<kv::View> view) = 0;
  virtual void withdraw(std::uint64_t snap_id) = 0;
  /// Time since the offer was made or last read; Duration::max() if there is no such offer.
  virtual Duration idle(std::uint64_t snap_id) const = 0;
  /// Calls `done` on some thread, within bounded time, with verified rows that are ready to commit.
  virtual void fetch(Fetch fetch, Done done) = 0;
  /// Discards what fetch() has staged.
  virtual void forget(ShardId shard, std::uint64_t snap_id) = 0;
};

/// Runs work that may block on the disk. False means that the queue is full and the work was dropped.
class Workers {
 public:
  virtual ~Workers() = default;
  virtual bool read(Work work) = 0;
  /// For scans and rewrites of whole tables, which must not delay reads.
  virtual bool repair(Work work) = 0;
  /// Blocks; call it from read() work.
  virtual Result<kv::DiskGuard::State> check_space() = 0;
};

/// Shows internal events to the simulator's invariant checks.
class Observer {
 public:
  virtual ~Observer() = default;
  virtual void started(ShardId shard, const raft::Core& core) = 0;
  virtual void stepped(ShardId shard, const raft::Input& input, const raft::Output& output, const raft::Core& core) = 0;
  virtual void sent(const raft::Message& message) = 0;
  virtual void stamped(const Pending& proposal, ShardId shard, const Stamp& stamp) = 0;
};

/// All of these outlive the engine.
struct Ports {
  const Clock& clock;
  Scheduler& scheduler;
  kv::Store& store;
  LogWriter& log;
  Applier& applier;
  PeerNetwork& network;
  SnapshotTransfer& snapshots;
  Workers& workers;
  Observer* observer = nullptr;
};

}  // namespace kraken::group

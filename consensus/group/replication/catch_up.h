#pragma once
// Compacts the logs, and brings lagging followers up to date from the stored log or with a snapshot.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "consensus/group/replication/replica_set.h"

namespace kraken::group {

class CatchUp {
 public:
  struct Hooks {
    /// The handshake for a snapshot connection to a peer.
    std::function<Hello(std::size_t peer)> hello;
    /// Whether the replica's rows are fit to be copied to others.
    std::function<bool(const Replica&)> trusted;
    /// The replica's rows are now a copy of another replica's.
    std::function<void(Replica&)> replaced;
  };
  using Import = std::unique_ptr<kv::ShardImport>;
  using Done = std::move_only_function<void(Result<>)>;

  CatchUp(Context& context, const Topology& topology, ReplicaSet& replicas, Hooks hooks)
      : context_(context),
        topology_(topology),
        replicas_(replicas),
        hooks_(std::move(hooks)),
        shards_(context.groups()) {}

  void on_stepped(Replica& replica, const raft::Output& output);
  void on_destroying(const Replica& replica);
  void compact_logs();

  /// Offers a snapshot of the replica's current rows, which the caller must withdraw.
  std::optional<raft::SnapMeta> offer(const Replica& replica);
  /// `done` runs on the loop.
  void download(ShardId shard, const raft::SnapMeta& meta, std::size_t peer, SnapshotTransfer::Done done);
  /// Replaces the shard's rows and writes `log_changes`, atomically. `done` runs on the loop.
  /// REQUIRES: nothing more is applied to the shard until then.
  void replace_rows(Replica& replica, const raft::SnapMeta& meta, Import rows, kv::Batch log_changes, Done done);

 private:
  /// Keeps the log after a snapshot that a follower is downloading.
  struct Pin {
    raft::ReplicaId follower{};
    raft::SnapMeta meta;
    MonotonicTime until{};
  };
  struct Shard {
    std::vector<Pin> pins;
    bool compacting = false, installing = false;
  };
  struct Replacement;

  bool expired(const Pin& pin) const;
  void unpin(ShardId shard, const std::function<bool(const Pin&)>& which);
  raft::Index compaction_target(const Replica& replica, std::uint64_t keep_bytes) const;
  void compact(Replica& replica, std::uint64_t keep_bytes);
  void read_log(const Replica& replica, const raft::Output::Fetch& wanted);
  void send_snapshot(Replica& replica, raft::ReplicaId follower);
  void install(const Replica& replica, const raft::Output::Install& wanted);
  Result<> commit(Replacement& replacement);
  void finish(Replacement& replacement);

  Context& context_;
  const Topology& topology_;
  ReplicaSet& replicas_;
  const Hooks hooks_;
  std::vector<Shard> shards_;
  bool logs_too_large_ = false;  // all of them together
};

}  // namespace kraken::group

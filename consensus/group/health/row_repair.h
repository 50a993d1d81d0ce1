#pragma once
// Repairs corrupt rows from other replicas, and supplies rows to them. One round runs at a time:
//
// 1. Each replica that stopped at an unreadable row tries to copy the whole shard from one that is further ahead.
// 2. Each unreadable key range (gap) is fetched from a replica that is not ahead, brought up to date from the applier's
//    journal, and rewritten.
// 3. Replicas that are still stopped resume, if the store is now intact.
//
// If all replicas are corrupt in different places, the one furthest ahead recovers by step 2 and the others by step 1.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "consensus/group/health/fences.h"
#include "consensus/group/peers/router.h"
#include "consensus/group/replication/catch_up.h"
#include "consensus/group/wire/row_range.h"

namespace kraken::group {

class RowRepair {
 public:
  RowRepair(Context& context, Router& router, ReplicaSet& replicas, CatchUp& catch_up, Fences& fences)
      : context_(context), router_(router), replicas_(replicas), catch_up_(catch_up), fences_(fences) {}

  /// Starts a round if one is needed and due.
  void check();
  void on_unreadable(Replica& replica, const std::string& why);

  void serve_rows(const Origin& origin, const Replica& replica, const Request& request);
  void serve_shard(const Origin& origin, const Replica& replica);
  void withdraw_idle_offers();

 private:
  struct Piece {
    RowRange range;
    RangeRows rows;
    bool usable = false;
  };
  struct Round {
    std::vector<ShardId> shards;  // still to copy, from the back
    kv::Gap gap;
    std::vector<RowRange> missing;  // of the gap, fetched from the back
    std::vector<Piece> pieces;
    std::size_t attempt = 0;  // at the current shard or gap; selects the donor
    bool failed = false, mended = false;
  };

  Replica* stopped_replica(ShardId shard) const;
  void copy_shard();
  void install_copy(const raft::SnapMeta& meta, CatchUp::Import rows, MonotonicTime deadline);
  void copy_ended(const Result<>& result);
  void find_gap();
  void fetch_piece();
  void add_piece(RangeRows rows);
  void write_gap();
  Result<> write_pieces();
  void retry_gap(const Error& error);
  void drop_table();
  void gap_failed(const Error& error);
  void finish_round();

  Context& context_;
  Router& router_;
  ReplicaSet& replicas_;
  CatchUp& catch_up_;
  Fences& fences_;
  std::unique_ptr<Round> round_;  // its contents belong to the thread that runs the current step
  MonotonicTime next_round_{};
  Duration backoff_{};
  std::vector<std::uint64_t> offers_;
};

}  // namespace kraken::group

#pragma once
// Transfers snapshots in their real encoding, but in memory and in one step.

#include <map>
#include <memory>

#include "consensus/group/ports/ports.h"
#include "tests/sim/event_queue.h"

namespace kraken::sim::whole {

class Process;

class SimulatedSnapshots final : public group::SnapshotTransfer {
 public:
  explicit SimulatedSnapshots(Process& process) : process_(process) {}

  void offer(kv::ShardId shard, raft::SnapMeta meta, std::unique_ptr<kv::View> view) override;
  void withdraw(uint64_t snap_id) override { offers_.erase(snap_id); }
  Duration idle(uint64_t snap_id) const override;
  void fetch(Fetch fetch, Done done) override;
  void forget(kv::ShardId, uint64_t) override {}  // nothing is staged

 private:
  struct Offer {
    std::unique_ptr<kv::View> view;
    Time used{};
  };
  Result<std::unique_ptr<kv::ShardImport>> transfer(const Fetch& fetch);

  Process& process_;
  std::map<uint64_t, Offer> offers_;
};

}  // namespace kraken::sim::whole

#pragma once
// The engine's threads as events: each takes what is queued, and finishes it after a random delay.

#include <vector>

#include "consensus/group/storage/applier.h"
#include "consensus/group/storage/log_writer.h"

namespace kraken::sim::whole {

class Process;

class SimulatedLog final : public group::LogWriter {
 public:
  explicit SimulatedLog(Process& process);
  size_t queued() const override { return queue_.size(); }

 private:
  void enqueue(Item item) override;
  void write_next();

  Process& process_;
  std::vector<Item> queue_;
  bool busy_ = false;
};

class SimulatedApplier final : public group::Applier {
 public:
  SimulatedApplier(Process& process, group::StateMachine& machine);
  size_t queued() const override { return queue_.size(); }

 private:
  void enqueue(Item item) override;
  void apply_queued();

  Process& process_;
  std::vector<Item> queue_;
  bool flush_scheduled_ = false;
};

class SimulatedWorkers final : public group::Workers {
 public:
  explicit SimulatedWorkers(Process& process) : process_(process) {}
  bool read(group::Work work) override;
  bool repair(group::Work work) override;
  Result<kv::DiskGuard::State> check_space() override;

 private:
  Process& process_;
};

class SimulatedScheduler final : public group::Scheduler {
 public:
  explicit SimulatedScheduler(Process& process) : process_(process) {}
  void wake() override;
  void wake_after(Duration delay) override;

 private:
  Process& process_;
  bool awake_ = false;
  uint64_t timer_ = 0;  // identifies the one that counts
};

}  // namespace kraken::sim::whole

#pragma once
// The log writer and the applier, each on a thread of its own.

#include <cstdint>
#include <thread>
#include <vector>

#include "consensus/group/runtime/batch_queue.h"
#include "consensus/group/storage/applier.h"
#include "consensus/group/storage/log_writer.h"

namespace kraken::group {

class LogThread final : public LogWriter {
 public:
  using LogWriter::LogWriter;
  ~LogThread() override { stop(); }
  std::size_t queued() const override { return queue_.size(); }
  /// Finishes the queued work, unless `drop` is set, and joins.
  void stop(bool drop = false);

 private:
  void enqueue(Item item) override { queue_.push(std::move(item)); }
  void loop();

  BatchQueue<Item> queue_;
  std::thread thread_{&LogThread::loop, this};
};

class ApplyThread final : public Applier {
 public:
  ApplyThread(kv::Store& store, StateMachine& machine, std::uint16_t shards, Applied applied)
      : Applier(store, machine, system_clock(), shards, std::move(applied)) {}
  ~ApplyThread() override { stop(); }
  std::size_t queued() const override { return queue_.size(); }
  /// Finishes the queued work, unless `drop` is set, and joins.
  void stop(bool drop = false);

 private:
  void enqueue(Item item) override { queue_.push(std::move(item)); }
  bool dropped() const override { return queue_.dropped(); }
  std::vector<Item> take();
  void loop();

  BatchQueue<Item> queue_;
  std::thread thread_{&ApplyThread::loop, this};
};

}  // namespace kraken::group

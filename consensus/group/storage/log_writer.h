#pragma once
// Writes the logs of all groups: everything queued goes into one batch with one sync. The next batch accumulates during
// that sync, so batches grow with the load. A failed write ends the process, because its outcome is unknown. A subclass
// supplies the queue and the thread.

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "consensus/group/log_store.h"
#include "consensus/group/ports/ports.h"

namespace kraken::group {

class LogWriter {
 public:
  struct Write {
    ShardId shard;
    raft::Seq seq = 0;  // 0: not reported to Persisted
    std::optional<raft::HardState> hard_state;
    std::optional<raft::Index> truncate_from;
    std::vector<raft::Entry> append;
  };
  /// The highest durable write of each shard in a batch.
  using Durable = std::vector<std::pair<ShardId, raft::Seq>>;
  using Persisted = std::function<void(Durable)>;

  LogWriter(kv::Store& store, const Clock& clock, Persisted persisted)
      : store_(store), clock_(clock), persisted_(std::move(persisted)) {}
  virtual ~LogWriter() = default;

  // Any thread; one thread's calls keep their order. Callbacks run on the writer's thread.
  void submit(std::vector<Write> writes);
  /// Syncs other rows with the next batch, then calls `done` if it is set.
  void put(kv::Batch batch, Work done);
  /// Runs between two batches, once everything submitted before is durable.
  void run(Work job);

  /// How long the current batch or job has taken; zero if the writer is idle.
  Duration outstanding() const;
  std::uint64_t syncs() const { return syncs_.load(std::memory_order_relaxed); }
  virtual std::size_t queued() const = 0;

 protected:
  struct Item {
    std::vector<Write> writes{};
    kv::Batch batch{};
    Work done{};
    Work job{};
  };
  virtual void enqueue(Item item) = 0;
  /// Prepares one job or one batch from the front of `items`, and returns how many it took. REQUIRES: not empty.
  std::size_t prepare(std::span<Item> items);
  /// Carries that out. Blocks on the disk.
  void execute();

 private:
  void add(const Write& write);

  kv::Store& store_;
  const Clock& clock_;
  const Persisted persisted_;
  std::atomic<std::int64_t> began_{0};  // 0: idle
  std::atomic<std::uint64_t> syncs_{0};

  // Prepared work.
  Work job_;
  kv::Batch batch_;
  std::map<ShardId, raft::Seq> seqs_;
  std::vector<Work> callbacks_;
};

}  // namespace kraken::group

#include "consensus/group/storage/log_writer.h"

#include <utility>

#include "consensus/group/counters.h"
#include "consensus/group/mutants.h"
#include "src/base/fatal.h"

namespace kraken::group {

void LogWriter::submit(std::vector<Write> writes) { enqueue({.writes = std::move(writes)}); }

void LogWriter::put(kv::Batch batch, Work done) { enqueue({.batch = std::move(batch), .done = std::move(done)}); }

void LogWriter::run(Work job) { enqueue({.job = std::move(job)}); }

Duration LogWriter::outstanding() const {
  const std::int64_t began = began_.load(std::memory_order_relaxed);
  return began == 0 ? Duration::zero() : clock_.monotonic() - Duration(began);
}

void LogWriter::add(const Write& write) {
  if (mutant(Mutant::kHardStateApart) && write.hard_state) {
    add_write(write.shard, std::nullopt, write.truncate_from, write.append, batch_);
    static_cast<void>(store_.write(std::exchange(batch_, {}), kv::Durability::kBuffered));
  }
  add_write(write.shard, write.hard_state, write.truncate_from, write.append, batch_);
  if (write.seq != 0) seqs_[write.shard] = write.seq;
}

std::size_t LogWriter::prepare(std::span<Item> items) {
  std::size_t taken = 0;
  for (; taken < items.size() && !items[taken].job; ++taken) {
    Item& item = items[taken];
    for (const Write& write : item.writes) add(write);
    batch_.append(std::move(item.batch));
    if (item.done) callbacks_.push_back(std::move(item.done));
  }
  if (taken == 0) job_ = std::move(items[taken++].job);
  if (mutant(Mutant::kPersistedEarly)) persisted_({seqs_.begin(), seqs_.end()});
  began_.store(clock_.monotonic().count(), std::memory_order_relaxed);
  return taken;
}

void LogWriter::execute() {
  if (job_) {
    std::exchange(job_, nullptr)();
    began_.store(0, std::memory_order_relaxed);
    return;
  }
  const kv::Batch batch = std::exchange(batch_, {});
  const Result<> written = store_.write(batch, kv::Durability::kSynced);
  counters().log_sync_seconds.observe(std::chrono::duration<double>(outstanding()).count());
  began_.store(0, std::memory_order_relaxed);
  if (!written && !mutant(Mutant::kSyncErrorIgnored))
    end_process("raft.log_failed", fmt::format("error=\"{}\" Exiting because the outcome of a Raft log write is "
                                               "unknown; a restart recovers from the data on disk",
                                               written.error().to_string()));
  syncs_.fetch_add(1, std::memory_order_relaxed);
  counters().log_syncs.add();
  counters().log_bytes.add(static_cast<double>(batch.bytes()));
  if (!seqs_.empty()) persisted_({seqs_.begin(), seqs_.end()});
  seqs_.clear();
  for (Work& done : callbacks_) done();
  callbacks_.clear();
}

}  // namespace kraken::group

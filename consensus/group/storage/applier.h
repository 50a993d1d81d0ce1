#pragma once
// The one thread that applies: it takes what is queued, of all shards, runs it through the state machine over one overlay, and
// adds rows, sessions, applied index and time of the whole turn to what waits for the store. The store gets what waits as ONE
// batch, without a sync: when somebody wants to read, after kWaitsAtMost, or when it is kWaitingBytes. So under a load of writes
// a row that is written over (a result of a session, an applied index, a tag that moves) goes to RocksDB once for many times.
// The log it applies is durable already; after a crash the state is some earlier one with the applied index that belongs to
// it, and the log goes on from there (consensus §2.9). So no entry leaves the log before the store has what it did: stored().
// A subclass supplies the queue and the thread.

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "consensus/group/log_store.h"
#include "consensus/group/ports/pending.h"
#include "consensus/group/state_machine.h"
#include "consensus/group/storage/apply_turn.h"
#include "consensus/group/storage/sessions.h"
#include "storage/kv/store.h"
#include "storage/kv/write_behind.h"

namespace kraken::group {

inline constexpr std::size_t kDigestsKept = 1'024;  // per shard, 16 bytes each
inline constexpr Duration kWaitsAtMost = std::chrono::seconds(1);
inline constexpr std::size_t kWaitingBytes = std::size_t{1} << 20;

class Applier {
 public:
  struct Job {
    ShardId shard;
    raft::Index from{}, to{};
    std::vector<raft::Entry> entries;  // from `from` on, perhaps not all: the rest is read from the log
    bool want_answers = false;
    /// Who waits on a loop of this node for an entry's outcome, in order of index: told as soon as the turn is visible, not by way
    /// of the group loop. Of these `Done` has the verdict alone.
    std::vector<std::pair<raft::Index, PendingPtr>> waiting;
  };
  struct Done {
    ShardId shard;
    raft::Index upto{};
    std::vector<std::pair<raft::Index, Answer>> answers;  // of kData entries, if they were wanted
    std::string halted{};  // why `upto` is the last entry that is ever applied here: the next one is of a newer release
    std::string lost{};    // why nothing more is applied before restore(): rows that the next entry needs cannot be read
  };
  /// On the apply thread, once a turn, after its batch is visible.
  using Applied = std::function<void(std::vector<Done>)>;

  Applier(kv::Store& store, StateMachine& machine, const Clock& clock, std::uint16_t shards, Applied applied);
  Applier(const Applier&) = delete;
  Applier& operator=(const Applier&) = delete;
  virtual ~Applier() = default;

  // Any thread; in the order of the calls of one thread.
  void submit(std::vector<Job> jobs);
  /// Reads sessions and time of the shard from the store and tells the state machine; before any job of the shard. Then `done`. Of a shard
  /// that had stopped, what came meanwhile is applied next.
  void restore(ShardId shard, std::move_only_function<void()> done);
  /// After everything submitted before.
  void run(std::move_only_function<void()> work);
  /// As run(), for a replica that is being destroyed: if the shard had stopped, restore() will not resume it.
  void abandon(ShardId shard, std::move_only_function<void()> work);
  /// Brings another replica's copy of a range up to this one's state; see RowJournal. Only within run().
  bool roll_forward(const RowRange& range, RangeRows& rows) const;

  // Any thread, without waiting for a turn.
  raft::Index applied(ShardId shard) const { return raft::Index{states_[shard.value()].index.load(std::memory_order_acquire)}; }
  /// What the store has: never more than applied().
  raft::Index stored(ShardId shard) const { return raft::Index{states_[shard.value()].stored.load(std::memory_order_acquire)}; }
  Duration now(ShardId shard) const { return Duration(states_[shard.value()].now.load(std::memory_order_acquire)); }
  /// One moment of the store that has at least everything that applied() has shown; shared until the next turn.
  /// May wait for a sync of the log, so never call it on an event loop.
  std::shared_ptr<const kv::View> view() const;
  /// As view(), but null instead of waiting.
  std::shared_ptr<const kv::View> ready_view() const;
  /// The next view is a new one: older ones cannot be read any more (kv::Store::drop_table).
  void renew_view() {
    const std::scoped_lock lock(view_mutex_);
    set_view(nullptr);
  }
  /// The store has everything that applied() has shown.
  void flush() const;
  /// Where the shard's rows stand, and their digest there.
  std::pair<raft::Index, StateDigest> digest(ShardId shard) const;
  /// Of the rows as they were at `index`, one of the last kDigestsKept that were applied since the start; else nothing.
  std::optional<StateDigest> digest_at(ShardId shard, raft::Index index) const;
  const StateMachine& machine() const { return machine_; }
  virtual std::size_t queued() const = 0;

 protected:
  struct Item {
    std::vector<Job> jobs;
    std::move_only_function<void()> work;
  };
  virtual void enqueue(Item item) = 0;
  /// Whether to stop at once, as in a power cut.
  virtual bool dropped() const { return false; }
  /// One turn.
  void execute(std::span<Item> items);
  /// How long the thread may idle before it must flush(); nothing if no rows are buffered.
  std::optional<Duration> flush_due_in() const;

 private:
  struct State {
    std::atomic<std::uint64_t> index{0};
    mutable std::atomic<std::uint64_t> stored{0};
    std::atomic<std::int64_t> now{0};
    raft::Term term{};  // the apply thread's
  };
  /// The last digests of a shard: back() is at `last`.
  struct Digests {
    raft::Index last{};
    std::deque<StateDigest> kept;
  };
  struct Turn;
  /// Nothing more of a shard is applied.
  struct Halt {
    std::string newer, lost;  // as in Done: one of them
    raft::Index upto{};       // how far the jobs that came went
  };

  void apply(Job& job, Turn& turn);
  void finish(Turn& turn);
  void flush_locked() const;
  /// REQUIRES: view_mutex_ is held.
  void set_view(std::shared_ptr<const kv::View> view) const;
  void keep_digests(const Turn& turn);
  [[noreturn]] static void die(const std::string& what, const Error& error);

  kv::Store& store_;
  StateMachine& machine_;
  const Clock& clock_;
  const Applied applied_;
  std::vector<State> states_;
  Sessions sessions_;
  kv::WriteBehind rows_;  // the apply thread's, but for flush()
  std::map<ShardId, Halt> halted_;  // the apply thread's
  std::optional<Job> backlog_;  // the apply thread's: of a shard that restore() has just resumed
  RowJournal journal_;
  MonotonicTime waiting_since_{};  // the apply thread's: something may wait since then

  mutable std::mutex digests_mutex_;  // guards digests_
  std::vector<Digests> digests_;

  mutable std::mutex view_mutex_;   // orders flushes and changes of view_
  mutable std::mutex ready_mutex_;  // never held during I/O
  mutable std::shared_ptr<const kv::View> view_;  // written under both mutexes, read under either
};

}  // namespace kraken::group

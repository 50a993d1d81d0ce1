#pragma once
// Runs the tasks that the log holds (design §5 `task`, §6), in the shards that this node leads. A task was committed by the
// entry that caused it; it runs at least once and is ended by a compare-and-swap on its revision, so a crash or a change of
// leader repeats work and loses none: each kind is idempotent, and no claim is taken that a dead node would leave behind.
//
//   copy         every owner that lacks the blob fetches it and enters the record; while none of them answers, the task waits
//                without an entry in the log
//   verify_ref   src/node/metadata/ref_sweeper.h
//   remove_refs  the same
//   collect      a blob that nothing may need any more: condemned, and a grace later gone, if that is so (docs/design/blob-lifecycle.md)
//   forget_tag   what a deleted tag named cannot be had back any more
// The last three run in pages (backlog.h), and no other task waits for them.
// Others are added by whoever runs them (write_back.h). Tasks of kinds that nobody runs stay where they are.
//
// Threads: one loop; wake() from any, also the apply thread. Lifetime: the Workers stop before the references go.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "src/base/clock.h"
#include "src/node/metadata/client.h"
#include "src/net/loop.h"
#include "src/node/jobs/leadership.h"

namespace kraken::blobs {
class Service;
}

namespace kraken::upkeep {

struct Options {
  std::uint32_t running_max = 8;                      // tasks at a time
  Duration look_interval = std::chrono::seconds(5);   // a led shard is read at least this often
  Duration probe_interval = std::chrono::seconds(2);  // how often a node that does not answer is asked whether it does
  Duration backoff_min = std::chrono::seconds(1);     // after a failure, doubled with each
  Duration backoff_max = std::chrono::minutes(1);
  bool collects = true;  // else what nothing needs waits until it does
  /// Told of each failed run. Returns true if the cause is reported elsewhere, so that the task raises no problem.
  std::function<bool(metadata::ShardId, const metadata::state::TaskRow&)> on_failure = {};
};

/// When a shard is looked at again after a look at `now`: at most `interval` later, and at the same moment as every other shard. So an idle
/// node wakes up once for all of them; and a busy one, whose store takes what was applied when somebody wants to read, gives it that once.
constexpr MonotonicTime next_look(MonotonicTime now, Duration interval) { return (now / interval + 1) * interval; }

/// A task that is due, and since when this node leads its shard.
struct Due {
  metadata::ShardId shard;
  metadata::state::Task task;
  MonotonicTime led_since{};
};
/// nullopt: the task has ended, in the log too. A time: it is to run again then, and that is no failure. After an error it runs again, later
/// each time.
using Runner = std::function<net::Task<std::optional<Duration>>(Due due)>;

class Executor {
 public:
  Executor(Options options, metadata::Client& metadata, blobs::Service& blobs, jobs::Leadership& leadership, net::Workers& workers, net::Loop& loop);
  ~Executor();
  Executor(const Executor&) = delete;
  Executor& operator=(const Executor&) = delete;

  /// `running_max`: of this kind at a time. `may_run`: asked before each, and cheap; while it says no all of them wait. REQUIRES: before
  /// the Workers start.
  void add(metadata::state::TaskKind kind, std::uint32_t running_max, Runner runner, std::function<bool()> may_run = {});
  /// Changes that of a kind that was added. Any thread.
  void set_running_max(metadata::state::TaskKind kind, std::uint32_t running_max);
  /// The shard may have a task that is due (state::Observer::tasks_added).
  void wake(metadata::ShardId shard);

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace kraken::upkeep

#pragma once
// What all parts of the engine share: the ports, the configuration, the time of the current turn, and the queue of work
// for the loop. Threads: the loop, except for the constants, post(), submit() and close().

#include <cstdint>
#include <map>
#include <mutex>
#include <vector>

#include "consensus/group/identity.h"
#include "consensus/group/node.h"
#include "consensus/group/ports/pending.h"
#include "consensus/group/ports/ports.h"
#include "consensus/group/ports/stall_history.h"
#include "src/base/rng.h"

namespace kraken::group {

/// Values that are fixed in production. The simulator varies them to reach rare paths in short runs.
struct Tuning {
  raft::Options raft{.keep_tail_bytes = std::size_t{16} << 10};  // NodeOptions overrides timeouts and the backlog
  Duration maintenance = std::chrono::seconds(1);                // interval of reports, compaction and health checks
  int follower_grace = 4;           // election timeouts for which a silent follower delays compaction of a large log
  std::size_t busy_proposals = 64;  // from this many in flight, proposals are held back to form batches
  std::uint32_t known_version = kKnownVersion;
};

class Context : public Ports {
 public:
  Context(const Ports& ports, NodeOptions node_options, const Tuning& node_tuning, Identity node_identity,
          std::uint64_t seed);

  const NodeOptions options;
  const Tuning tuning;
  const Identity identity;
  Rng rng;
  Answers answers;  // delivered at the end of the turn

  /// The data shards and the system group.
  std::size_t groups() const { return std::size_t{options.shards} + 1; }
  MonotonicTime now() const { return now_; }
  Duration election_grace() const { return stalls_.grace(now_); }
  void read_clock() { now_ = clock.monotonic(); }
  bool stopped() const { return stopped_; }

  /// Runs `work` in the next turn, unless the engine has stopped by then.
  void post(Work work) { enqueue({.work = std::move(work), .always = false}); }
  /// Runs `work` even in a stopped engine, because a caller waits for it. False after close().
  bool submit(Work work) { return enqueue({.work = std::move(work), .always = true}); }
  void after(Duration delay, Work work) { timers_.emplace(now_ + delay, std::move(work)); }
  /// Syncs `batch`, then runs `done` on the loop.
  void persist(kv::Batch batch, Work done = {});
  void request_turn();

  /// Reads the clock and runs the work that is due.
  void begin_turn();
  /// Arranges a turn at `next` at the latest.
  void end_turn(MonotonicTime next);
  void timer_fired();
  void stop() { stopped_ = true; }
  void close();

 private:
  struct Posted {
    Work work;
    bool always = false;
  };
  bool enqueue(Posted posted);

  MonotonicTime now_;
  MonotonicTime armed_ = MonotonicTime::max();
  StallHistory stalls_;
  std::multimap<MonotonicTime, Work> timers_;
  bool turn_requested_ = false;
  bool stopped_ = false;

  std::mutex mutex_;  // guards the rest
  std::vector<Posted> inbox_;
  bool closed_ = false;
};

}  // namespace kraken::group

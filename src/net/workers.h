#pragma once
// The background work of a process. A Worker describes one step and when to repeat it. A component adds its workers to
// its WorkerScope, and the process starts, stops and observes all scopes through its Workers:
//
//   scope_.add({.name = "blobs.evict", .step = [this] { return round(); }, .every = options.interval});
//
// An error never ends a worker: it is logged and recorded, and the step runs again.
// Threads: any, except where noted. Steps and `pause` run on the loop of their scope.

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/backoff.h"
#include "src/base/log.h"
#include "src/net/event.h"
#include "src/net/scope.h"

namespace kraken::net {

class FilePool;

struct Worker {
  static constexpr Duration kNever = std::chrono::days(365);
  static constexpr Duration kAtOnce = Duration::zero();

  struct FailureLog {
    log::Level level = log::Level::kDebug;
    std::string_view event = "worker.failed";
  };

  /// Appears in `kraken status` and as the label of metrics.
  std::string name;
  /// Returns an error only for a failure that its component does not report itself.
  std::function<Task<>()> step;
  /// The pause between the end of a step and the start of the next.
  Duration every = kNever;
  /// Replaces `every` where the pause varies. It is called before each pause.
  std::function<Duration()> pause = {};
  /// The pause before the first step, if it differs from the others.
  std::optional<Duration> first = {};
  /// A pause lasts at least this many times as long as the step took, which bounds the cost of a growing step.
  int rest = 0;
  /// A notification ends the pause. One that arrives during a step causes another step.
  Event* woken_by = nullptr;
  /// The pause after a failed step, which no notification ends. Without it, a failure only limits the usual pause, to a
  /// minute at first.
  std::optional<Backoff> retry = {};
  FailureLog on_failure = {};
};

/// A step that runs `work` on a thread of the pool.
std::function<Task<>()> blocking_step(FilePool& pool, std::function<void()> work);

struct WorkerStatus {
  std::string name;
  std::optional<MonotonicTime> last_success = {};
  std::optional<Error> last_error = {};  // stays after a success
  std::uint32_t failures = 0;            // in a row
  /// It has failed at least three times in a row, over at least a minute. An election ends sooner.
  bool keeps_failing = false;
};

/// The stages of stopping a process, in their order. Within a stage, the scope that was created last stops first.
enum class StopStage : std::uint8_t {
  kFirst,  // while the process still serves requests and can write
  kMain,   // after its servers for clients
  kLast,   // after everything that may still call it
};

class WorkerScope;

class Workers {
 public:
  Workers();
  /// REQUIRES: its scopes have been destroyed.
  ~Workers();

  /// Starts the workers that have been added. Those that are added later start at once.
  void start();
  /// Stops the scopes of this stage and of the earlier ones. Not on a loop. Repeating it is harmless.
  void stop(StopStage stage = StopStage::kLast);

  std::vector<WorkerStatus> status() const;
  /// For tests: wakes the workers of this name, whose steps then fail with `error`. No error restores them.
  void inject_failure(std::string_view name, const std::optional<Error>& error);

 private:
  friend class WorkerScope;
  class Entry;

  mutable std::mutex mutex_;  // guards the rest, and the status of each entry
  bool is_started_ = false;
  std::vector<WorkerScope*> scopes_;
  std::vector<std::unique_ptr<Entry>> entries_;
};

/// A Scope that also runs workers, and that its Workers stop. It is the last member of the object that its tasks use.
class WorkerScope : public Scope {
 public:
  WorkerScope(Workers& workers, Executor executor, StopStage stage = StopStage::kMain);
  WorkerScope(const WorkerScope&) = delete;
  WorkerScope& operator=(const WorkerScope&) = delete;
  /// Cancels and joins what still runs. REQUIRES: not on a loop in that case.
  ~WorkerScope();

  void add(Worker worker);
  /// Workers::stop runs `last_step` once, after the tasks of this scope have ended. REQUIRES: before Workers::start.
  void finish_with(std::function<Task<>()> last_step) { last_step_ = std::move(last_step); }

 private:
  friend class Workers;

  Workers& workers_;
  const StopStage stage_;
  std::function<Task<>()> last_step_;
};

}  // namespace kraken::net

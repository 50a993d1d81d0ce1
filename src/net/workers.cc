#include "src/net/workers.h"

#include <algorithm>
#include <utility>

#include "src/base/assert.h"
#include "src/base/metrics.h"
#include "src/net/file_pool.h"

namespace kraken::net {
namespace {

using namespace std::chrono_literals;

constexpr Backoff kPauseAfterFailureMax{1min, 15min};
constexpr std::uint32_t kFailuresReported = 3;
constexpr Duration kFailingReported = 1min;

}  // namespace

std::function<Task<>()> blocking_step(FilePool& pool, std::function<void()> work) {
  return [&pool, work = std::move(work)] {
    return pool.run([&work]() -> Result<> {
      work();
      return {};
    });
  };
}

class Workers::Entry {
 public:
  Entry(WorkerScope& owner, Worker worker, std::mutex& mutex)
      : scope(owner), status{.name = worker.name}, worker_(std::move(worker)), mutex_(mutex) {}

  void start() { scope.spawn(worker_.name, run()); }
  Event& event() { return worker_.woken_by != nullptr ? *worker_.woken_by : own_event_; }

  WorkerScope& scope;
  WorkerStatus status;
  std::optional<Error> injected;

 private:
  Task<> run();
  Duration usual_pause() const { return worker_.pause ? worker_.pause() : worker_.every; }
  Result<> injected_result() const;
  /// Returns the number of failures in a row.
  std::uint32_t record(const Result<>& result);

  const Worker worker_;
  std::mutex& mutex_;
  Event own_event_;
  MonotonicTime failing_since_{};
  metrics::Counter& failures_total_ = metrics::counter(
      "kraken_worker_failures_total", "Failed steps of background workers", {{"worker", worker_.name}});
  metrics::Gauge& last_success_ =
      metrics::gauge("kraken_worker_last_success_timestamp_seconds",
                     "When a step of a background worker last succeeded, or 0", {{"worker", worker_.name}});
};

Task<> Workers::Entry::run() {
  const auto cancellation = co_await boost::asio::this_coro::cancellation_state;
  const auto is_stopping = [&] { return cancellation.cancelled() != boost::asio::cancellation_type::none; };
  Duration pause = worker_.first ? *worker_.first : usual_pause();
  bool is_backing_off = false;
  for (std::uint64_t seen = 0; !is_stopping();) {
    // A worker that is always due must still let the loop run its other work.
    const bool is_due = pause <= 0s || (!is_backing_off && event().version() != seen);
    auto waiting = is_due ? yield() : is_backing_off ? sleep_for(pause) : event().wait(seen, pause);
    std::ignore = co_await std::move(waiting);
    if (is_stopping()) break;

    seen = event().version();
    const MonotonicTime began = system_clock().monotonic();
    Result<> result = injected_result();
    if (result) result = co_await worker_.step();
    if (is_stopping()) break;

    const std::uint32_t failures = record(result);
    is_backing_off = failures > 0 && worker_.retry.has_value();
    if (is_backing_off) {
      pause = worker_.retry->delay(failures);
      continue;
    }
    pause = std::max(usual_pause(), worker_.rest * (system_clock().monotonic() - began));
    if (failures > 0) pause = std::min(pause, kPauseAfterFailureMax.after(failures));
  }
  co_return Result<>();
}

Result<> Workers::Entry::injected_result() const {
  const std::scoped_lock lock(mutex_);
  if (injected) return std::unexpected(*injected);
  return {};
}

std::uint32_t Workers::Entry::record(const Result<>& result) {
  const MonotonicTime now = system_clock().monotonic();
  if (result) {
    last_success_.set(std::chrono::duration<double>(system_clock().wall().time_since_epoch()).count());
    const std::scoped_lock lock(mutex_);
    status.last_success = now;
    status.keeps_failing = false;
    return status.failures = 0;
  }
  failures_total_.add();
  if (const auto& [level, name] = worker_.on_failure; log::enabled(level))
    log::write(level, name, fmt::format("worker={} error=\"{}\"", worker_.name, result.error().to_string()));
  const std::scoped_lock lock(mutex_);
  if (status.failures++ == 0) failing_since_ = now;
  status.last_error = result.error();
  status.keeps_failing = status.failures >= kFailuresReported && now - failing_since_ >= kFailingReported;
  return status.failures;
}

Workers::Workers() = default;
Workers::~Workers() { KR_ASSERT(scopes_.empty()); }

void Workers::start() {
  const std::scoped_lock lock(mutex_);
  if (std::exchange(is_started_, true)) return;
  for (const auto& entry : entries_) entry->start();
}

void Workers::stop(StopStage stage) {
  std::vector<WorkerScope*> scopes;
  {
    const std::scoped_lock lock(mutex_);
    scopes.assign(scopes_.rbegin(), scopes_.rend());
  }
  for (const StopStage current : {StopStage::kFirst, StopStage::kMain, StopStage::kLast}) {
    for (WorkerScope* const scope : scopes) {
      if (scope->stage_ != current || current > stage) continue;
      scope->stop_and_wait();
      if (const auto last_step = std::exchange(scope->last_step_, {}))
        std::ignore = block_on(scope->executor(), last_step());
    }
  }
}

std::vector<WorkerStatus> Workers::status() const {
  std::vector<WorkerStatus> all;
  const std::scoped_lock lock(mutex_);
  for (const auto& entry : entries_) all.push_back(entry->status);
  return all;
}

void Workers::inject_failure(std::string_view name, const std::optional<Error>& error) {
  const std::scoped_lock lock(mutex_);
  for (const auto& entry : entries_) {
    if (entry->status.name != name) continue;
    entry->injected = error;
    entry->event().notify();
  }
}

WorkerScope::WorkerScope(Workers& workers, Executor executor, StopStage stage)
    : Scope(std::move(executor)), workers_(workers), stage_(stage) {
  const std::scoped_lock lock(workers_.mutex_);
  workers_.scopes_.push_back(this);
}

WorkerScope::~WorkerScope() {
  if (size() > 0) stop_and_wait();
  const std::scoped_lock lock(workers_.mutex_);
  std::erase(workers_.scopes_, this);
  std::erase_if(workers_.entries_, [this](const auto& entry) { return &entry->scope == this; });
}

void WorkerScope::add(Worker worker) {
  auto entry = std::make_unique<Workers::Entry>(*this, std::move(worker), workers_.mutex_);
  const std::scoped_lock lock(workers_.mutex_);
  if (workers_.is_started_) entry->start();
  workers_.entries_.push_back(std::move(entry));
}

}  // namespace kraken::net

#include "src/node/upkeep/executor.h"

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "src/base/backoff.h"
#include "src/base/log.h"
#include "src/base/metrics.h"
#include "src/base/problems.h"
#include "src/node/blobs/service.h"
#include "src/node/blobs/upkeep/collector.h"
#include "src/node/blobs/upkeep/disk.h"
#include "src/node/blobs/upkeep/placement.h"
#include "src/node/metadata/ref_sweeper.h"
#include "src/net/event.h"
#include "src/net/parallel.h"
#include "src/node/upkeep/backlog.h"

namespace kraken::upkeep {

using metadata::ShardId;
using metadata::state::Task;
using metadata::state::TaskKind;

namespace {

constexpr std::uint32_t kPage = 100;
constexpr Duration kRestForPage = std::chrono::milliseconds(50);
constexpr std::size_t kWaitingFew = 16;  // of a shard: then each is run again when it said, not at the next look at all shards
constexpr Duration kCollectLater = std::chrono::hours(6);
constexpr std::uint32_t kEntriesAtOnce = 512;  // of a page of a backlog
constexpr std::uint32_t kFailuresReported = 5;  // in a row, before `status` shows a task
constexpr int kPagesMax = 100;  // of one look; what lies behind comes when these have gone

metrics::Counter& ended(TaskKind kind, bool well) {
  return metrics::counter("kr_tasks_run_total", "Background tasks run, by kind and result",
                          {{"kind", std::string(metadata::state::name(kind))}, {"result", well ? "done" : "again"}});
}

// The keys of the problems that are raised.
std::string task_key(ShardId shard, const std::string& id) { return fmt::format("{}/{}", shard.value(), id); }
std::string page_key(ShardId shard, TaskKind kind) { return fmt::format("{} tasks of shard {}", metadata::state::name(kind), shard.value()); }

/// Whether the task changes a backend or a remote.
bool is_outbound(TaskKind kind) {
  using enum TaskKind;
  return kind == kWriteBackBlob || kind == kWriteBackTag || kind == kDeleteBackendTag || kind == kPurge || kind == kReplicateTag;
}

/// Entries about tasks. That one is not found is no error: another leader has run it.
net::Task<void> propose_all(std::vector<net::Task<void>> entries) {
  for (const auto& done : co_await net::parallel(std::move(entries), kEntriesAtOnce))
    if (!done && done.error().code != Code::kNotFound) co_return done;
  co_return Result<>();
}

}  // namespace

struct Executor::Impl : std::enable_shared_from_this<Impl> {
  /// A shard that this node leads.
  struct Led {
    MonotonicTime since{};
    MonotonicTime look_at{};
    MonotonicTime rest_until{};  // after a look that passed over many tasks: each new one would have them all read again
    std::optional<MonotonicTime> tick_at;  // when its replicated time, moved, makes the next task due
    Duration time{};                       // the shard's, which stands still while nobody writes there
    MonotonicTime time_since{};            // when this node first saw it so
    // Looks begin here. What lies before is a backlog's, and later leaves the store with as many deleted rows to pass over.
    Backlog::Place after;
    MonotonicTime after_until{};  // then one look begins at the beginning, for a task that came to lie before
    Result<> looked = {};         // the outcome of the last look
    bool looking = false;
    bool again = false;  // asked for while looking
  };
  /// A task that did not end. In memory: another leader tries at once.
  struct Deferred {
    MonotonicTime until{};
    std::uint32_t failures = 0;
    std::vector<std::string> waits_for;  // labels: nothing can be done before one of them answers
  };
  struct Probe {
    MonotonicTime at{};
    bool up = true;
  };
  using Id = std::pair<ShardId, std::string>;  // TaskKey::id
  struct Kind {
    Runner run;
    std::uint32_t running_max = 0;
    std::uint32_t running = 0;
    std::function<bool()> may_run = {};
    std::deque<ShardId> passed_over = {};  // whose next look found one of these tasks, and as many running as may
  };

  Impl(Options options_, metadata::Client& metadata_, blobs::Service& blobs_, jobs::Leadership& leadership, net::Workers& workers, net::Loop& loop_)
      : options(options_), metadata(metadata_), blobs(blobs_), loop(loop_), scope(workers, loop_.executor()) {
    const auto own = [this](net::Task<void> (Impl::*run)(Due)) -> Runner {
      return [this, run](Due due) { return ending(this, run, std::move(due)); };
    };
    add(TaskKind::kCopy, options.running_max, own(&Impl::copy));
    add(TaskKind::kVerifyRef, options.running_max, own(&Impl::verify_ref));
    add_backlog(TaskKind::kRemoveRefs, kEntriesAtOnce, &Impl::remove_refs);
    add_backlog(TaskKind::kCollect, blobs::kReleasedMax, &Impl::collect);
    add_backlog(TaskKind::kForgetTag, kEntriesAtOnce, &Impl::finish);  // its end is all that there is to do
    scope.add(leadership.follow("tasks.leadership", std::bind_front(&Impl::set_led, this)));
    scope.add({.name = "tasks",
               .step = [this] { return start_looks(); },
               .pause = [this] { return std::max<Duration>(next_look_at - now(), std::chrono::milliseconds(10)); },
               .woken_by = &event});
  }

  using RunPage = net::Task<void> (Impl::*)(ShardId, Backlog::Page);
  void add_backlog(TaskKind kind, std::uint32_t page_max, RunPage run) {
    Backlog::Work work{.kind = kind,
                       .page_max = page_max,
                       .run = [this, run](ShardId shard, Backlog::Page page) { return run_page(run, shard, std::move(page)); },
                       .push_load = [this] { return blobs.disk.push_load(); },
                       .retry_after = options.backoff_min};
    scope.add(backlogs.try_emplace(kind, std::move(work), metadata).first->second.worker());
    for (const bool well : {false, true}) ended(kind, well);  // served from the start
  }

  void add(TaskKind kind, std::uint32_t running_max, Runner runner) {
    kinds[kind] = {.run = std::move(runner), .running_max = running_max, .running = 0};
    for (const bool well : {false, true}) ended(kind, well);  // served from the start
  }

  void set_led(ShardId shard, bool leads);
  /// Fails while the last look at some shard has failed.
  net::Task<void> start_looks();
  net::Task<void> look(ShardId shard);
  net::Task<void> look_now(ShardId shard);
  net::Task<void> run_task(ShardId shard, Task task);
  static net::Task<std::optional<Duration>> ending(Impl* impl, net::Task<void> (Impl::*run)(Due), Due due);
  net::Task<void> copy(Due due);
  net::Task<void> verify_ref(Due due);
  net::Task<void> run_page(RunPage run, ShardId shard, Backlog::Page page);
  net::Task<void> remove_refs(ShardId shard, Backlog::Page page);
  net::Task<void> collect(ShardId shard, Backlog::Page page);
  net::Task<void> finish(ShardId shard, Backlog::Page page);
  Backlog::Place first_place(ShardId shard);
  net::Task<bool> answers(std::string label);
  net::Task<bool> hopeless(std::vector<std::string> labels);
  MonotonicTime next_again(ShardId shard) const;
  void defer(const Id& id, Duration least);
  void look_soon(ShardId shard);
  void look_where_tasks_were_passed_over();
  static MonotonicTime now() { return system_clock().monotonic(); }

  const Options options;
  metadata::Client& metadata;
  blobs::Service& blobs;
  net::Loop& loop;
  net::Event event;
  ProblemReporter problems{ProblemCode::kContent, ProblemSubject::part_of_node("tasks")};
  std::size_t running_all_max = options.running_max;  // tasks at a time, of all kinds
  std::map<TaskKind, Kind> kinds;  // their numbers of running tasks on the loop alone
  // On the loop alone:
  std::map<ShardId, Led> led;
  MonotonicTime next_look_at{};
  std::map<TaskKind, Backlog> backlogs;
  std::map<std::string, std::uint32_t> page_failures;  // in a row, by kind and shard
  std::set<Id> running;
  std::map<Id, Deferred> deferred;
  std::map<std::string, Probe> probes;
  net::WorkerScope scope;  // last
};

net::Task<void> Executor::Impl::start_looks() {
  const MonotonicTime time = now();
  next_look_at = time + options.look_interval;
  Result<> result;
  for (auto& [shard, state] : led) {
    if (result && !state.looked) result = state.looked;
    if (state.looking) continue;
    const MonotonicTime wanted = state.tick_at ? std::min(state.look_at, *state.tick_at) : state.look_at;
    const MonotonicTime at = std::max(wanted, state.rest_until);
    if (at > time) {
      next_look_at = std::min(next_look_at, at);
      continue;
    }
    state.looking = true;
    scope.spawn("tasks.look", look(shard));
  }
  co_return result;
}

void Executor::Impl::look_soon(ShardId shard) {
  const auto found = led.find(shard);
  if (found == led.end()) return;
  Led& state = found->second;
  if (state.looking) state.again = true;
  // Every put asks for it while a backend is away, and the first one is enough.
  if (std::exchange(state.look_at, MonotonicTime{}) != MonotonicTime{}) event.notify();
}

/// One shard for each kind of which one more may run. If it has none left, the end of its look asks for the next.
void Executor::Impl::look_where_tasks_were_passed_over() {
  for (auto& [name, kind] : kinds) {
    if (kind.running >= kind.running_max || kind.passed_over.empty() || (kind.may_run && !kind.may_run())) continue;
    look_soon(kind.passed_over.front());
    kind.passed_over.pop_front();
  }
  event.notify();
}

net::Task<void> Executor::Impl::look(ShardId shard) {
  auto self = shared_from_this();
  for (auto& [name, kind] : kinds) std::erase(kind.passed_over, shard);
  auto looked = co_await look_now(shard);
  const auto found = led.find(shard);
  if (found != led.end()) {
    Led& state = found->second;
    state.looking = false;
    state.looked = looked;
    state.look_at = std::exchange(state.again, false) ? now() : std::min(next_look(now(), options.look_interval), next_again(shard));
  }
  look_where_tasks_were_passed_over();
  if (!looked && looked.error().code != Code::kCancelled) {
    log::debug("tasks.look_failed", "shard={} error={}", shard.value(), looked.error().to_string());
  }
  co_return Result<>();
}

Backlog::Place Executor::Impl::first_place(ShardId shard) {
  const auto found = led.find(shard);
  if (found == led.end()) return std::nullopt;
  if (found->second.after_until <= now()) found->second.after.reset();
  return found->second.after;
}

net::Task<void> Executor::Impl::look_now(ShardId shard) {
  if (const auto found = led.find(shard); found != led.end() && found->second.tick_at && *found->second.tick_at <= now()) {
    found->second.tick_at.reset();
    found->second.time_since = {};
    KR_CO_CHECK(co_await metadata.tick(shard));
  }
  metadata::state::ListTasks query{.runnable = true, .kind = std::nullopt, .after = first_place(shard), .limit = kPage};
  int pages_passed = 0;  // that the next look reads again
  for (int page = 0; page < kPagesMax; ++page) {
    if (const auto found = led.find(shard); pages_passed > 0 && found != led.end()) found->second.rest_until = now() + pages_passed * kRestForPage;
    KR_CO_TRY(const auto answer, co_await metadata.tasks.list(shard, query));
    for (const Task& task : answer.tasks) {
      const Backlog::Place before = std::exchange(query.after, task.key);
      if (const auto backlog = backlogs.find(task.row.kind); backlog != backlogs.end()) {
        const auto found = led.find(shard);
        if (found == led.end()) co_return Result<>();
        backlog->second.add(shard, before);
        if (Led& state = found->second; state.after == before) {
          if (!before) state.after_until = now() + options.backoff_max;
          state.after = task.key;
        }
        continue;
      }
      const auto kind = kinds.find(task.row.kind);
      if (kind == kinds.end() || (is_outbound(task.row.kind) && metadata.pauses().outbound)) continue;
      if (kind->second.running >= kind->second.running_max) {
        auto& passed_over = kind->second.passed_over;
        if (std::ranges::find(passed_over, shard) == passed_over.end()) passed_over.push_back(shard);
        continue;
      }
      if (kind->second.may_run && !kind->second.may_run()) continue;
      const Id id{shard, task.key.id()};
      if (running.contains(id)) continue;
      if (const auto waits = deferred.find(id); waits != deferred.end()) {
        if (waits->second.until > now()) continue;
        if (!waits->second.waits_for.empty()) {
          std::vector<std::string> labels = waits->second.waits_for;
          KR_CO_TRY(const bool still, co_await hopeless(std::move(labels)));
          if (still) continue;
        }
      }
      if (!led.contains(shard)) co_return Result<>();
      if (running.size() >= running_all_max) co_return Result<>();  // whatever ends looks again
      running.insert(id);
      ++kind->second.running;
      scope.spawn("tasks.run", run_task(shard, task));
    }
    if (!answer.more || answer.tasks.empty()) {
      const auto found = led.find(shard);
      if (found == led.end()) break;
      Led& state = found->second;
      if (state.time != answer.now || state.time_since == MonotonicTime{}) {
        state.time = answer.now;
        state.time_since = now();
      }
      if (answer.next_due) state.tick_at = state.time_since + std::max(*answer.next_due - answer.now, Duration::zero());
      break;
    }
    if (const auto found = led.find(shard); found != led.end() && found->second.after != query.after) ++pages_passed;
    KR_CO_CHECK(co_await net::yield());  // a local read waits for nothing, and clients share this loop
  }
  co_return Result<>();
}

net::Task<bool> Executor::Impl::answers(std::string label) {
  if (label == blobs.self()) co_return true;
  if (const auto known = probes.find(label); known != probes.end() && now() - known->second.at < options.probe_interval) {
    co_return known->second.up;
  }
  auto id = co_await blobs.peers.look(label);
  if (!id && id.error().code == Code::kCancelled) co_return std::unexpected(std::move(id).error());
  probes[label] = {.at = now(), .up = id.has_value()};
  co_return id.has_value();
}

net::Task<bool> Executor::Impl::hopeless(std::vector<std::string> labels) {
  for (const std::string& label : labels) {
    KR_CO_TRY(const bool up, co_await answers(label));
    if (up) co_return false;
  }
  co_return true;
}

/// When the first task that said so itself is to run again. One that waits for a node is seen when all shards are looked at.
MonotonicTime Executor::Impl::next_again(ShardId shard) const {
  MonotonicTime next = MonotonicTime::max();
  const MonotonicTime time = now();
  std::size_t waiting = 0;
  for (auto at = deferred.lower_bound({shard, ""}); at != deferred.end() && at->first.first == shard; ++at) {
    if (++waiting > kWaitingFew) return MonotonicTime::max();  // each look reads them all
    if (at->second.waits_for.empty() && at->second.until > time) next = std::min(next, at->second.until);
  }
  return next;
}

void Executor::Impl::defer(const Id& id, Duration least) {
  Deferred& waits = deferred[id];
  waits.until = now() + std::max(least, Backoff{options.backoff_min, options.backoff_max}.delay(++waits.failures));
}

net::Task<void> Executor::Impl::run_task(ShardId shard, Task task) {
  auto self = shared_from_this();
  const Id id{shard, task.key.id()};
  const TaskKind kind = task.row.kind;
  const std::string subject = kind < TaskKind::kRemoveRefs ? task.row.digest.str() : task.row.repository.str();
  const auto leads = led.find(shard);
  const MonotonicTime led_since = leads == led.end() ? now() : leads->second.since;
  auto done = co_await kinds.at(kind).run({.shard = shard, .task = task, .led_since = led_since});
  running.erase(id);
  --kinds.at(kind).running;
  ended(kind, done && !*done).add();
  if (done && *done) {
    deferred[id] = {.until = now() + **done, .failures = 0, .waits_for = {}};
  } else if (done) {
    deferred.erase(id);
  } else if (done.error().code != Code::kCancelled) {
    // Deferred by the kind, if it knows better; what a new leader does not know it finds out.
    if (const auto waits = deferred.find(id); waits == deferred.end() || waits->second.until <= now()) defer(id, Duration::zero());
    log::debug("tasks.again", "shard={} task={} kind={} error={}", shard.value(), id.second, metadata::state::name(kind),
               done.error().to_string());
  }
  const std::string key = task_key(shard, id.second);
  // A node reports its full disk itself.
  if (done || (options.on_failure && options.on_failure(shard, task.row)) || done.error().code == Code::kDiskFull) {
    problems.resolve(key);
  } else if (const auto waits = deferred.find(id); waits != deferred.end() && waits->second.failures >= kFailuresReported) {
    problems.raise(key, fmt::format("task {} for {} keeps failing: {}", metadata::state::name(kind), subject, done.error().detail), 2 * options.backoff_max);
  }
  if (const auto found = led.find(shard); found != led.end()) {
    const auto waits = deferred.find(id);
    found->second.look_at = std::min(found->second.look_at, waits == deferred.end() ? now() : waits->second.until);
    if (found->second.looking) found->second.again = true;
  }
  look_where_tasks_were_passed_over();
  co_return Result<>();
}

net::Task<std::optional<Duration>> Executor::Impl::ending(Impl* impl, net::Task<void> (Impl::*run)(Due), Due due) {
  KR_CO_CHECK(co_await (impl->*run)(std::move(due)));
  co_return std::nullopt;
}

net::Task<void> Executor::Impl::run_page(RunPage run, ShardId shard, Backlog::Page page) {
  const TaskKind kind = page.front().row.kind;
  const auto count = static_cast<double>(page.size());
  auto done = co_await (this->*run)(shard, std::move(page));
  ended(kind, done.has_value()).add(count);
  const std::string key = page_key(shard, kind);
  if (done) {
    page_failures.erase(key);
    problems.resolve(key);
  } else if (++page_failures[key] >= kFailuresReported) {
    problems.raise(key, fmt::format("{} keep failing: {}", key, done.error().detail), options.backoff_max);
  }
  look_soon(shard);  // it finds out when those that moved are due
  co_return done;
}

net::Task<void> Executor::Impl::collect(ShardId shard, Backlog::Page page) {
  if (options.collects && !metadata.references_lost() && metadata.pauses().deletion.empty()) co_return co_await blobs.collector.collect(std::move(page));
  const Duration delay = options.collects ? std::clamp<Duration>(metadata.options().hold, options.look_interval, kCollectLater) : kCollectLater;
  std::vector<net::Task<void>> moves;
  for (const Task& task : page) moves.push_back(metadata.tasks.postpone(shard, task.key, task.row.revision, delay, ""));
  co_return co_await propose_all(std::move(moves));
}

net::Task<void> Executor::Impl::finish(ShardId shard, Backlog::Page page) {
  std::vector<net::Task<void>> ends;
  for (const Task& task : page) ends.push_back(metadata.tasks.finish(shard, task.key, task.row.revision));
  return propose_all(std::move(ends));
}

net::Task<void> Executor::Impl::remove_refs(ShardId, Backlog::Page page) {
  std::size_t widest = 1;
  std::vector<net::Task<metadata::Swept>> removals;
  for (Task& task : page) {
    widest = std::max(widest, std::min(task.row.digests.size(), metadata::kRefsAtOnce));
    removals.push_back(metadata::remove_refs(metadata, std::move(task)));
  }
  for (const auto& removed : co_await net::parallel(std::move(removals), kEntriesAtOnce / widest)) KR_CO_CHECK(removed);
  co_return Result<>();
}

net::Task<void> Executor::Impl::verify_ref(Due due) {
  KR_CO_CHECK(co_await metadata::verify_ref(metadata, std::move(due.task)));
  co_return Result<>();
}

net::Task<void> Executor::Impl::copy(Due due) {
  const ShardId shard = due.shard;
  const Task task = std::move(due.task);
  const Id id{shard, task.key.id()};
  KR_CO_TRY(const auto placement, co_await blobs.placement.of(task.row.digest));
  std::vector<std::string> silent;
  std::optional<Error> failed;
  for (const std::string& label : placement.missing) {
    KR_CO_TRY(const bool up, co_await answers(label));
    if (!up) {
      silent.push_back(label);
      continue;
    }
    const auto fetched = co_await blobs.placement.ensure_on(label, task.row.digest);
    if (fetched) {
      log::info("tasks.copied", "digest={} to={}", task.row.digest.str(), label);
    } else {
      failed = std::move(fetched).error().within(label);
    }
  }
  if (!failed && silent.empty()) {
    auto finished = co_await metadata.tasks.finish(shard, task.key, task.row.revision);
    if (!finished && finished.error().code == Code::kNotFound) co_return Result<>();
    co_return finished;
  }
  if (failed && failed->code == Code::kPending) {
    deferred[id] = {.until = now() + options.backoff_min, .failures = 0, .waits_for = {}};
    co_return std::unexpected(*std::move(failed));
  }
  if (failed) co_return std::unexpected(*std::move(failed));
  deferred[id] = {.until = now() + options.probe_interval, .failures = 0, .waits_for = silent};
  co_return fail(Code::kUnavailable, "blob {}: {} of its owners are unreachable", task.row.digest.str(), silent.size());
}

Executor::Executor(Options options, metadata::Client& metadata, blobs::Service& blobs, jobs::Leadership& leadership, net::Workers& workers, net::Loop& loop)
    : impl_(std::make_shared<Impl>(options, metadata, blobs, leadership, workers, loop)) {}

Executor::~Executor() { impl_->scope.stop_and_wait(); }  // a posted wake() may keep the Impl for a moment

// Its tasks come on top of the executor's own, which never wait for them.
void Executor::set_running_max(TaskKind kind, std::uint32_t running_max) {
  impl_->loop.post([impl = impl_, kind, running_max] {
    impl->running_all_max += running_max;
    impl->running_all_max -= std::exchange(impl->kinds.at(kind).running_max, running_max);
    impl->look_where_tasks_were_passed_over();
  });
}

void Executor::add(TaskKind kind, std::uint32_t running_max, Runner runner, std::function<bool()> may_run) {
  impl_->running_all_max += running_max;
  impl_->add(kind, running_max, std::move(runner));
  impl_->kinds[kind].may_run = std::move(may_run);
}

void Executor::Impl::set_led(ShardId shard, bool leads) {
  if (leads) {
    led[shard].since = now();
  } else {
    led.erase(shard);
    for (auto& [kind, backlog] : backlogs) {
      backlog.drop(shard);
      problems.resolve(page_key(shard, kind));
    }
    for (const auto& [id, waits] : deferred)
      if (id.first == shard) problems.resolve(task_key(shard, id.second));
    std::erase_if(deferred, [&](const auto& entry) { return entry.first.first == shard; });
  }
  event.notify();
}

void Executor::wake(ShardId shard) {
  impl_->loop.post([impl = impl_, shard] { impl->look_soon(shard); });
}

}  // namespace kraken::upkeep

#include "src/node/backup/service.h"

#include "config/cron.h"
#include "consensus/group/node.h"
#include "src/base/events.h"
#include "src/base/log.h"
#include "src/base/metrics.h"
#include "src/node/backup/backend_survey.h"
#include "src/node/backup/lease.h"
#include "src/node/backup/operations.h"
#include "src/node/jobs/scheduler.h"
#include "storage/backend/backends.h"

namespace kraken::backup {
namespace {

using namespace std::chrono_literals;

constexpr Duration kCancelTimeout = 1min;  // outlasts the lease of a dead node
constexpr std::uint64_t kRetrySeconds = 15 * 60;
constexpr std::uint64_t kOverdueSeconds = 3600;
constexpr std::uint64_t kVerifySeconds = 6 * 24 * 3600;  // so that a daily schedule verifies at least weekly

net::Task<CancelResult> cancel(Job& job) {
  KR_CO_TRY(const State state, co_await update_state(job.metadata, [](State& known) {
              return known.lease && !std::exchange(known.lease->cancelled, true);
            }));
  if (!state.lease) co_return fail(Code::kNotFound, "no backup operation is running");
  const Lease cancelled = *state.lease;
  for (const MonotonicTime deadline = system_clock().monotonic() + kCancelTimeout;
       system_clock().monotonic() < deadline;) {
    KR_CO_CHECK(co_await net::sleep_for(250ms));
    KR_CO_TRY(const State now, co_await read_state(job.metadata));
    if (!now.lease || !now.lease->cancelled) co_return CancelResult{cancelled.operation, cancelled.node};
  }
  co_return fail(Code::kUnavailable, "{} has not stopped `{}` yet; see `kraken status`", cancelled.node,
                 cancelled.operation);
}

template <auto operation>
net::Task<Json> encoded(Job& job) {
  KR_CO_TRY(const auto result, co_await operation(job));
  co_return encode_json(result);
}

struct Operation {
  std::string_view name;
  net::Task<Json> (*run)(Job&);
  bool needs_lease = true;
};
constexpr Operation kOperations[] = {
    {"create", encoded<create>}, {"ls", encoded<list>, false},  {"verify", encoded<verify>},
    {"prune", encoded<prune>},   {"restore", encoded<restore>}, {"resume", encoded<resume>},
    {"drill", encoded<drill>},   {"repair", encoded<repair>},   {"cancel", encoded<cancel>, false}};

}  // namespace

/// Runs an operation beside the tasks that may end it: a stopping node, a lost lease, or a cancellation.
struct Service::Supervisor {
  Service& service;
  const Operation& operation;
  Job& job;
  bool needs_lease;
  bool has_lease = false;
  MonotonicTime renewed = {};
  std::optional<Result<Json>> result = {};

  net::Task<Json> run() {
    using Step = net::Task<> (Supervisor::*)();
    std::vector<Step> steps{&Supervisor::work, &Supervisor::keep_lease, &Supervisor::report_progress,
                            &Supervisor::watch_node};
    KR_CO_CHECK(co_await for_each_item(steps, steps.size(), [this](Step step) { return (this->*step)(); }));
    co_return *std::move(result);
  }

  net::Task<> work() {
    if (needs_lease) {
      job.progress.phase = "waiting for the lease";
      KR_CO_CHECK(co_await acquire_lease(
          job.metadata, {.operation = std::string(operation.name), .node = job.cluster.label, .since = unix_now()}));
      has_lease = true;
      renewed = system_clock().monotonic();
    }
    job.progress.phase = "opening the location";
    result = co_await operation.run(job);
    service.changed_.notify();
    co_return Result<>();
  }

  /// False once the operation has ended.
  net::Task<bool> pause(Duration time) {
    const std::uint64_t seen = service.changed_.version();
    if (result) co_return false;
    if (service.is_stopping_)
      co_return fail(Code::kCancelled, "node {} is stopping; run the command again", job.cluster.label);
    const auto waited = co_await service.changed_.wait(seen, time);
    if (!waited && waited.error().code == Code::kCancelled) co_return std::unexpected(waited.error());
    co_return !result;
  }

  net::Task<> watch_node() {
    for (;;) {
      KR_CO_TRY(const bool is_running, co_await pause(1s));
      if (!is_running) co_return Result<>();
      if (has_lease && system_clock().monotonic() - renewed > kLeaseSafeFor)
        co_return fail(Code::kUnavailable, "node {} cannot renew the operation's lease; see `kraken status`",
                       job.cluster.label);
    }
  }

  net::Task<> keep_lease() {
    for (;;) {
      KR_CO_TRY(const bool is_running, co_await pause(kLeaseRenewal));
      if (!is_running) co_return Result<>();
      if (!has_lease) continue;
      const MonotonicTime began = system_clock().monotonic();
      const auto done = co_await renew_lease(job.metadata, job.cluster.label);
      if (done) renewed = began;
      if (!done && done.error().code == Code::kConflict && !result) co_return done;
    }
  }

  net::Task<> report_progress() {
    for (;;) {
      KR_CO_TRY(const bool is_running, co_await pause(1s));
      if (!is_running) co_return Result<>();
      KR_CO_CHECK(co_await job.report_progress());
    }
  }
};

Service::Service(Cluster cluster, LocalState& state, metadata::SettingsFollower& settings, net::Workers& workers,
                 net::Executor executor)
    : cluster_(std::move(cluster)),
      state_(state),
      settings_(settings),
      scope_(workers, std::move(executor), net::StopStage::kFirst) {
  publish_metrics();
  const auto listener = [this](const auto& changes) {
    state_.apply(changes);
    publish_metrics();
  };
  scope_.add(settings_.follow(cluster_.metadata.settings(), metadata::kBackupState.prefix, listener));
  scope_.finish_with([this] { return cancel_operations(); });
}

net::Task<> Service::cancel_operations() {
  is_stopping_ = true;
  changed_.notify();
  co_return Result<>();
}

net::Task<Json> Service::run(std::string operation, Job& job) {
  const auto* const found = std::ranges::find(kOperations, operation, &Operation::name);
  if (found == std::end(kOperations)) co_return fail(Code::kInvalidArgument, "unknown backup operation {}", operation);
  Supervisor supervisor{
      .service = *this, .operation = *found, .job = job, .needs_lease = found->needs_lease && !job.request.dry_run};
  if (!supervisor.needs_lease) co_return co_await supervisor.run();

  KR_CO_TRY(const auto lock, co_await cluster_.runner.lock("backup"));
  auto result = co_await supervisor.run();
  if (result) {
    log::info("backup.done", "operation={} result={}", operation, json_text(*result));
    events::record("backup_done", result->value("id", "backup"), fmt::format("`{}` succeeded", operation));
  } else {
    log::warn("backup.failed", "operation={} error=\"{}\"", operation, result.error().detail);
  }
  const auto error = result ? std::nullopt : std::optional(result.error());
  if (supervisor.has_lease) std::ignore = co_await release(operation, job, error);  // or it expires
  co_return result;
}

net::Task<> Service::release(std::string operation, const Job& job, std::optional<Error> error) {
  // Only what the schedule would do counts for the status. An operator sees the other failures directly.
  const bool is_routine = job.request.location.empty() && job.request.id.empty() &&
                          (operation == "create" || operation == "verify" || operation == "prune");
  const bool is_failure = error && error->code != Code::kCancelled && error->code != Code::kInvalidArgument &&
                          (error->code != Code::kNotFound || operation == "create");
  KR_CO_CHECK(co_await update_state(cluster_.metadata, [&](State& state) {
    if (state.lease && state.lease->node == cluster_.label) state.lease.reset();
    // A failed backup matters more than the pruning after it, and its time delays the next attempt.
    const bool is_outranked = operation == "prune" && state.failure && state.failure->operation == "create";
    if (is_routine && is_failure && !is_outranked)
      state.failure = Failure{operation, unix_now(), error->detail.substr(0, 1000)};
    if (is_routine && !error && state.failure && (operation == "create" || operation == state.failure->operation))
      state.failure.reset();
    return true;
  }));
  if (is_stopping_) co_return Result<>();
  // So that this node's status agrees with its response.
  co_return co_await settings_.catch_up(cluster_.metadata.settings(), metadata::kBackupState.of());
}

net::Task<> Service::before_write_back(std::string backend) {
  const backend::Place* const place = cluster_.backends->named(backend);
  if (const std::scoped_lock lock(mutex_);
      place == nullptr || cluster_.config.backup.to.name().empty() || written_backends_.contains(backend))
    co_return Result<>();
  const auto keys = co_await place->backend->list(place->layout.root(), 1);
  if (keys && keys->empty()) KR_CO_CHECK(co_await mark_surveyed(cluster_.metadata, backend));
  if (!keys && keys.error().code == Code::kCancelled) co_return std::unexpected(keys.error());
  const std::scoped_lock lock(mutex_);
  written_backends_.insert(backend);  // after an error, the first backup finds out
  co_return Result<>();
}

void Service::publish_metrics() const {
  const State state = state_.get();
  metrics::gauge("kraken_backup_last_success_timestamp_seconds",
                 "Unix time at which the cluster's last backup completed; 0 if none has")
      .set(static_cast<double>(state.succeeded_at));
  metrics::gauge("kraken_backup_last_verified_timestamp_seconds",
                 "Unix time at which a backup last passed verification; 0 if none has")
      .set(static_cast<double>(state.verified_at));
  metrics::gauge("kraken_backup_scheduled", "1 if backup.schedule is set")
      .set(cluster_.config.backup.schedule.empty() ? 0 : 1);
}

std::uint64_t Service::due_at(const State& state) const {
  const auto cron = config::Cron::parse(cluster_.config.backup.schedule);
  if (!cron || state.scheduled_at == 0 || state.restoring) return 0;
  return static_cast<std::uint64_t>(
      std::chrono::system_clock::to_time_t(cron->next(WallTime(std::chrono::seconds(state.scheduled_at)))));
}

jobs::ClusterSchedule Service::schedule() {
  const auto status = [this]() -> std::optional<jobs::ScheduleStatus> {
    const auto cron = config::Cron::parse(cluster_.config.backup.schedule);
    if (!cron) return std::nullopt;
    const State state = state_.get();
    const WallTime next = cron->next(system_clock().wall());
    return jobs::ScheduleStatus{"backup",
                                "create",
                                (cron->next(next) - next) / 1ms,
                                static_cast<std::int64_t>(state.succeeded_at) * 1000,
                                static_cast<std::int64_t>(due_at(state)) * 1000,
                                state.restoring ? "a restore is in progress" : ""};
  };
  return {"backup", "create", std::bind_front(&Service::is_due, this), std::bind_front(&Service::run_scheduled, this),
          status};
}

net::Task<bool> Service::is_due() {
  if (!cluster_.groups.status(group::kSystemShard).serving) co_return false;
  const State state = state_.get();
  if (state.lease) KR_CO_CHECK(co_await drop_expired_lease(cluster_.metadata));
  if (state.lease || cluster_.config.backup.schedule.empty() || state.restoring) co_return false;
  const std::uint64_t now = unix_now();
  if (state.scheduled_at == 0 || state.scheduled_at > now + kOverdueSeconds) {  // a new schedule, or a clock was wrong
    KR_CO_CHECK(co_await update_state(cluster_.metadata,
                                      [&](State& known) { return std::exchange(known.scheduled_at, now) != now; }));
    co_return false;
  }
  const bool has_just_failed =
      state.failure && state.failure->operation == "create" && now - state.failure->at < kRetrySeconds;
  co_return now >= due_at(state) && !has_just_failed;
}

net::Task<> Service::run_scheduled(jobs::Run& own) {
  const State state = state_.get();
  const std::uint64_t now = unix_now();
  Job job(cluster_, pool_, {}, &own, true);
  const auto created = co_await run("create", job);
  if (!created && created.error().code == Code::kDiskFull) {
    KR_CO_CHECK(co_await run("prune", job));
    KR_CO_CHECK(co_await run("create", job));
  } else if (!created) {
    const bool is_partial = state_.get().scheduled_at != state.scheduled_at;
    if (is_partial) KR_CO_CHECK(co_await run("prune", job));
    co_return std::unexpected(created.error());
  }
  if (now - state.verified_at >= kVerifySeconds) KR_CO_CHECK(co_await run("verify", job));
  KR_CO_CHECK(co_await run("prune", job));
  co_return Result<>();
}

std::string Service::status() const {
  const State state = state_.get();
  const config::Backup& settings = cluster_.config.backup;
  const auto text = [](const std::string& value) { return value.empty() ? Json() : Json(value); };
  Json out{{"location", text(settings.to.name())},
           {"schedule", text(settings.schedule)},
           {"next_at", time_json(due_at(state))},
           {"running", nullptr},
           {"last_success_at", time_json(state.succeeded_at)},
           {"last_verified_at", time_json(state.verified_at)},
           {"last_error", nullptr},
           {"restore", nullptr},
           {"recent", Json::array()}};
  if (const auto& lease = state.lease)
    out["running"] = {{"operation", lease->operation}, {"node", lease->node}, {"since", time_json(lease->since)}};
  if (const auto& failure = state.failure)
    out["last_error"] = {{"at", time_json(failure->at)}, {"text", failure->text}};
  if (const auto& restoring = state.restoring)
    out["restore"] = {{"id", restoring->id},
                      {"complete", restoring->complete},
                      {"rehearsal", restoring->is_rehearsal},
                      {"since", time_json(restoring->since)}};
  for (const Recent& one : state.recent)
    out["recent"].push_back(
        encode_json(overview_of(one.summary, one.damaged ? "damaged" : "complete", one.verified_at)));
  return json_text(out);
}

RaisedProblems Service::find_problems() const {
  const State state = state_.get();
  RaisedProblems found;
  const auto add = [&found](ProblemCode code, std::string text, std::string next, std::uint64_t since_unix = 0) {
    found.push_back({code, std::move(text), ProblemSubject::cluster(), std::move(next)});
    if (since_unix != 0) found.back().since = WallTime(std::chrono::seconds(since_unix));
  };
  if (const auto& failure = state.failure; failure && !cluster_.config.backup.to.name().empty()) {
    add(ProblemCode::kBackup, fmt::format("`backup {}` failed: {}", failure->operation, failure->text),
        failure->operation == "prune" ? "kraken backup prune" : "kraken backup create", failure->at);
  } else if (const auto& vanished = state.vanished; vanished && !cluster_.config.backup.to.name().empty()) {
    add(ProblemCode::kBackup, vanished->text(cluster_.config.backup.to.name()), "kraken backup create", vanished->at);
  } else if (const std::uint64_t due = due_at(state);
             due != 0 && unix_now() > due + kOverdueSeconds && (!state.lease || state.lease->operation != "create")) {
    add(ProblemCode::kBackup, "the scheduled backup is overdue", "kraken backup create", due);
  }
  if (const auto& restoring = state.restoring)
    add(ProblemCode::kRestorePaused,
        fmt::format("garbage collection, retention, write-back, replication and webhooks are paused; the "
                    "restore of {} is {}{}",
                    restoring->id, restoring->complete ? "complete" : "unfinished",
                    restoring->is_rehearsal ? ", and is a rehearsal until `resume --take-over`" : ""),
        restoring->complete ? "kraken backup resume" : "kraken backup restore " + restoring->id, restoring->since);
  if (cluster_.metadata.references_lost())
    add(ProblemCode::kGcSuspended,
        "garbage collection and retention are suspended, because the recovery from quorum loss may have "
        "lost references",
        "kraken repair images");
  return found;
}

}  // namespace kraken::backup

#include "src/node/jobs/runner.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/base/rng.h"
#include "src/net/deadline.h"
#include "src/node/metadata/settings.h"

namespace kraken::jobs {
namespace {

using namespace std::chrono_literals;
using metadata::kJobCancels, metadata::kJobRuns, metadata::Read;

constexpr Duration kReportInterval = 3s;
constexpr Duration kQuorumTimeout = 2s;
constexpr Duration kCancelGrace = 5s;
constexpr std::int64_t kSilentMsMax = 60'000;
constexpr std::int64_t kOutputKeptMs = 600'000;

}  // namespace

Runner::Runner(std::string node, metadata::Client& metadata, net::Workers& workers, const net::Executor& executor,
               const Clock& clock)
    : node_(std::move(node)),
      metadata_(metadata),
      clock_(clock),
      scope_(executor),
      upkeep_(workers, executor, net::StopStage::kFirst) {
  upkeep_.add({.name = "jobs.upkeep", .step = [this] { return tidy(); }, .every = 10s});
  upkeep_.finish_with([this] { return interrupt_all(); });
}

net::Task<std::shared_ptr<Run>> Runner::submit(Record record, Job job, bool has_reader) {
  if (is_stopping_) co_return fail(Code::kUnavailable, "node {} is stopping; run the command again", node_);
  if (const auto known = runs_.find(record.id); known != runs_.end()) {
    const Record& other = known->second->record;
    if (other.kind != record.kind || other.subject != record.subject || other.dry_run != record.dry_run)
      co_return fail(Code::kConflict, "another job has the ID {}", record.id);
    co_return known->second;
  }
  if (scope_.size() >= kActiveMax)
    co_return fail(Code::kOverloaded, "node {} is running {} jobs; see `kraken job ls`", node_, kActiveMax);
  if (runs_.size() >= 2 * kActiveMax) {
    runs_.erase(std::ranges::min_element(runs_, {}, [](const auto& entry) {
      return std::pair(!entry.second->is_closed_, entry.second->record.updated_ms);
    }));
  }
  if (record.id.empty()) record.id = fmt::format("{:016x}", random_seed());
  record.node = node_;
  record.started_ms = record.updated_ms = unix_ms(clock_);
  const auto run = std::make_shared<Run>(std::move(record));
  if (has_reader) run->expect_reader();
  runs_.emplace(run->record.id, run);
  scope_.spawn("jobs.supervise", supervise(run, std::move(job)));
  co_return run;
}

std::shared_ptr<Run> Runner::active(std::string_view kind, std::string_view subject) const {
  for (const auto& [id, run] : runs_)
    if (run->record.kind == kind && run->record.subject == subject && run->record.is_active() && run->check())
      return run;
  return nullptr;
}

net::Task<Runner::Lock> Runner::lock(std::string name) {
  for (const MonotonicTime deadline = system_clock().monotonic() + kCancelGrace; !locks_[name].expired();) {
    if (system_clock().monotonic() > deadline)
      co_return fail(Code::kConflict, "{} is running another {} operation; wait, or cancel it (`kraken job ls`)", node_,
                     name);
    KR_CO_CHECK(co_await net::sleep_for(100ms));
  }
  const Lock held = std::make_shared<bool>();
  locks_[name] = held;
  co_return held;
}

net::Task<Record> Runner::run(Record record, Job job) {
  KR_CO_TRY(const auto run, co_await submit(std::move(record), std::move(job)));
  while (!run->is_closed_) KR_CO_CHECK(co_await run->wait());
  co_return run->record;
}

net::Task<> Runner::supervise(std::shared_ptr<Run> run, Job job) {
  Record& record = run->record;
  net::Scope work(executor());
  work.spawn("jobs." + record.kind, run->execute(std::move(job)));
  for (MonotonicTime report_at{}; record.is_active() && run->check();) {
    if (system_clock().monotonic() < report_at) {
      std::ignore = co_await run->wait();
      continue;
    }
    report_at = system_clock().monotonic() + kReportInterval;
    record.updated_ms = unix_ms(clock_);
    if (const auto stored = co_await store(record); !stored || !record.is_listed) continue;
    const auto request = co_await metadata_.settings().get(kJobCancels.of(record.id), Read::kLocal);
    if (request && request->exists()) std::ignore = co_await cancel(record.id);
  }
  std::ignore = co_await work.stop(kCancelGrace);
  record.updated_ms = unix_ms(clock_);
  log::info("jobs.ended", "id={} kind={} state={} error=\"{}\"", record.id, record.kind, name(record.state),
            record.error);
  const auto stored = co_await store(record);
  run->is_stored_ = stored.has_value();
  run->close();
  co_return Result<>();
}

net::Task<> Runner::store(Record record) {
  if (!record.is_listed) co_return Result<>();
  auto storing = metadata_.settings().put(kJobRuns.of(record.id), record);
  KR_CO_CHECK(co_await net::with_deadline(kQuorumTimeout, std::move(storing)));
  co_return Result<>();
}

net::Task<std::shared_ptr<Run>> Runner::find(std::string id) {
  if (const auto found = runs_.find(id); found != runs_.end()) co_return found->second;
  co_return fail(Code::kNotFound, "node {} does not have this job; it may have restarted", node_);
}

net::Task<std::vector<Record>> Runner::load(Read read) {
  std::vector<Record> records;
  KR_CO_TRY(const auto rows, co_await metadata_.settings().list(kJobRuns.prefix, read));
  for (const auto& setting : rows) {
    KR_CO_TRY(Record record, kJobRuns.value_of(setting));
    if (runs_.contains(record.id)) continue;
    if (record.is_active() && (record.node == node_ || unix_ms(clock_) - record.updated_ms > kSilentMsMax)) {
      record.state = State::kFail;
      record.error = fmt::format("node {} restarted or became unreachable during the job", record.node);
    }
    records.push_back(std::move(record));
  }
  for (const auto& [id, run] : runs_)
    if (run->record.is_listed) records.push_back(run->record);
  std::ranges::sort(records, std::greater(), &Record::started_ms);
  co_return records;
}

net::Task<std::vector<Record>> Runner::list() {
  auto records = co_await net::with_deadline(kQuorumTimeout, load(Read::kLinearizable));
  if (!records) records = co_await load(Read::kLocal);
  co_return records;
}

net::Task<> Runner::cancel(std::string id) {
  if (const auto own = runs_.find(id); own != runs_.end()) {
    own->second->stop({Code::kCancelled, "the job was cancelled"});
  } else {
    KR_CO_CHECK(co_await metadata_.settings().put(kJobCancels.of(id), ""));
  }
  co_return Result<>();
}

net::Task<> Runner::tidy() {
  if (runs_.empty()) co_return Result<>();
  for (const auto runs = runs_; const auto& [id, run] : runs) {
    if (!run->is_closed_) continue;
    if (!run->is_stored_) {
      KR_CO_CHECK(co_await store(run->record));
      run->is_stored_ = true;
    }
    if (unix_ms(clock_) - run->record.updated_ms > kOutputKeptMs) runs_.erase(id);
  }
  KR_CO_TRY(const auto rows, co_await metadata_.settings().list(kJobRuns.prefix, Read::kLocal));
  KR_CO_TRY(auto records, co_await load(Read::kLocal));
  for (const Record& record : take_old(records)) {
    const std::string name = kJobRuns.of(record.id);
    if (!std::ranges::contains(rows, name, &metadata::Setting::name)) continue;
    KR_CO_CHECK(co_await metadata_.settings().erase(kJobCancels.of(record.id)));
    KR_CO_CHECK(co_await metadata_.settings().erase(name));
  }
  co_return Result<>();
}

net::Task<> Runner::interrupt_all() {
  is_stopping_ = true;
  for (const auto& [id, run] : runs_)
    run->stop({Code::kUnavailable, fmt::format("node {} is stopping; run the command again", node_)});
  co_return co_await scope_.stop(kQuorumTimeout);
}

}  // namespace kraken::jobs

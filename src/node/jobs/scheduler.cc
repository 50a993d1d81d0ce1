#include "src/node/jobs/scheduler.h"

#include "src/base/backoff.h"
#include "src/base/log.h"
#include "src/base/number.h"
#include "src/base/text.h"
#include "src/net/deadline.h"
#include "src/node/metadata/settings.h"

namespace kraken::jobs {
namespace {

using namespace std::chrono_literals;
using metadata::ShardId;

constexpr Backoff kRetry{1min, 1h};
constexpr Backoff kPoll{2s, 30s};
constexpr net::Worker::FailureLog kNotScheduled{log::Level::kDebug, "jobs.not_scheduled"};
constexpr std::int64_t kSkewMsMax = 3'600'000;  // a time further ahead came from a wrong clock

std::int64_t leading_number(std::string_view text) {
  return parse_number<std::int64_t>(leading_digits(text)).value_or(0);
}

}  // namespace

metadata::SettingName<std::string> Scheduler::Entry::row(std::string_view name) const {
  return metadata::kJobSchedules.of(fmt::format("{}/{}/{}", schedule.kind, subject, name));
}

/// Runs keep to a fixed grid, so that the shards of a node are due together.
std::int64_t Scheduler::Entry::due_ms(ShardId shard, std::int64_t now_ms) const {
  const std::int64_t first = since_ms + schedule.first / 1ms, interval = schedule.interval / 1ms;
  const auto last = last_ms.find(shard);
  if (last == last_ms.end() || last->second < first || last->second > now_ms + kSkewMsMax) return first;
  return first + ((last->second - first) / interval + 1) * interval;
}

void Scheduler::add(Schedule schedule) {
  scope_.add({.name = "schedule." + schedule.kind,
              .step = std::bind_front(&Scheduler::poll, this, scheduled_.size()),
              .pause = [last = Duration()]() mutable { return last = kPoll.next(last); },
              .on_failure = kNotScheduled});
  entries_of(scheduled_.emplace_back(std::move(schedule)));
}

Scheduler::Entries Scheduler::entries_of(Scheduled& scheduled) const {
  const std::string settings = scheduled.schedule.settings();
  Entries now;
  for (const std::string& subject : scheduled.schedule.subjects()) {
    const auto old = std::ranges::find_if(
        scheduled.entries, [&](const auto& entry) { return entry->subject == subject && entry->settings == settings; });
    now.push_back(old != scheduled.entries.end()
                      ? *old
                      : std::make_shared<Entry>(scheduled.schedule, subject, settings, unix_ms(clock_)));
  }
  return scheduled.entries = std::move(now);
}

Scheduler::Entries Scheduler::all_entries() {
  Entries all;
  for (Scheduled& scheduled : scheduled_) std::ranges::move(entries_of(scheduled), std::back_inserter(all));
  return all;
}

void Scheduler::add_for_cluster(ClusterSchedule schedule) {
  scope_.add({.name = "schedule." + schedule.kind,
              .step = std::bind_front(&Scheduler::poll_for_cluster, this, cluster_schedules_.size()),
              .every = 5s,
              .on_failure = kNotScheduled});
  cluster_schedules_.push_back(std::move(schedule));
}

net::Task<> Scheduler::poll_for_cluster(std::size_t index) {
  const ClusterSchedule& schedule = cluster_schedules_.at(index);
  KR_CO_TRY(const bool is_due, co_await schedule.is_due());
  const Record request{.kind = schedule.kind, .subject = schedule.subject, .by = "schedule"};
  if (is_due) KR_CO_CHECK(co_await runner_.run(request, schedule.job));
  co_return Result<>();
}

net::Task<> Scheduler::forget_unused() {
  KR_CO_TRY(const auto rows,
            co_await metadata_.settings().list(metadata::kJobSchedules.prefix, metadata::Read::kLocal));
  const Entries entries = all_entries();
  for (const auto& [name, text, revision] : rows) {
    const bool is_used =
        std::ranges::any_of(entries, [&](const auto& entry) { return name.starts_with(entry->row("")); });
    if (!is_used && unix_ms(clock_) - leading_number(text) > std::chrono::days(30) / 1ms)
      KR_CO_CHECK(co_await metadata_.settings().erase(name, revision));
  }
  co_return Result<>();
}

net::Task<> Scheduler::sync(Entry& entry) {
  KR_CO_TRY(const auto found, co_await metadata_.settings().list(entry.row("")));
  std::map<std::string, metadata::Setting> rows;
  for (const metadata::Setting& row : found) rows.emplace(row.name, row);
  for (std::uint32_t i = 0; i < metadata_.shards().count(); ++i) {
    const ShardId shard = metadata_.shards().at(i);
    const auto last = rows.find(entry.row(std::to_string(shard.value())));
    if (last != rows.end()) entry.last_ms[shard] = leading_number(last->second.text);
  }
  // Once for each start or reload, or nodes whose settings differ would keep postponing each other.
  if (entry.is_registered) co_return Result<>();
  const auto& since = rows[entry.row("since")];
  const std::int64_t stored_ms = leading_number(since.text);
  const auto value = [&](std::int64_t ms) { return fmt::format("{} {}", ms, entry.settings); };
  if (since.text == value(stored_ms) && stored_ms <= unix_ms(clock_) + kSkewMsMax) {
    entry.since_ms = stored_ms;
  } else {
    KR_CO_TRY(const bool written,
              co_await metadata_.settings().put(entry.row("since"), value(entry.since_ms), since.revision));
    if (!written) co_return fail(Code::kConflict, "another node registered the schedule first");
  }
  entry.is_registered = true;
  co_return Result<>();
}

std::vector<ShardId> Scheduler::due_shards(const Entry& entry) const {
  std::vector<ShardId> due;
  const std::int64_t now = unix_ms(clock_);
  for (const ShardId shard : leadership_.shards())
    if (entry.due_ms(shard, now) <= now) due.push_back(shard);
  return due;
}

net::Task<> Scheduler::poll(std::size_t index) {
  Result<> result;
  for (const auto& entry : entries_of(scheduled_.at(index))) {
    auto polled = co_await poll_entry(*entry);
    if (!polled && polled.error().code == Code::kCancelled) co_return polled;
    if (result) result = std::move(polled);
  }
  co_return result;
}

net::Task<> Scheduler::poll_entry(Entry& entry) {
  const Schedule& schedule = entry.schedule;
  const auto is_due = [&] {
    return clock_.monotonic() >= entry.retry_at && !due_shards(entry).empty() && schedule.why_paused().empty();
  };
  if (!entry.is_registered || is_due()) KR_CO_CHECK(co_await sync(entry));
  if (!is_due()) co_return Result<>();

  const Record request{.kind = schedule.kind, .subject = entry.subject, .by = "schedule"};
  const Job job = std::bind_front(&Scheduler::run_due, this, std::ref(entry));
  KR_CO_TRY(const Record ended, co_await runner_.run(request, job));
  entry.failures = ended.state == State::kFail ? entry.failures + 1 : 0;
  if (entry.failures > 0) entry.retry_at = clock_.monotonic() + kRetry.after(entry.failures);
  if (ended.state == State::kCancelled)  // or it would start again at once
    for (const ShardId shard : due_shards(entry)) KR_CO_CHECK(co_await mark_done(entry, shard));
  co_return Result<>();
}

/// A shard that fails does not hold up the others.
net::Task<> Scheduler::run_due(Entry& entry, Run& run) {
  const std::vector<ShardId> shards = due_shards(entry);
  run.record.phase = "shards";
  run.record.total = shards.size();
  Result<> result;
  for (const ShardId shard : shards) {
    KR_CO_CHECK(run.check());
    if (entry.schedule.settings() != entry.settings) break;  // The wait for the first run begins again.
    if (!leadership_.leads(shard) || !entry.schedule.why_paused().empty()) continue;
    auto done = co_await entry.schedule.job(run, shard);
    if (done) done = co_await mark_done(entry, shard);
    if (done) ++run.record.done;
    if (result) result = std::move(done);
  }
  co_return result;
}

net::Task<> Scheduler::mark_done(Entry& entry, ShardId shard) {
  const std::int64_t now = entry.last_ms[shard] = unix_ms(clock_);
  KR_CO_CHECK(co_await metadata_.settings().put(entry.row(std::to_string(shard.value())), std::to_string(now)));
  co_return Result<>();
}

net::Task<std::vector<ScheduleStatus>> Scheduler::status() {
  std::vector<ScheduleStatus> all;
  Result<> synced;  // without a quorum, the times are those last read
  for (const auto& shared : all_entries()) {
    Entry& entry = *shared;
    if (synced) synced = co_await net::with_deadline(2s, sync(entry));
    const Schedule& schedule = entry.schedule;
    ScheduleStatus one{schedule.kind, entry.subject, schedule.interval / 1ms,
                       INT64_MAX,     INT64_MAX,     schedule.why_paused()};
    for (std::uint32_t i = 0; i < metadata_.shards().count(); ++i) {
      const ShardId shard = metadata_.shards().at(i);
      one.last_ms = std::min(one.last_ms, entry.last_ms[shard]);
      one.next_ms = std::min(one.next_ms, entry.due_ms(shard, unix_ms(clock_)));
    }
    all.push_back(std::move(one));
  }
  for (const ClusterSchedule& schedule : cluster_schedules_)
    if (auto one = schedule.status()) all.push_back(*std::move(one));
  co_return all;
}

}  // namespace kraken::jobs

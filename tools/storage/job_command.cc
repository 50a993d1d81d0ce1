// kraken job: lists, follows and cancels background jobs.

#include <thread>

#include "src/api/messages/jobs.h"
#include "src/base/printable.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace job_command {
namespace {

struct JobId {
  std::string id;

  void declare(Options& options) { options.add("id", id, arg::kText, "Job ID").required(); }
};

struct ShowJobArguments : JobId {
  bool watch = false;

  void declare(Options& options) {
    options.add("--watch", watch, "Wait until the job has ended");
    JobId::declare(options);
  }
};

std::string time_of(std::int64_t ms) { return ms == 0 ? "-" : to_rfc3339(WallTime(std::chrono::milliseconds(ms))); }
std::string text_or_dash(const std::string& text) { return text.empty() ? "-" : printable(text); }
std::string title_of(const auto& job) {
  return text_or_dash(job.kind + (job.subject.empty() ? "" : " " + quote_node(job.subject)));
}

std::string progress_of(const jobs::Record& job) {
  if (job.total != 0) return fmt::format("{} of {} {}", job.done, job.total, job.phase);
  return job.phase.empty() ? "-" : fmt::format("{}: {}", printable(job.phase), job.done);
}

std::string result_of(const jobs::Record& job) {
  std::vector<std::string> parts;
  if (!job.error.empty()) parts.push_back(quote_node(job.error));
  for (const auto& [name, count] : job.counts)
    if (count != 0) parts.push_back(fmt::format("{}={}", name, count));
  return text_or_dash(fmt::to_string(fmt::join(parts, ", ")));
}

std::string job_table(const std::vector<jobs::Record>& records) {
  Rows rows{{"ID", "JOB", "STATE", "NODE", "BY", "STARTED", "PROGRESS", "RESULT"}};
  for (const jobs::Record& job : records)
    rows.push_back({job.id, title_of(job) + (job.dry_run ? " (dry run)" : ""), name(job.state), text_or_dash(job.node),
                    text_or_dash(job.by), time_of(job.started_ms), progress_of(job), result_of(job)});
  return format_table(rows);
}

Outcome list(const AdminSession& session) {
  KR_TRY(const auto listing, session.call(api::kJobs.list()));
  Rows rows{{"SCHEDULE", "EVERY", "LAST", "NEXT"}};
  for (const jobs::ScheduleStatus& one : listing.schedules)
    rows.push_back({title_of(one), human_duration(static_cast<double>(one.interval_ms) / 1000), time_of(one.last_ms),
                    one.paused.empty() ? time_of(one.next_ms) : "paused: " + quote_node(one.paused)});
  return session.document("job_ls", listing, job_table(listing.jobs) + "\n" + format_table(rows));
}

/// Returns the job once it has ended or `timeout` has passed.
Result<jobs::Record> wait_for_job(const AdminSession& session, const std::string& id, Duration timeout,
                                  const Printer& out) {
  const MonotonicTime began = system_clock().monotonic();
  for (std::string shown;; std::this_thread::sleep_for(std::chrono::seconds(1))) {
    KR_TRY(jobs::Record job, session.call(api::kJobs.get({id})));
    if (!job.is_active() || system_clock().monotonic() - began >= timeout) return job;
    const std::string line = job.phase.empty() ? result_of(job) : progress_of(job);
    if (std::exchange(shown, line) != line) out.progress(title_of(job) + ": " + line);
  }
}

Outcome show(const ShowJobArguments& arguments, const AdminSession& session, const Printer& out) {
  KR_TRY(const jobs::Record job,
         wait_for_job(session, arguments.id, arguments.watch ? Duration::max() : Duration(), out));
  return {session.document("job_show", job, job_table({job})),
          job.state <= jobs::State::kSuccess ? kExitOk : kExitFailed};
}

Outcome cancel(const JobId& arguments, const AdminSession& session, const Printer& out) {
  KR_CHECK(session.call(api::kJobs.cancel({arguments.id})));
  KR_TRY(const jobs::Record job, wait_for_job(session, arguments.id, std::chrono::seconds(30), out));
  Value shown = session.document("job_cancel", job, job_table({job}));
  if (job.state > jobs::State::kRunning) return shown;
  return failure({Code::kUnavailable, "the job has not stopped yet; check its node with `kraken status`"}).after(shown);
}

}  // namespace
}  // namespace job_command

Commands job_commands() {
  return {command_group("job", "List, follow and cancel background jobs"),
          command<job_command::list>("job ls", "List running and recent jobs, and the schedules",
                                     "Example:\n  kraken job ls -o json"),
          command<job_command::show, job_command::ShowJobArguments>(
              "job show", "Show a job; exit with code 1 if it failed or was cancelled",
              "Example:\n  kraken job show 5f0c2a9e41d7b368 --watch"),
          command<job_command::cancel, job_command::JobId>("job cancel", "Stop a job, without undoing its work",
                                                           "Example:\n  kraken job cancel 5f0c2a9e41d7b368")};
}

}  // namespace kraken::tools

// kraken job: lists, follows and cancels background jobs.

#include <CLI/CLI.hpp>
#include <thread>

#include "src/api/messages/jobs.h"
#include "src/base/printable.h"
#include "tools/admin_session.h"

namespace kraken::tools {
namespace job_command {
namespace {

struct Arguments {
  std::string id;
  bool watch = false;
};

std::string time_of(std::int64_t ms) { return ms == 0 ? "-" : to_rfc3339(WallTime(std::chrono::milliseconds(ms))); }
std::string cell(const std::string& text) { return text.empty() ? "-" : printable(text); }
std::string title_of(const auto& job) { return cell(job.kind + (job.subject.empty() ? "" : " " + job.subject)); }

std::string progress_of(const jobs::Record& job) {
  if (job.total != 0) return fmt::format("{} of {} {}", job.done, job.total, job.phase);
  return job.phase.empty() ? "-" : fmt::format("{}: {}", printable(job.phase), job.done);
}

std::string result_of(const jobs::Record& job) {
  std::vector<std::string> parts;
  if (!job.error.empty()) parts.push_back(job.error);
  for (const auto& [name, count] : job.counts)
    if (count != 0) parts.push_back(fmt::format("{}={}", name, count));
  return cell(fmt::to_string(fmt::join(parts, ", ")));
}

std::string job_table(const std::vector<jobs::Record>& records) {
  std::vector<std::vector<std::string>> rows{{"ID", "JOB", "STATE", "NODE", "BY", "STARTED", "PROGRESS", "RESULT"}};
  for (const jobs::Record& job : records)
    rows.push_back({job.id, title_of(job) + (job.dry_run ? " (dry run)" : ""), name(job.state), cell(job.node),
                    cell(job.by), time_of(job.started_ms), progress_of(job), result_of(job)});
  return format_table(rows);
}

Result<int> list(const Arguments& /*arguments*/, const AdminSession& session) {
  KR_TRY(const auto listing, session.call(api::kJobs.list()));
  std::vector<std::vector<std::string>> rows{{"SCHEDULE", "EVERY", "LAST", "NEXT"}};
  for (const jobs::ScheduleStatus& one : listing.schedules)
    rows.push_back({title_of(one), human_duration(static_cast<double>(one.interval_ms) / 1000), time_of(one.last_ms),
                    one.paused.empty() ? time_of(one.next_ms) : "paused: " + one.paused});
  session.print_message("job_ls", listing, job_table(listing.jobs) + "\n" + format_table(rows));
  return kExitOk;
}

/// Prints the job once it has ended or `timeout` has passed.
Result<jobs::State> print_job(const AdminSession& session, std::string_view schema, const std::string& id,
                              Duration timeout) {
  const MonotonicTime began = system_clock().monotonic();
  for (std::string shown;; std::this_thread::sleep_for(std::chrono::seconds(1))) {
    KR_TRY(const auto job, session.call(api::kJobs.get({id})));
    if (!job.is_active() || system_clock().monotonic() - began >= timeout) {
      session.print_message(schema, job, job_table({job}));
      return job.state;
    }
    const std::string line = job.phase.empty() ? result_of(job) : progress_of(job);
    if (session.output == Output::kTable && std::exchange(shown, line) != line)
      fmt::print(stderr, "{}: {}\n", title_of(job), line);
  }
}

Result<int> show(const Arguments& arguments, const AdminSession& session) {
  KR_TRY(const auto state,
         print_job(session, "job_show", arguments.id, arguments.watch ? Duration::max() : Duration()));
  return state <= jobs::State::kSuccess ? kExitOk : kExitFailed;
}

Result<int> cancel(const Arguments& arguments, const AdminSession& session) {
  KR_CHECK(session.call(api::kJobs.cancel({arguments.id})));
  KR_TRY(const auto state, print_job(session, "job_cancel", arguments.id, std::chrono::seconds(30)));
  if (state <= jobs::State::kRunning)
    return fail(Code::kUnavailable, "the job has not stopped yet; check its node with `kraken status`");
  return kExitOk;
}

}  // namespace
}  // namespace job_command

void add_job(CLI::App& app, Invocation& invocation) {
  CLI::App* parent = add_command(app, "job", "List, follow and cancel background jobs", kStorageGroup);
  parent->require_subcommand(1);
  const auto arguments = std::make_shared<job_command::Arguments>();
  const auto add = [&](const char* verb, const char* help, const char* example, auto run) {
    const auto bound = [arguments, run](const AdminSession& session) { return run(*arguments, session); };
    return add_admin_command(*parent, invocation, verb, help, bound)
        ->footer(fmt::format("Example:\n  kraken job {} {}", verb, example));
  };
  add("ls", "List running and recent jobs, and the schedules", "-o json", job_command::list)->alias("list");
  CLI::App* show = add("show", "Show a job; exit with code 1 if it failed or was cancelled", "5f0c2a9e41d7b368 --watch",
                       job_command::show);
  show->add_flag("--watch", arguments->watch, "Wait until the job has ended");
  CLI::App* cancel = add("cancel", "Stop a job, without undoing its work", "5f0c2a9e41d7b368", job_command::cancel);
  for (CLI::App* command : {show, cancel}) command->add_option("id", arguments->id, "Job ID")->required();
}

}  // namespace kraken::tools

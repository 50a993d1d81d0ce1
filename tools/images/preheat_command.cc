// kraken preheat: starts, follows and cancels preheat jobs.

#include <unistd.h>

#include <sstream>
#include <thread>

#include "src/api/teams.h"
#include "src/base/file.h"
#include "src/base/printable.h"
#include "src/registry/hub/names.h"
#include "tools/admin_session.h"
#include "tools/asked.h"
#include "tools/command.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace preheat_command {
namespace {

using Job = api::PreheatJob;

constexpr int kFailedPollsMax = 30;

struct StartArguments {
  std::vector<std::string> images, agents, include;
  std::string platform;
  std::chrono::seconds timeout{3600};
  bool nodes = false, unpack = false, detach = false;

  void declare(Options& options) {
    options.add("images", images, arg::kImage, "REPOSITORY:TAG or REPOSITORY@DIGEST").required();
    options.add("--nodes", nodes, "Download to the nodes, as every job does first");
    options
        .add("--agents", agents, arg::text("AGENTS"),
             "Also download to these agents: labels, patterns, `all`, a share such as 10%, or a ./FILE of labels")
        .comma_separated()
        .one_at_a_time();
    options
        .add("--unpack", unpack,
             "Also make the agents' container runtimes unpack the image; their hosts must run `kraken runtime unpack`")
        .needs("--agents");
    options
        .add("--include", include, arg::text("GLOB"),
             "Download only the files of a model or directory that match this pattern; may be repeated")
        .one_at_a_time();
    options.add("--platform", platform, arg::text("PLATFORM"),
                "OS/ARCH[/VARIANT] or `all`. By default, nodes download all platforms and agents their own");
    options.add("--timeout", timeout, "Fail targets that have not finished after this many seconds").shows_default();
    options.add("--detach", detach, "Print the job and return");
  }
};

struct StatusArguments {
  std::string id;
  bool watch = false;

  void declare(Options& options) {
    options.add("id", id, arg::kText, "Job ID, or the ID of a notification's event").required();
    options.add("--watch", watch, "Wait until the job has ended");
  }
};

struct CancelArguments {
  std::string id;

  void declare(Options& options) { options.add("id", id, arg::kText, "Job ID").required(); }
};

std::string bytes_of(const Job& job) {
  if (!job.total_bytes) return "-";
  return human_bytes(static_cast<double>(job.done_bytes)) + " / " + human_bytes(static_cast<double>(*job.total_bytes));
}

std::string preheat_table(const std::vector<Job>& jobs) {
  Rows rows{{"ID", "IMAGE", "STATE", "DONE", "OF", "BYTES", "FAILED", "SINCE"}};
  for (const Job& job : jobs)
    rows.push_back({job.id, pod_name(job.image), job.state, std::to_string(job.done), std::to_string(job.of),
                    bytes_of(job), std::to_string(job.failed), job.created});
  return format_table(rows);
}

Outcome jobs_outcome(const AdminSession& session, std::string_view schema, const std::vector<Job>& jobs) {
  std::string text = preheat_table(jobs);
  ExitCode code = kExitOk;
  for (const Job& job : jobs) {
    const auto note = [&](const std::string& line) { text += printable(job.id + ": " + quote_node(line)) + "\n"; };
    if (job.warning) note("warning: " + *job.warning);
    for (const auto& [target, error] : job.failures) note(target + ": " + error);
    if (job.failed > job.failures.size()) note(fmt::format("{} more agents failed", job.failed - job.failures.size()));
    for (const std::string& agent : job.missing) note(agent + ": not reached, because it is missing");
    if (job.state == "CANCELLED" || (job.state == "FAIL" && job.done == 0)) code = kExitFailed;
    if ((job.state == "FAIL" || (job.state == "SUCCESS" && !job.missing.empty())) && code == kExitOk)
      code = kExitPartial;
  }
  return {session.document(schema, api::PreheatJobs{jobs}, text), code};
}

/// Updates `job` until it has ended.
Result<> follow(const AdminSession& session, Job& job, const Printer& out) {
  const std::string id = job.id;
  const int polls_per_line = ::isatty(STDERR_FILENO) != 0 ? 1 : 10;
  std::string shown;
  std::chrono::steady_clock::time_point next_poll;  // A failure returns at once.
  for (int polls = 0, failures = 0; job.state == "PENDING" || job.state == "RUNNING"; ++polls) {
    std::string line = fmt::format("{} {}: {} of {} targets, {}", id, job.state, job.done, job.of, bytes_of(job));
    if (job.done == job.of && job.warning) line += "; " + *job.warning;
    if (polls % polls_per_line == 0 && std::exchange(shown, line) != line) out.progress(printable(line));
    std::this_thread::sleep_until(next_poll);
    next_poll = std::chrono::steady_clock::now() + api::Preheat::kWaitMax;
    auto current = session.call(api::kPreheat.get({.id = id, .wait = true}));
    if (current) {
      job = *std::move(current);
      failures = 0;
    } else if (exit_code_of(current.error()) != kExitUnavailable || ++failures == kFailedPollsMax) {
      return fail(current.error().code, "{}; follow the job with `kraken preheat status {} --watch`",
                  current.error().detail, id);
    }
  }
  return {};
}

/// Replaces each path with the names in that file.
Result<std::vector<std::string>> expand_files(const std::vector<std::string>& arguments) {
  std::vector<std::string> selectors;
  for (const std::string& argument : arguments) {
    if (!argument.contains('/')) {
      selectors.push_back(argument);
      continue;
    }
    KR_TRY(const std::string text, file::read_all(argument, 2 << 20));
    const std::size_t before = selectors.size();
    std::istringstream names(text);
    for (std::string name; names >> name;) selectors.push_back(name);
    if (selectors.size() == before) return fail(Code::kInvalidArgument, "{} names no agent", argument);
  }
  return selectors;
}

Outcome start(const StartArguments& arguments, const AdminSession& session, Printer& out) {
  KR_TRY(const auto agents, expand_files(arguments.agents));
  std::vector<Job> jobs;
  ExitCode refused_code = kExitOk;
  for (const std::string& image : arguments.images) {
    const api::PreheatRequest request{hub::image_name_of(image), agents,          arguments.include, arguments.platform,
                                      arguments.timeout.count(), arguments.unpack};
    auto job = session.call(api::kPreheat.start({}, request));
    if (job) {
      jobs.push_back(*std::move(job));
    } else {
      refused_code = out.conclude(refused(job.error(), image));
    }
  }
  if (jobs.empty()) return refused_code;
  if (!arguments.detach)
    for (Job& job : jobs) KR_CHECK(follow(session, job, out));
  Outcome outcome = jobs_outcome(session, "preheat_start", jobs);
  if (outcome.code == kExitOk && refused_code != kExitOk) outcome.code = kExitPartial;
  return outcome;
}

Outcome status(const StatusArguments& arguments, const AdminSession& session, const Printer& out) {
  KR_TRY(Job job, session.call(api::kPreheat.get({arguments.id})));
  if (arguments.watch) KR_CHECK(follow(session, job, out));
  return jobs_outcome(session, "preheat_status", {job});
}

Outcome list(const AdminSession& session) {
  KR_TRY(const auto result, session.call(api::kPreheat.list()));
  return session.document("preheat_ls", result, preheat_table(result.jobs));
}

Outcome cancel(const CancelArguments& arguments, const AdminSession& session) {
  KR_TRY(const Job job, session.call(api::kPreheat.cancel({arguments.id})));
  return jobs_outcome(session, "preheat_cancel", {job}).exits_with(kExitOk);
}

}  // namespace
}  // namespace preheat_command

Commands preheat_commands() {
  return {command_group("preheat", "Download images to nodes and agents before they are pulled"),
          command<preheat_command::start, preheat_command::StartArguments>(
              "preheat start", "Start a job for each image and wait for it",
              "Example:\n  kraken preheat start team/app:v2 --agents 'web-*'\n\n"
              "Exits with code 8 if agents failed or are missing. Interrupting the command does not stop the job."),
          command<preheat_command::status, preheat_command::StatusArguments>(
              "preheat status", "Show a job's progress and the targets that failed",
              "Example:\n  kraken preheat status 5f0c2a9e41d7b368 --watch"),
          command<preheat_command::list>("preheat ls", "List recent jobs", "Example:\n  kraken preheat ls -o json"),
          command<preheat_command::cancel, preheat_command::CancelArguments>(
              "preheat cancel", "Stop a job", "Example:\n  kraken preheat cancel 5f0c2a9e41d7b368")};
}

}  // namespace kraken::tools

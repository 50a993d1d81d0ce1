// kraken preheat: starts, follows and cancels preheat jobs.

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <sstream>
#include <thread>

#include "src/api/teams.h"
#include "src/base/file.h"
#include "src/base/printable.h"
#include "src/registry/hub/names.h"
#include "tools/admin_session.h"
#include "tools/asked.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace preheat_command {
namespace {

using Job = api::PreheatJob;

constexpr int kFailedPollsMax = 30;

struct Arguments {
  std::vector<std::string> images;
  std::vector<std::string> agents;
  std::vector<std::string> include;
  std::string platform;
  int timeout_seconds = 3600;
  std::string id;
  bool unpack = false;
  bool detach = false;
  bool watch = false;
};

std::string bytes_of(const Job& job) {
  if (!job.total_bytes) return "-";
  return human_bytes(static_cast<double>(job.done_bytes)) + " / " + human_bytes(static_cast<double>(*job.total_bytes));
}

std::string job_table(const std::vector<Job>& jobs) {
  std::vector<std::vector<std::string>> rows{{"ID", "IMAGE", "STATE", "DONE", "OF", "BYTES", "FAILED", "SINCE"}};
  for (const Job& job : jobs)
    rows.push_back({job.id, job.image, job.state, std::to_string(job.done), std::to_string(job.of), bytes_of(job),
                    std::to_string(job.failed), job.created});
  return format_table(rows);
}

/// Returns the exit code.
int print_jobs(const AdminSession& session, std::string_view schema, const std::vector<Job>& jobs) {
  std::string text = job_table(jobs);
  int code = kExitOk;
  for (const Job& job : jobs) {
    const auto note = [&](const std::string& line) { text += printable(job.id + ": " + line) + "\n"; };
    if (job.warning) note("warning: " + *job.warning);
    for (const auto& [target, error] : job.failures) note(target + ": " + error);
    if (job.failed > job.failures.size()) note(fmt::format("{} more agents failed", job.failed - job.failures.size()));
    if (job.state == "CANCELLED" || (job.state == "FAIL" && job.done == 0)) code = kExitFailed;
    if (job.state == "FAIL" && code == kExitOk) code = kExitPartial;
  }
  session.print_message(schema, api::PreheatJobs{jobs}, text);
  return code;
}

/// Updates `job` until it has ended.
Result<> follow(const AdminSession& session, Job& job) {
  const std::string id = job.id;
  const int polls_per_line = ::isatty(STDERR_FILENO) != 0 ? 1 : 10;
  std::string shown;
  for (int polls = 0, failures = 0; job.state == "PENDING" || job.state == "RUNNING"; ++polls) {
    const std::string line = fmt::format("{} {}: {} of {} targets, {}", id, job.state, job.done, job.of, bytes_of(job));
    if (session.output == Output::kTable && polls % polls_per_line == 0 && std::exchange(shown, line) != line)
      fmt::print(stderr, "{}\n", printable(line));
    std::this_thread::sleep_for(std::chrono::seconds(1));
    auto current = session.call(api::kPreheat.get({id}));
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

Result<int> start(const Arguments& arguments, const AdminSession& session) {
  KR_TRY(const auto agents, expand_files(arguments.agents));
  std::vector<Job> jobs;
  int refused_code = kExitOk;
  for (const std::string& image : arguments.images) {
    const api::PreheatRequest request{hub::image_name_of(image), agents,          arguments.include, arguments.platform,
                                      arguments.timeout_seconds, arguments.unpack};
    auto start = api::kPreheat.start();
    start.body = message_text(request);
    auto job = session.call(std::move(start));
    if (job) {
      jobs.push_back(*std::move(job));
    } else {
      refused_code = refused(job.error().within(image));
    }
  }
  if (jobs.empty()) return refused_code;
  if (!arguments.detach)
    for (Job& job : jobs) KR_CHECK(follow(session, job));
  const int code = print_jobs(session, "preheat_start", jobs);
  return code == kExitOk && refused_code != kExitOk ? int{kExitPartial} : code;
}

Result<int> status(const Arguments& arguments, const AdminSession& session) {
  KR_TRY(Job job, session.call(api::kPreheat.get({arguments.id})));
  if (arguments.watch) KR_CHECK(follow(session, job));
  return print_jobs(session, "preheat_status", {job});
}

Result<int> list(const Arguments& /*arguments*/, const AdminSession& session) {
  KR_TRY(const auto result, session.call(api::kPreheat.list()));
  session.print_message("preheat_ls", result, job_table(result.jobs));
  return kExitOk;
}

Result<int> cancel(const Arguments& arguments, const AdminSession& session) {
  KR_TRY(const Job job, session.call(api::kPreheat.cancel({arguments.id})));
  print_jobs(session, "preheat_cancel", {job});
  return kExitOk;
}

}  // namespace
}  // namespace preheat_command

void add_preheat(CLI::App& app, Invocation& invocation) {
  CLI::App* parent =
      add_command(app, "preheat", "Download images to nodes and agents before they are pulled", kContentGroup);
  parent->require_subcommand(1);
  const auto arguments = std::make_shared<preheat_command::Arguments>();
  const auto add = [&](const char* verb, const char* help, const char* example, auto run) {
    const auto bound = [arguments, run](const AdminSession& session) { return run(*arguments, session); };
    return add_admin_command(*parent, invocation, verb, help, bound)
        ->footer(fmt::format("Example:\n  kraken preheat {} {}", verb, example));
  };

  CLI::App* start = add("start", "Start a job for each image and wait for it",
                        "team/app:v2 --agents 'web-*'\n\nExits with code 8 if agents failed. Interrupting the command "
                        "does not stop the job.",
                        preheat_command::start);
  start->add_option("images", arguments->images, "REPOSITORY:TAG or REPOSITORY@DIGEST")
      ->type_name(kImageName)
      ->required();
  start->add_flag("--nodes")->description("Download to the nodes, as every job does first");
  start
      ->add_option("--agents", arguments->agents,
                   "Also download to these agents: labels, patterns, `all`, a share such as 10%, or a ./FILE of labels")
      ->delimiter(',')
      ->allow_extra_args(false);
  start
      ->add_flag(
          "--unpack", arguments->unpack,
          "Also make the agents' container runtimes unpack the image; their hosts must run `kraken runtime unpack`")
      ->needs("--agents");
  start
      ->add_option("--include", arguments->include,
                   "Download only the files of a model or directory that match this pattern; may be repeated")
      ->type_name("GLOB")
      ->allow_extra_args(false);
  start->add_option("--platform", arguments->platform,
                    "OS/ARCH[/VARIANT] or `all`. By default, nodes download all platforms and agents their own");
  start
      ->add_option("--timeout", arguments->timeout_seconds,
                   "Fail targets that have not finished after this many seconds")
      ->capture_default_str();
  start->add_flag("--detach", arguments->detach, "Print the job and return");

  CLI::App* status = add("status", "Show a job's progress and the targets that failed", "5f0c2a9e41d7b368 --watch",
                         preheat_command::status);
  status->add_option("id", arguments->id, "Job ID, or the ID of a notification's event")->required();
  status->add_flag("--watch", arguments->watch, "Wait until the job has ended");
  add("ls", "List recent jobs", "-o json", preheat_command::list)->alias("list");
  add("cancel", "Stop a job", "5f0c2a9e41d7b368", preheat_command::cancel)
      ->add_option("id", arguments->id, "Job ID")
      ->required();
}

}  // namespace kraken::tools

// kraken preheat: starts, follows and cancels preheat jobs.

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>
#include <sstream>
#include <thread>

#include "http/url.h"
#include "src/base/file.h"
#include "src/base/printable.h"
#include "src/hub/names.h"
#include "tools/admin_session.h"
#include "tools/asked.h"

namespace kraken::tools {
namespace preheat_command {
namespace {

using json = nlohmann::ordered_json;
using http::Method;

constexpr int kFailedPollsMax = 30;

struct Arguments {
  std::vector<std::string> images;
  std::vector<std::string> agents;
  std::vector<std::string> include;
  std::string platform;
  int timeout_seconds = 3600;
  std::string id;
  bool detach = false;
  bool watch = false;
};

std::string path_of(const std::string& id) { return "/preheat/" + http::path_escape(id); }

std::string bytes_of(const json& job) {
  if (job.at("total_bytes").is_null()) return "-";
  return human_bytes(job.at("done_bytes")) + " / " + human_bytes(job.at("total_bytes"));
}

std::string job_table(const json& jobs) {
  std::vector<std::vector<std::string>> rows{{"ID", "IMAGE", "STATE", "DONE", "OF", "BYTES", "FAILED", "SINCE"}};
  for (const json& job : jobs) {
    const auto cell = [&](const char* key) { return table_cell(job, key); };
    rows.push_back({cell("id"), cell("image"), cell("state"), cell("done"), cell("of"), bytes_of(job), cell("failed"),
                    cell("created")});
  }
  return format_table(rows);
}

/// Returns the exit code.
int print_jobs(const AdminSession& session, std::string_view schema, const json& jobs) {
  std::string text = job_table(jobs);
  int code = kExitOk;
  for (const json& job : jobs) {
    const auto note = [&](const std::string& line) { text += printable(table_cell(job, "id") + ": " + line) + "\n"; };
    if (job.at("warning").is_string()) note("warning: " + table_cell(job, "warning"));
    const json& failures = job.at("failures");
    for (const auto& failure : failures.items()) note(failure.key() + ": " + failure.value().get<std::string>());
    if (const std::size_t failed = job.at("failed"); failed > failures.size())
      note(fmt::format("{} more agents failed", failed - failures.size()));
    if (job.at("state") == "CANCELLED" || (job.at("state") == "FAIL" && job.at("done") == 0)) code = kExitFailed;
    if (job.at("state") == "FAIL" && code == kExitOk) code = kExitPartial;
  }
  session.print(schema, {{"jobs", jobs}}, text);
  return code;
}

/// Updates `job` until it has ended.
Result<> follow(const AdminSession& session, json& job) {
  const std::string id = job.at("id");
  const int polls_per_line = ::isatty(STDERR_FILENO) != 0 ? 1 : 10;
  std::string shown;
  for (int polls = 0, failures = 0; job.at("state") == "PENDING" || job.at("state") == "RUNNING"; ++polls) {
    const std::string line = fmt::format("{} {}: {} of {} targets, {}", id, table_cell(job, "state"),
                                         table_cell(job, "done"), table_cell(job, "of"), bytes_of(job));
    if (session.output == Output::kTable && polls % polls_per_line == 0 && std::exchange(shown, line) != line)
      fmt::print(stderr, "{}\n", printable(line));
    std::this_thread::sleep_for(std::chrono::seconds(1));
    auto current = session.call(Method::kGet, path_of(id));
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
  // An older node would ignore the patterns and download every file. It also lacks this route.
  if (!arguments.include.empty())
    if (const auto probe = session.call(Method::kGet, "/jobs/-/output");
        !probe && probe.error().code == Code::kUnsupported)
      return std::unexpected(probe.error());
  json jobs = json::array();
  int refused_code = kExitOk;
  for (const std::string& image : arguments.images) {
    const json request{{"image", hub::image_name_of(image)},
                       {"agents", agents},
                       {"include", arguments.include},
                       {"platform", arguments.platform},
                       {"timeout_seconds", arguments.timeout_seconds}};
    auto job = session.call(Method::kPut, "/preheat", request.dump(-1, ' ', false, json::error_handler_t::replace));
    if (job) {
      jobs.push_back(*std::move(job));
    } else {
      refused_code = refused(job.error().within(image));
    }
  }
  if (jobs.empty()) return refused_code;
  if (!arguments.detach)
    for (json& job : jobs) KR_CHECK(follow(session, job));
  const int code = print_jobs(session, "preheat_start", jobs);
  return code == kExitOk && refused_code != kExitOk ? int{kExitPartial} : code;
}

Result<int> status(const Arguments& arguments, const AdminSession& session) {
  KR_TRY(json job, session.call(Method::kGet, path_of(arguments.id)));
  if (arguments.watch) KR_CHECK(follow(session, job));
  return print_jobs(session, "preheat_status", json::array({job}));
}

Result<int> list(const Arguments& /*arguments*/, const AdminSession& session) {
  KR_TRY(const json result, session.call(Method::kGet, "/preheat"));
  session.print("preheat_ls", result, job_table(result.at("jobs")));
  return kExitOk;
}

Result<int> cancel(const Arguments& arguments, const AdminSession& session) {
  KR_TRY(const json job, session.call(Method::kDelete, path_of(arguments.id)));
  print_jobs(session, "preheat_cancel", json::array({job}));
  return kExitOk;
}

}  // namespace
}  // namespace preheat_command

void add_preheat(CLI::App& app, Invocation& invocation) {
  CLI::App* parent = add_command(app, "preheat", "Download images to nodes and agents before they are pulled");
  parent->require_subcommand(1);
  const auto arguments = std::make_shared<preheat_command::Arguments>();
  const auto add = [&](const char* verb, const char* help, const char* example, auto run) {
    const auto bound = [arguments, run](const AdminSession& session) { return run(*arguments, session); };
    return add_admin_command(*parent, invocation, verb, help, bound, Asked::kCatalog)
        ->footer(fmt::format("Example:\n  kraken preheat {} {}", verb, example));
  };

  CLI::App* start = add("start", "Start a job for each image and wait for it",
                        "team/app:v2 --agents 'web-*'\n\nExits with code 8 if agents failed. Interrupting the command "
                        "does not stop the job.",
                        preheat_command::start);
  start->add_option("images", arguments->images, "REPOSITORY:TAG or REPOSITORY@DIGEST")->required();
  start->add_flag("--nodes")->description("Download to the nodes, as every job does first");
  start
      ->add_option("--agents", arguments->agents,
                   "Also download to these agents: labels, patterns, `all`, a share such as 10%, or a ./FILE of labels")
      ->delimiter(',')
      ->allow_extra_args(false);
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

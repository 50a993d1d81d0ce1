// kraken backup. A node does the work (src/node/backup); this prints it.

#include "tools/cluster/backup_command.h"

#include <re2/re2.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "config/values.h"
#include "src/api/messages/backup.h"
#include "src/base/printable.h"
#include "src/core/repository_pattern.h"
#include "tools/admin_session.h"
#include "tools/cluster/backup_results.h"
#include "tools/confirm.h"
#include "tools/host_config.h"
#include "tools/job_follower.h"
#include "tools/output.h"

namespace kraken::tools {
namespace {

using json = nlohmann::ordered_json;

struct BackupArguments {
  backup::Request request;
  std::string host, source, sample;
  std::string config = kNodeFile, directory = "/var/tmp";
  bool yes = false, missing = false;
};

/// One line on standard error: redrawn on a terminal, and otherwise repeated every ten seconds.
class PhaseLine {
 public:
  ~PhaseLine() { clear(); }

  void show(const backup::Event& event) {
    std::string text = fmt::format("{}: {}", printable(event.text), event.done);
    if (event.done_bytes > 0) text += ", " + human_bytes(static_cast<double>(event.done_bytes));
    const MonotonicTime now = system_clock().monotonic();
    if (::isatty(STDERR_FILENO) != 0 && std::getenv("NO_COLOR") == nullptr) {
      erase_line();
      fmt::print(stderr, "{}", text);
      is_drawn_ = true;
    } else if (now - printed_ >= std::chrono::seconds(10)) {
      fmt::print(stderr, "{}\n", text);
      printed_ = now;
    }
  }

  void clear() {
    if (std::exchange(is_drawn_, false)) erase_line();
  }

 private:
  bool is_drawn_ = false;
  MonotonicTime printed_ = system_clock().monotonic();
};

/// Prints the events and the result. Returns the problems.
Result<std::vector<std::string>> follow_operation(const std::string& host, const std::string& operation,
                                                  backup::Request request, Output output) {
  request.operation = operation;
  std::string line;
  PhaseLine phase;
  const auto print = [&](const json& fields) {
    line = fields.dump();
    const auto event = parse_message<backup::Event>(line).value_or(backup::Event{"note", line});
    if (event.event == "progress") return phase.show(event);
    phase.clear();
    if (output == Output::kJson) {
      fmt::print("{}\n", line);
    } else if (!fields.contains("schema")) {
      fmt::print(event.event == "note" ? stderr : stdout, "{}\n", printable(event.text));
    }
    flush_output();
  };
  KR_CHECK(follow_job(AdminSession(host), api::kBackup.run(request), "schema", print));
  KR_TRY(const auto outcome, parse_message<backup::Outcome>(line));
  if (outcome.event != "result") {
    Error error{.detail = outcome.text};
    for (int code = 0; code <= std::to_underlying(Code::kPending); ++code)
      if (info(static_cast<Code>(code)).name == outcome.code) error.code = static_cast<Code>(code);
    return std::unexpected(error);
  }
  KR_TRY(const std::string text, backup_result_text(operation, line, outcome.dry_run));
  if (output == Output::kTable) fmt::print("{}", text);
  flush_output();
  return outcome.problems;
}

/// Shows the plan first. Returns an exit code unless the operator agrees.
std::optional<int> confirm_plan(const std::string& operation, const BackupArguments& arguments, Output output) {
  backup::Request plan = arguments.request;
  plan.dry_run = true;
  if (const int code = run_backup_operation(arguments.host, operation, plan, output);
      code != kExitOk && code != kExitPartial)
    return code;
  const auto answer = confirm("Continue?");
  if (!answer) fmt::print(stderr, "kraken: cannot prompt for confirmation; pass `--yes` to {}\n", operation);
  return answer.value_or(false) ? std::nullopt : std::optional<int>(kExitFailed);
}

int run_backup(const std::string& operation, BackupArguments arguments, Output output) {
  static const re2::RE2 kSetPath("(.+)/kraken-backup(?:/([^/]+))?/*");
  backup::Request& request = arguments.request;
  if (!arguments.source.empty() && !re2::RE2::FullMatch(arguments.source, kSetPath, &request.location, &request.id))
    (arguments.source.contains('/') ? request.location : request.id) = arguments.source;
  if (!arguments.sample.empty()) {
    if (arguments.sample.ends_with('%')) arguments.sample.pop_back();
    const auto percent = config::parse_integer(arguments.sample);
    if (!percent) return refused(percent.error().within("--sample"));
    request.sample = *percent;
  }
  if (operation == "drill") request.record = true;
  if (operation == "drill") return run_drill(arguments.config, arguments.directory, request, output);
  if (arguments.missing) return run_backup_operation(arguments.host, "repair", request, output);
  if ((operation == "restore" || operation == "resume" || operation == "prune") && !arguments.yes && !request.dry_run)
    if (const auto code = confirm_plan(operation, arguments, output)) return *code;
  return run_backup_operation(arguments.host, operation, request, output);
}

/// A pattern as `kraken grant` takes it. As an expression, it would match no name with a second component.
std::string as_expression(std::string text) {
  if (!RepositoryPattern::parse(text) || !(text.contains("/*") || text.contains("**"))) return text;
  std::string expression;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool is_double = text.compare(i, 2, "**") == 0;
    expression += is_double ? ".*" : text[i] == '*' ? "[^/]*" : text[i] == '.' ? "[.]" : text.substr(i, 1);
    i += is_double ? 1 : 0;
  }
  return expression;
}

void add_restore_options(CLI::App& restore, BackupArguments& arguments) {
  backup::Request& request = arguments.request;
  auto* repo = restore.add_option(
      "--repo", request.repo,
      "Restore only these repositories: a pattern such as team-a/**, or a regular expression for the whole name");
  repo->transform(as_expression);
  auto* as = restore.add_option("--as", request.as, "Restore repositories below this prefix")->type_name("PREFIX");
  restore.add_option("--at", request.at, "Use the newest backup completed by this time, such as 2026-03-01T14:00:00Z")
      ->type_name("TIME");
  restore.add_flag("--overwrite", request.overwrite, "Move unprotected tags back to their value in the backup");
  restore.add_flag("--rights", request.rights, "Also restore users and permissions into a live cluster");
  restore.add_flag("--from-other", request.from_other, "Accept another cluster's backup although this one has images");
  auto* full =
      restore.add_flag("--full", request.full, "Require a full restore, which is the default for an empty cluster");
  restore.add_flag("--skip-damaged", request.skip_damaged,
                   "Restore the intact images of a damaged backup, and exit with code 8");
  restore.add_flag("--no-hash", request.no_hash, "Trust the blob files that the nodes already have");
  restore.add_flag("--missing", arguments.missing, "Only refill lost blobs, as `kraken repair images` does")
      ->excludes(repo, as, full);
}

}  // namespace

int run_backup_operation(const std::string& host, const std::string& operation, const backup::Request& request,
                         Output output) {
  const auto problems = follow_operation(host, operation, request, output);
  if (!problems) return refused(problems.error());
  for (const std::string& problem : *problems) fmt::print(stderr, "kraken: {}\n", printable(problem));
  if (problems->empty()) return kExitOk;
  return operation == "restore" ? kExitPartial : kExitDamaged;
}

void add_backup(CLI::App& app, Invocation& invocation) {
  CLI::App* parent = add_command(app, "backup", "Create, check and restore backups", kClusterGroup);
  parent->require_subcommand(1);
  const auto arguments = std::make_shared<BackupArguments>();
  backup::Request& request = arguments->request;
  const auto add = [&](const std::string& name, const std::string& help, const std::vector<std::string>& examples) {
    CLI::App* command = add_command(*parent, name, help);
    if (name != "drill") add_host_option(*command, arguments->host);
    add_output_option(*command, invocation);
    std::string footer = "Examples:";
    for (const std::string& example : examples) footer += "\n  kraken backup " + name + example;
    command->footer(footer);
    command->callback([&invocation, arguments, name] {
      invocation.run = [&invocation, arguments, name] { return run_backup(name, *arguments, invocation.output); };
    });
    return command;
  };
  CLI::App* create = add("create", "Back up the running cluster, copying only new blobs", {"", " --to /mnt/backup"});
  CLI::App* ls = add("ls", "List backups, newest first", {""})->alias("list");
  CLI::App* verify = add("verify", "Check a backup's files against their checksums", {"", " --sample 5%"});
  CLI::App* prune =
      add("prune", "Delete old backups and the blobs that only they need", {" --keep-last 3 --keep-days 7"});
  CLI::App* restore = add("restore", "Restore everything into an empty cluster, or missing images into a live one",
                          {"", " /mnt/backup --repo 'team-a/.*' --as recovered"});
  CLI::App* resume =
      add("resume", "Compare a restored cluster with its backends and remotes, and end its pause", {" --dry-run"});
  CLI::App* drill = add("drill", "Restore a backup into a temporary node on this host, and pull every image",
                        {" --work-dir /mnt/scratch"});
  add("cancel", "Stop the running backup operation", {""});

  create->add_option("--to", request.location, "Write to this directory on the node instead of backup.to")
      ->type_name("DIR");
  create->add_flag("--with-cached", request.with_cached, "Include images cached from upstream registries");
  create->add_flag("--without-backends", request.without_backends,
                   "Leave out images and layers that came with a backend and were never pulled");
  for (CLI::App* command : {restore, resume})
    command->add_flag("--take-over", request.take_over,
                      "Confirm that the backed-up cluster is gone, so that this one may write to its backends, "
                      "remotes, webhooks and backups");
  verify->add_flag("--record", request.record, "Record the result although the location belongs to another cluster");
  create->add_flag("--take-over", request.take_over,
                   "Use the location as it is: take it over from a cluster that no longer exists, or accept that "
                   "earlier backups are missing");
  for (CLI::App* command : {ls, verify, prune, restore, drill})
    command->add_option("--from", request.location, "Use this directory on the node instead of backup.to")
        ->type_name("DIR");
  for (CLI::App* command : {verify, restore, drill})
    command->add_option(
        "backup", arguments->source,
        "ID or path of a backup, or of the directory that holds it. Defaults to the newest complete one");
  verify->add_option("--sample", arguments->sample,
                     "Hash only this percentage of the blobs, and check the size of the rest");
  prune->add_option("--keep-last", request.keep_last,
                    "Keep this many backups, whatever their age. Defaults to backup.keep_last");
  prune->add_option("--keep-days", request.keep_days,
                    "Keep all backups younger than this. Defaults to backup.keep_days");
  add_restore_options(*restore, *arguments);
  resume->add_flag("--force", request.force, "Resume although the restore is unfinished");
  drill->add_option("-c,--config", arguments->config, "Read backup.to from this file")->capture_default_str();
  drill->add_option("--work-dir", arguments->directory, "Store the temporary node's data, one copy of every blob, here")
      ->capture_default_str();
  for (CLI::App* command : {create, prune, restore, resume})
    command->add_flag("--dry-run", request.dry_run, "Show what would be done without doing it");
  for (CLI::App* command : {prune, restore, resume})
    command->add_flag("--yes", arguments->yes, "Skip the confirmation prompt");
}

}  // namespace kraken::tools

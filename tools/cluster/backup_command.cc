// kraken backup. A node does the work (src/node/backup); this prints it.

#include "tools/cluster/backup_command.h"

#include <re2/re2.h>
#include <unistd.h>

#include "config/values.h"
#include "src/api/messages/backup.h"
#include "src/base/printable.h"
#include "src/core/repository_pattern.h"
#include "tools/admin_session.h"
#include "tools/cluster/backup_results.h"
#include "tools/command.h"
#include "tools/confirm.h"
#include "tools/host_config.h"
#include "tools/job_follower.h"
#include "tools/output.h"

namespace kraken::tools {
namespace {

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

/// Emits the events and the result, and returns the problems.
Result<std::vector<std::string>> follow_operation(const std::string& host, const std::string& operation,
                                                  backup::Request request, Printer& out) {
  request.operation = operation;
  PhaseLine phase;
  const auto print_event = [&](const std::string& line) {
    const auto event = parse_message<backup::Event>(line).value_or(backup::Event{"note", line});
    if (event.event == "progress") return phase.show(event);
    phase.clear();
    const bool is_note = event.event == "note";
    if (is_note) out.progress(printable(event.text));
    out.emit({is_note ? "" : printable(event.text) + "\n", line});
    flush_output();
  };
  KR_TRY(const std::string last, follow_job(AdminSession(host), api::kBackup.run(request), "schema", print_event));
  phase.clear();
  out.emit({"", last});
  KR_TRY(const auto ending, parse_message<backup::Outcome>(last));
  if (ending.event != "result") {
    Error error{.detail = ending.text};
    for (int code = 0; code <= std::to_underlying(Code::kPending); ++code)
      if (info(static_cast<Code>(code)).name == ending.code) error.code = static_cast<Code>(code);
    return std::unexpected(error);
  }
  KR_TRY(const std::string text, backup_result_text(operation, last, ending.dry_run));
  out.emit(only_as_text(text));
  flush_output();
  return ending.problems;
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

struct BackupArguments {
  backup::Request request;
  std::string host, source;
  bool yes = false;

  void declare(Options& options) {
    options.host(host);
    options.output();
  }
  void declare_location(Options& options) {
    options.add("--from", request.location, arg::kDirectory, "Use this directory on the node instead of backup.to");
  }
  void declare_source(Options& options) {
    declare_location(options);
    options.add("backup", source, arg::kText,
                "ID or path of a backup, or of the directory that holds it. Defaults to the newest complete one");
  }
  void declare_take_over(Options& options) {
    options.add("--take-over", request.take_over,
                "Confirm that the backed-up cluster is gone, so that this one may write to its backends, remotes, "
                "webhooks and backups");
  }
  void declare_dry_run(Options& options) {
    options.add("--dry-run", request.dry_run, "Show what would be done without doing it");
  }
  void declare_confirmation(Options& options) {
    declare_dry_run(options);
    options.add("--yes", yes, "Skip the confirmation prompt");
  }

  /// Returns the request with the location or the ID that `source` names.
  backup::Request with_source() const {
    static const re2::RE2 kSetPath("(.+)/kraken-backup(?:/([^/]+))?/*");
    backup::Request whole = request;
    if (!source.empty() && !re2::RE2::FullMatch(source, kSetPath, &whole.location, &whole.id))
      (source.contains('/') ? whole.location : whole.id) = source;
    return whole;
  }
};

/// Shows the plan first, and asks the operator.
Outcome run_if_confirmed(const std::string& operation, const BackupArguments& arguments, Printer& out) {
  if (!arguments.yes && !arguments.request.dry_run) {
    backup::Request plan = arguments.with_source();
    plan.dry_run = true;
    const ExitCode code = out.conclude(run_backup_operation(arguments.host, operation, plan, out));
    if (code != kExitOk && code != kExitPartial) return code;
    const auto answer = confirm("Continue?");
    if (!answer)
      return failure({Code::kInvalidArgument, "cannot prompt for confirmation; pass `--yes` to " + operation});
    if (!*answer) return kExitFailed;
  }
  return run_backup_operation(arguments.host, operation, arguments.with_source(), out);
}

struct CreateBackupArguments : BackupArguments {
  void declare(Options& options) {
    BackupArguments::declare(options);
    options.add("--to", request.location, arg::kDirectory, "Write to this directory on the node instead of backup.to");
    options.add("--with-cached", request.with_cached, "Include images cached from upstream registries");
    options.add("--without-backends", request.without_backends,
                "Leave out images and layers that came with a backend and were never pulled");
    options.add("--take-over", request.take_over,
                "Use the location as it is: take it over from a cluster that no longer exists, or accept that earlier "
                "backups are missing");
    declare_dry_run(options);
  }
};

Outcome create_backup(const BackupArguments& arguments, Printer& out) {
  return run_backup_operation(arguments.host, "create", arguments.request, out);
}

struct ListBackupsArguments : BackupArguments {
  void declare(Options& options) {
    BackupArguments::declare(options);
    declare_location(options);
  }
};

Outcome list_backups(const BackupArguments& arguments, Printer& out) {
  return run_backup_operation(arguments.host, "ls", arguments.request, out);
}

struct VerifyBackupArguments : BackupArguments {
  std::string sample;

  void declare(Options& options) {
    BackupArguments::declare(options);
    options.add("--record", request.record, "Record the result although the location belongs to another cluster");
    declare_source(options);
    options.add("--sample", sample, arg::text("PERCENT"),
                "Hash only this percentage of the blobs, and check the size of the rest");
  }
};

Outcome verify_backup(VerifyBackupArguments arguments, Printer& out) {
  if (!arguments.sample.empty()) {
    if (arguments.sample.ends_with('%')) arguments.sample.pop_back();
    const auto percent = config::parse_integer(arguments.sample);
    if (!percent) return refused(percent.error(), "--sample");
    arguments.request.sample = *percent;
  }
  return run_backup_operation(arguments.host, "verify", arguments.with_source(), out);
}

struct PruneBackupsArguments : BackupArguments {
  void declare(Options& options) {
    BackupArguments::declare(options);
    declare_location(options);
    options.add("--keep-last", request.keep_last,
                "Keep this many backups, whatever their age. Defaults to backup.keep_last");
    options.add("--keep-days", request.keep_days, "Keep all backups younger than this. Defaults to backup.keep_days");
    declare_confirmation(options);
  }
};

Outcome prune_backups(const BackupArguments& arguments, Printer& out) {
  return run_if_confirmed("prune", arguments, out);
}

struct RestoreArguments : BackupArguments {
  bool missing = false;

  void declare(Options& options) {
    BackupArguments::declare(options);
    declare_take_over(options);
    declare_source(options);
    options.add(
        "--repo", request.repo, arg::kPattern,
        "Restore only these repositories: a pattern such as team-a/**, or a regular expression for the whole name");
    options.add("--as", request.as, arg::text("PREFIX"), "Restore repositories below this prefix");
    options.add("--at", request.at, arg::text("TIME"),
                "Use the newest backup completed by this time, such as 2026-03-01T14:00:00Z");
    options.add("--overwrite", request.overwrite, "Move unprotected tags back to their value in the backup");
    options.add("--rights", request.rights, "Also restore users and permissions into a live cluster");
    options.add("--from-other", request.from_other, "Accept another cluster's backup although this one has images");
    options.add("--full", request.full, "Require a full restore, which is the default for an empty cluster");
    options.add("--skip-damaged", request.skip_damaged,
                "Restore the intact images of a damaged backup, and exit with code 8");
    options.add("--no-hash", request.no_hash, "Trust the blob files that the nodes already have");
    options.add("--missing", missing, "Only refill lost blobs, as `kraken repair images` does")
        .excludes("--repo")
        .excludes("--as")
        .excludes("--full");
    declare_confirmation(options);
  }
};

Outcome restore_backup(RestoreArguments arguments, Printer& out) {
  if (arguments.missing) return run_backup_operation(arguments.host, "repair", arguments.with_source(), out);
  arguments.request.repo = as_expression(arguments.request.repo);
  return run_if_confirmed("restore", arguments, out);
}

struct ResumeArguments : BackupArguments {
  void declare(Options& options) {
    BackupArguments::declare(options);
    declare_take_over(options);
    options.add("--force", request.force, "Resume although the restore is unfinished");
    declare_confirmation(options);
  }
};

Outcome resume_cluster(const BackupArguments& arguments, Printer& out) {
  return run_if_confirmed("resume", arguments, out);
}

struct DrillArguments : BackupArguments {
  std::string config_file = kNodeFile, directory = "/var/tmp";

  void declare(Options& options) {
    options.output();
    declare_source(options);
    options.add("-c,--config", config_file, arg::kFile, "Read backup.to from this file").shows_default();
    options
        .add("--work-dir", directory, arg::kDirectory, "Store the temporary node's data, one copy of every blob, here")
        .shows_default();
  }
};

Outcome drill_backup(DrillArguments arguments, Printer& out) {
  arguments.request.record = true;
  return run_drill(arguments.config_file, arguments.directory, arguments.with_source(), out);
}

Outcome cancel_backup(const BackupArguments& arguments, Printer& out) {
  return run_backup_operation(arguments.host, "cancel", arguments.request, out);
}

}  // namespace

Outcome run_backup_operation(const std::string& host, const std::string& operation, const backup::Request& request,
                             Printer& out) {
  const auto problems = follow_operation(host, operation, request, out);
  if (!problems) return refused(problems.error());
  if (problems->empty()) return kExitOk;
  return Outcome(operation == "restore" ? kExitPartial : kExitDamaged).except_on(*problems, "");
}

Commands backup_commands() {
  return {command_group("backup", "Create, check and restore backups"),
          command<create_backup, CreateBackupArguments>(
              "backup create", "Back up the running cluster, copying only new blobs",
              "Examples:\n  kraken backup create\n  kraken backup create --to /mnt/backup"),
          command<list_backups, ListBackupsArguments>("backup ls", "List backups, newest first",
                                                      "Examples:\n  kraken backup ls"),
          command<verify_backup, VerifyBackupArguments>(
              "backup verify", "Check a backup's files against their checksums",
              "Examples:\n  kraken backup verify\n  kraken backup verify --sample 5%"),
          command<prune_backups, PruneBackupsArguments>("backup prune",
                                                        "Delete old backups and the blobs that only they need",
                                                        "Examples:\n  kraken backup prune --keep-last 3 --keep-days 7"),
          command<restore_backup, RestoreArguments>(
              "backup restore", "Restore everything into an empty cluster, or missing images into a live one",
              "Examples:\n  kraken backup restore\n"
              "  kraken backup restore /mnt/backup --repo 'team-a/.*' --as recovered"),
          command<resume_cluster, ResumeArguments>(
              "backup resume", "Compare a restored cluster with its backends and remotes, and end its pause",
              "Examples:\n  kraken backup resume --dry-run"),
          command<drill_backup, DrillArguments>(
              "backup drill", "Restore a backup into a temporary node on this host, and pull every image",
              "Examples:\n  kraken backup drill --work-dir /mnt/scratch"),
          command<cancel_backup, BackupArguments>("backup cancel", "Stop the running backup operation",
                                                  "Examples:\n  kraken backup cancel")};
}

}  // namespace kraken::tools

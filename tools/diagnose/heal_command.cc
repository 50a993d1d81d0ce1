// kraken heal: the recovery steps that are always safe, and a list of what is left for a person.

#include <thread>

#include "src/net/deadline.h"
#include "src/net/program.h"
#include "tools/command.h"
#include "tools/diagnose/problem_output.h"
#include "tools/status_session.h"

namespace kraken::tools {
namespace {

struct HealArguments {
  std::string host;
  unsigned attempts = 3;
  std::chrono::seconds wait{30};
  bool dry_run = false;

  void declare(Options& options) {
    options.host(host);
    options.add("--attempts", attempts, "Try to start each systemd unit this many times").range(1, 100).shows_default();
    options.add("--wait", wait, "Wait up to this many seconds for problems to clear").shows_default();
    options.add("--dry-run", dry_run, "Show the steps without taking them");
  }
};

Result<std::string> systemctl(std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), {"systemctl", "--no-ask-password"});
  net::Loop loop("heal");
  KR_TRY(const auto ended,
         net::block_on(loop.executor(), net::with_deadline(std::chrono::minutes(2),
                                                           net::run_program(std::move(arguments)), "systemctl")));
  const std::string line = ended.output.substr(0, ended.output.find('\n'));
  if (ended.code != 0) return fail(Code::kIo, "{}", line);
  return line;
}

/// Starts a unit that should run and does not. An error is for a person to resolve.
Result<> heal_unit(const std::string& role, const HealArguments& arguments, Printer& out) {
  const std::string unit = "kraken-" + role;
  const auto property = [&](const char* name) {
    return systemctl({"show", "--value", "--property", name, unit}).value_or("");
  };
  const std::string installed = property("UnitFileState");
  const std::string state = property("ActiveState");
  if (installed.empty() || state == "active") return {};
  if (installed.starts_with("masked"))
    return fail(Code::kConflict, "{0} is masked; if it should run: systemctl unmask {0}", unit);
  if (!installed.starts_with("enabled") && state == "inactive") {
    if (std::error_code ec; !std::filesystem::exists("/etc/kraken/" + role + ".yaml", ec)) return {};
    return fail(Code::kConflict, "{0} is disabled; if it should run: systemctl enable --now {0}", unit);
  }
  if (arguments.dry_run) {
    out.print("Would start {}\n", unit);
    return {};
  }
  for (unsigned attempt = 1;; ++attempt) {
    const auto started = systemctl({"start", unit});
    if (started) break;
    if (attempt == arguments.attempts)
      return fail(Code::kIo, "{0} did not start in {1} attempts ({2}); next: journalctl -u {0}", unit, attempt,
                  started.error().detail);
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
  if (property("ActiveState") == "active")
    out.print("Started {}\n", unit);  // a unit without a configuration is skipped
  return {};
}

Outcome heal(const HealArguments& arguments, Printer& out) {
  ExitCode code = kExitOk;
  for (const char* role : {"node", "agent"})
    if (const auto healed = heal_unit(role, arguments, out); !healed) code = out.conclude(failure(healed.error()));
  flush_output();

  StatusSession cluster(arguments.host);
  const MonotonicTime end = system_clock().monotonic() + (arguments.dry_run ? std::chrono::seconds(0) : arguments.wait);
  for (bool is_repairing = false;; std::this_thread::sleep_for(std::chrono::seconds(1))) {
    const auto status = cluster.status();
    const bool is_last = system_clock().monotonic() >= end;
    if (!status && (is_last || status.error().code == Code::kDenied)) return failure(status.error());
    if (!status) continue;
    const bool has_quorum = status->summary.without_leader.empty();
    if (has_quorum && !std::exchange(is_repairing, true)) {
      if (!arguments.dry_run)
        if (const auto started = cluster.text(api::kRepair.start({})); !started)
          return failure(started.error(), "repair");
      out.print("{} a repair, which restores missing blob replicas in the background\n",
                arguments.dry_run ? "Would start" : "Started");
      flush_output();
    }
    const auto& problems = status->problems;
    if (!problems.empty() && !is_last) continue;
    if (problems.empty()) return {Value{"The cluster reports no problems\n"}, code};
    return {Value{"These problems remain:\n" + problem_lines(problems)}, has_quorum ? kExitFailed : kExitUnavailable};
  }
}

}  // namespace

Commands heal_commands() {
  return {command<heal, HealArguments>(
      "heal", "Start this host's stopped services and repair blob replicas",
      "Example:\n  sudo kraken heal\n\n"
      "Never deletes images, replaces a node or forces a quorum. Leaves masked and disabled units alone.\n"
      "Exits with 1 if a problem remains, and with 4 without a quorum.")};
}

}  // namespace kraken::tools

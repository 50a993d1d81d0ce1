// kraken heal: the recovery steps that are always safe, and a list of what is left for a person.

#include <CLI/CLI.hpp>
#include <thread>

#include "src/net/deadline.h"
#include "src/net/program.h"
#include "tools/admin_session.h"
#include "tools/diagnose/commands.h"
#include "tools/diagnose/problem_output.h"

namespace kraken::tools {
namespace {

struct HealArguments {
  std::string host;
  unsigned attempts = 3;
  unsigned wait_seconds = 30;
  bool dry_run = false;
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
Result<> heal_unit(const std::string& role, const HealArguments& arguments) {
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
    fmt::print("Would start {}\n", unit);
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
    fmt::print("Started {}\n", unit);  // a unit without a configuration is skipped
  return {};
}

int heal(const HealArguments& arguments) {
  int code = kExitOk;
  for (const char* role : {"node", "agent"})
    if (const auto healed = heal_unit(role, arguments); !healed) code = report(healed.error());
  flush_output();

  AdminSession cluster(arguments.host);
  const MonotonicTime end =
      system_clock().monotonic() + std::chrono::seconds(arguments.dry_run ? 0 : arguments.wait_seconds);
  for (bool is_repairing = false;; std::this_thread::sleep_for(std::chrono::seconds(1))) {
    const auto status = cluster.status();
    const bool is_last = system_clock().monotonic() >= end;
    if (!status && (is_last || status.error().code == Code::kDenied)) return report(status.error());
    if (!status) continue;
    const bool has_quorum = status->summary.without_leader.empty();
    if (has_quorum && !std::exchange(is_repairing, true)) {
      if (!arguments.dry_run)
        if (const auto started = cluster.text(api::kRepair.start({})); !started)
          return report(started.error(), "repair");
      fmt::print("{} a repair, which restores missing blob replicas in the background\n",
                 arguments.dry_run ? "Would start" : "Started");
      flush_output();
    }
    const auto& problems = status->problems;
    if (!problems.empty() && !is_last) continue;
    fmt::print("{}\n", problems.empty() ? "The cluster reports no problems" : "These problems remain:");
    for (const auto& problem : problems) print_problem(problem);
    if (problems.empty()) return code;
    return has_quorum ? kExitFailed : kExitUnavailable;
  }
}

}  // namespace

void add_heal(CLI::App& app, Invocation& invocation) {
  auto arguments = std::make_shared<HealArguments>();
  CLI::App* command =
      add_command(app, "heal", "Start this host's stopped services and repair blob replicas", kClusterGroup);
  add_host_option(*command, arguments->host);
  command->add_option("--attempts", arguments->attempts, "Try to start each systemd unit this many times")
      ->check(CLI::Range(1, 100))
      ->capture_default_str();
  command->add_option("--wait", arguments->wait_seconds, "Wait up to this many seconds for problems to clear")
      ->capture_default_str();
  command->add_flag("--dry-run", arguments->dry_run, "Show the steps without taking them");
  command->footer(
      "Example:\n  sudo kraken heal\n\nNever deletes images, replaces a node or forces a quorum. Leaves masked and "
      "disabled units alone.\n"
      "Exits with 1 if a problem remains, and with 4 without a quorum.");
  command->callback([&invocation, arguments] { invocation.run = [arguments] { return heal(*arguments); }; });
}

}  // namespace kraken::tools

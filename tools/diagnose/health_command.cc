// kraken health: readiness as an exit code, for scripts and container health checks.

#include <CLI/CLI.hpp>
#include <thread>

#include "src/base/json_fields.h"
#include "tools/admin_session.h"
#include "tools/asked.h"
#include "tools/command.h"

namespace kraken::tools {
namespace {

struct HealthArguments {
  std::string host;
  bool local = false;
  bool agent = false;
  unsigned wait_seconds = 0;
};

struct HealthReport {
  bool is_ok = false;
  std::string text;
};

Result<HealthReport> local_health(bool agent_only) {
  Caller caller(net::Servers::kNamedOrAgents);
  std::string ready;
  for (const auto& [role, asked] : {std::pair("node", Asked::kOwnNode), std::pair("agent", Asked::kOwnAgent)}) {
    std::error_code ec;
    const bool is_configured = std::filesystem::exists(fmt::format("/etc/kraken/{}.yaml", role), ec);
    if (agent_only && asked == Asked::kOwnNode) continue;
    const auto target = find_asked(caller, asked == Asked::kOwnNode && !is_configured ? "127.0.0.1" : "", asked);
    if (!target || !caller.accepts(*target, std::chrono::seconds(2))) {
      if (is_configured) return fail(Code::kUnavailable, "the {} is not running", role);
      continue;
    }
    const auto response = caller.get(target->host, target->port, "/readyz");
    if (!response) return fail(Code::kUnavailable, "the {} is not ready: {}", role, response.error().detail);
    ready += fmt::format("{} ready\n", role);
  }
  if (ready.empty())
    return fail(Code::kUnavailable, "no {} is running on this host", agent_only ? "agent" : "node or agent");
  return HealthReport{true, ready};
}

Result<HealthReport> cluster_health(const std::string& host, Output output) {
  AdminSession cluster(host);
  KR_TRY(const auto checks, cluster.call(api::kStatus.check()));
  std::vector<std::vector<std::string>> rows{{"NODE", "OK", "TOOK", "WHY"}};
  bool all_ok = true;
  for (const admin::NodeCheck& node : checks.nodes) {
    const bool ok = node.ok;
    all_ok = all_ok && ok;
    rows.push_back({node.node, ok ? "yes" : "no", node.seconds ? human_duration(*node.seconds) : "-", node.why});
  }
  return HealthReport{all_ok,
                      output == Output::kJson
                          ? cluster.document("health", {{"nodes", json_fields::encode(checks.nodes)}}).dump(2) + "\n"
                          : format_table(rows)};
}

int check_health(const HealthArguments& arguments, Output output) {
  const MonotonicTime end = system_clock().monotonic() + std::chrono::seconds(arguments.wait_seconds);
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds(500))) {
    const auto health =
        arguments.local || arguments.agent ? local_health(arguments.agent) : cluster_health(arguments.host, output);
    if (!(health && health->is_ok) && system_clock().monotonic() < end) continue;
    if (!health) return report(health.error());
    fmt::print("{}", health->text);
    return health->is_ok ? kExitOk : kExitUnavailable;
  }
}

}  // namespace

void add_health(CLI::App& app, Invocation& invocation) {
  auto arguments = std::make_shared<HealthArguments>();
  CLI::App* command = add_command(
      app, "health", "Check that every node can commit and read, or that this host is ready", kMonitorGroup);
  CLI::Option* host = add_host_option(*command, arguments->host);
  add_output_option(*command, invocation);
  command->add_flag("--local", arguments->local, "Check only this host's node and agent")
      ->excludes(host, command->get_option("--output"));
  command->add_flag("--agent", arguments->agent, "Check only this host's agent")
      ->excludes(host, command->get_option("--output"));
  command->add_option("--wait", arguments->wait_seconds, "Retry for up to this many seconds");
  command->footer(
      "Examples:\n  kraken health\n  kraken health --local --wait 60\n\nExits with 4 if a process is not ready.");
  command->callback([&invocation, arguments] {
    invocation.run = [&invocation, arguments] { return check_health(*arguments, invocation.output); };
  });
}

}  // namespace kraken::tools

// kraken health: readiness as an exit code, for scripts and container health checks.

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>
#include <thread>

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

Result<std::string> local_health(Caller& caller, bool agent_only) {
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
  return ready;
}

Result<std::string> cluster_health(Caller& caller, const std::string& host) {
  KR_TRY(const Target target, find_asked(caller, host));
  KR_TRY(const std::string body, caller.get(target.host, target.port, "/status"));
  const auto status = nlohmann::json::parse(body, nullptr, false);
  if (!status.contains("nodes")) return fail(Code::kProtocol, "the server is not a kraken node; check --host");
  std::vector<std::vector<std::string>> rows{{"NODE", "OK", "WHY"}};
  bool all_ready = true;
  for (const auto& node : status["nodes"]) {
    if (node.value("leaves", false)) continue;
    const bool ready = node.value("ready", false);
    all_ready = all_ready && ready;
    rows.push_back({node.value("label", ""), ready ? "yes" : "no", node.value("not_ready", node.value("error", ""))});
  }
  if (!all_ready) return fail(Code::kUnavailable, "{}", format_table(rows));
  return format_table(rows);
}

int check_health(const HealthArguments& arguments) {
  const MonotonicTime end = system_clock().monotonic() + std::chrono::seconds(arguments.wait_seconds);
  Caller caller(net::Servers::kNamedOrAgents);
  for (;;) {
    const auto health = arguments.local || arguments.agent ? local_health(caller, arguments.agent)
                                                           : cluster_health(caller, arguments.host);
    if (health) return fmt::print("{}", *health), kExitOk;
    if (system_clock().monotonic() >= end) return report(health.error());
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
  }
}

}  // namespace

void add_health(CLI::App& app, Invocation& invocation) {
  auto arguments = std::make_shared<HealthArguments>();
  CLI::App* command = add_command(app, "health", "Check that every node, or this host, is ready");
  CLI::Option* host = add_host_option(*command, arguments->host);
  command->add_flag("--local", arguments->local, "Check only this host's node and agent")->excludes(host);
  command->add_flag("--agent", arguments->agent, "Check only this host's agent")->excludes(host);
  command->add_option("--wait", arguments->wait_seconds, "Retry for up to this many seconds");
  command->footer(
      "Examples:\n  kraken health\n  kraken health --local --wait 60\n\nExits with 4 if a process is not ready.");
  command->callback([&invocation, arguments] { invocation.run = [arguments] { return check_health(*arguments); }; });
}

}  // namespace kraken::tools

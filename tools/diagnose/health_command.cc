// kraken health: readiness as an exit code, for scripts and container health checks.

#include <thread>

#include "src/api/registry.h"
#include "src/base/json_fields.h"
#include "tools/admin_session.h"
#include "tools/asked.h"
#include "tools/command.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace {

struct HealthArguments {
  std::string host;
  bool local = false;
  bool agent = false;
  std::chrono::seconds wait{0};

  void declare(Options& options) {
    options.host(host);
    options.output();
    options.add("--local", local, "Check only this host's node and agent").excludes("--host").excludes("--output");
    options.add("--agent", agent, "Check only this host's agent").excludes("--host").excludes("--output");
    options.add("--wait", wait, "Retry for up to this many seconds");
  }
};

struct HealthReport {
  bool is_ok = false;
  Value value;
};

Result<HealthReport> local_health(bool agent_only) {
  Caller caller(net::Servers::kNamedOrAgents);
  std::string ready;
  for (const auto& [role, asked] :
       {std::pair("node", ServerKind::kOwnNode), std::pair("agent", ServerKind::kOwnAgent)}) {
    std::error_code ec;
    const bool is_configured = std::filesystem::exists(fmt::format("/etc/kraken/{}.yaml", role), ec);
    if (agent_only && asked == ServerKind::kOwnNode) continue;
    const auto target = find_asked(caller, asked == ServerKind::kOwnNode && !is_configured ? "127.0.0.1" : "", asked);
    if (!target || !caller.accepts(*target, std::chrono::seconds(2))) {
      if (is_configured) return fail(Code::kUnavailable, "the {} is not running", role);
      continue;
    }
    const auto response = caller.get(target->host, target->port, std::string(api::kProbes.node_readyz.path));
    if (!response) return fail(Code::kUnavailable, "the {} is not ready: {}", role, response.error().detail);
    ready += fmt::format("{} ready\n", role);
  }
  if (ready.empty())
    return fail(Code::kUnavailable, "no {} is running on this host", agent_only ? "agent" : "node or agent");
  return HealthReport{true, Value{ready}};
}

Result<HealthReport> cluster_health(const std::string& host) {
  AdminSession cluster(host);
  KR_TRY(const auto checks, cluster.call(api::kStatus.check()));
  Rows rows{{"NODE", "OK", "TOOK", "WHY"}};
  bool all_ok = true;
  for (const admin::NodeCheck& node : checks.nodes) {
    const bool ok = node.ok;
    all_ok = all_ok && ok;
    rows.push_back(
        {node.node, ok ? "yes" : "no", node.seconds ? human_duration(*node.seconds) : "-", quote_node(node.why)});
  }
  const json_fields::Json result{{"nodes", json_fields::encode(checks.nodes)}};
  return HealthReport{all_ok, cluster.document("health", result, format_table(rows))};
}

Outcome check_health(const HealthArguments& arguments) {
  const MonotonicTime end = system_clock().monotonic() + arguments.wait;
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds(500))) {
    const auto health =
        arguments.local || arguments.agent ? local_health(arguments.agent) : cluster_health(arguments.host);
    if (!(health && health->is_ok) && system_clock().monotonic() < end) continue;
    if (!health) return failure(health.error());
    return {health->value, health->is_ok ? kExitOk : kExitUnavailable};
  }
}

}  // namespace

Commands health_commands() {
  return {command<check_health, HealthArguments>(
      "health", "Check that every node can commit and read, or that this host is ready",
      "Examples:\n  kraken health\n  kraken health --local --wait 60\n\n"
      "Exits with 4 if a process is not ready.")};
}

}  // namespace kraken::tools

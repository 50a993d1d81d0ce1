// kraken rollout check: what the new binary says of a host's files, or of a Helm release, before anything restarts.

#include "config/exposure.h"
#include "src/agent/agent.h"
#include "src/node/offline/preflight.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/deploy/chart_check.h"
#include "tools/file_kind.h"
#include "tools/host_config.h"

namespace kraken::tools {
namespace {

struct RolloutCheckArguments {
  ChartArguments chart;
  std::string file;
  std::string secrets;

  void declare(Options& options) {
    options.add("statefulset", chart.stateful_set, arg::kText, "In a pod: name of the nodes' StatefulSet")
        .needs("--replicas");
    options.add("--replicas", chart.replicas, "In a pod: check for this new number of nodes").needs("statefulset");
    options.add("--own-workers", chart.needs_own_workers, "In a pod: also check that no two nodes share a worker")
        .needs("statefulset");
    options.add("-c,--config", file, arg::kFile, "Check this file (default: node.yaml and agent.yaml in /etc/kraken)")
        .excludes("statefulset");
    options.add("--secrets", secrets, arg::kFile, "Merge this file of passwords and tokens over the configuration")
        .excludes("statefulset");
    options.host(chart.host);
  }
};

/// A file that is silent about access gives logins. That must not surprise the clients of a cluster without them.
Result<> check_logins_are_expected(const config::Access& access, const std::string& host) {
  if (!access.is_implied) return {};
  auto running = AdminSession(host).call(api::kStatus.peer(api::Status::OfAgents()));
  if (running && running->settings["access"] == "on") return {};
  const std::string found = running
                                ? "the running node has none, so its clients would get 401"
                                : fmt::format("no running node says whether it has them ({})", running.error().detail);
  return fail(Code::kInvalidArgument,
              "with this release, the file or ENABLE_AUTH=true means logins, and {}. To require logins, write `access: "
              "{{enabled: true}}` and rules for the clients. {}",
              found, config::kWayToOpen);
}

Result<> check_file_for_rollout(const std::string& file, const RolloutCheckArguments& arguments) {
  config::LoadOptions options = service_options(file);
  if (!arguments.secrets.empty()) options.secrets = arguments.secrets;
  // A node's file that is refused may be a valid one for an agent.
  if (!options.file.filename().string().starts_with("node") && is_agents_file(options)) {
    KR_TRY(const auto enrolled, load_enrolled_agent(options));
    return agent::check_files(enrolled.config);
  }
  KR_TRY(const auto loaded, config::load_node(options));
  Result<> checked = offline::check_node_files(loaded.config);
  if (checked) checked = offline::check_data(loaded.config);
  if (checked) checked = check_logins_are_expected(loaded.config.access, arguments.chart.host);
  if (!checked) return std::unexpected(std::move(checked).error().within(file));
  return {};
}

Outcome check_host_for_rollout(const RolloutCheckArguments& arguments, Printer& out) {
  std::vector<std::string> files{arguments.file};
  if (arguments.file.empty()) {
    files = {kNodeFile, kAgentFile};
    std::erase_if(files, [](const std::string& file) {
      std::error_code error;
      return !std::filesystem::exists(file, error) && !error;
    });
  }
  if (std::error_code error;
      files.empty() && std::filesystem::exists(std::filesystem::path(kJoinedFolder) / "agent.crt", error)) {
    out.print("this host's agent has enrolled without a file, and needs no change for this release\n");
    return kExitOk;
  }
  if (files.empty())
    return failure(Error{Code::kInvalidArgument, "--config is required, because /etc/kraken has no configuration"})
        .exits_with(kExitUsage);
  ExitCode code = kExitOk;
  for (const std::string& file : files) {
    if (const auto checked = check_file_for_rollout(file, arguments)) {
      out.print("{}: needs no change for this release\n", file);
    } else {
      code = out.conclude(bad_configuration(checked.error()));
    }
  }
  return code;
}

Outcome check_rollout(const RolloutCheckArguments& arguments, Printer& out) {
  if (arguments.chart.stateful_set.empty()) return check_host_for_rollout(arguments, out);
  Outcome outcome = check_chart(arguments.chart);
  if (outcome.code != kExitOk)
    outcome.notes.push_back(
        fmt::format("Nothing was changed. Helm leaves a refused rollback pending; end it with `helm rollback {} "
                    "REVISION`, naming the deployed revision in `helm history`.",
                    arguments.chart.stateful_set));
  return outcome;
}

}  // namespace

Commands rollout_check_commands() {
  return {command<check_rollout, RolloutCheckArguments>(
      "rollout check", "Name what to change before this release restarts a node or agent",
      "Examples:\n  kraken rollout check\n  kraken rollout check kraken --replicas 3\n\n"
      "Exits with 3 if a file is invalid, or would close an open cluster without saying so. In a pod, exits with 1 if "
      "a node that holds data would stop or stay Pending, or if all nodes must be stopped first.")};
}

}  // namespace kraken::tools

// kraken rollout check: what the new binary says of a host's files, or of a Helm release, before anything restarts.

#include <CLI/CLI.hpp>

#include "config/exposure.h"
#include "src/node/node.h"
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
    KR_TRY(const auto agent, load_enrolled_agent(options));
    return check_agent_files(agent.config);
  }
  KR_TRY(const auto loaded, config::load_node(options));
  Result<> checked = check_node_files(loaded.config);
  if (checked) checked = node::check_data(loaded.config);
  if (checked) checked = check_logins_are_expected(loaded.config.access, arguments.chart.host);
  if (!checked) return std::unexpected(std::move(checked).error().within(file));
  return {};
}

int check_host_for_rollout(const RolloutCheckArguments& arguments) {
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
    fmt::print("this host's agent has enrolled without a file, and needs no change for this release\n");
    return kExitOk;
  }
  if (files.empty())
    return report(Error{Code::kInvalidArgument, "--config is required, because /etc/kraken has no configuration"}),
           kExitUsage;
  int code = kExitOk;
  for (const std::string& file : files) {
    if (const auto checked = check_file_for_rollout(file, arguments)) {
      fmt::print("{}: needs no change for this release\n", file);
    } else {
      report(checked.error());
      code = kExitConfig;
    }
  }
  return code;
}

int check_rollout(const RolloutCheckArguments& arguments) {
  if (arguments.chart.stateful_set.empty()) return check_host_for_rollout(arguments);
  const int code = check_chart(arguments.chart);
  if (code != kExitOk)
    fmt::print(stderr,
               "Nothing was changed. Helm leaves a refused rollback pending; end it with `helm rollback {} "
               "REVISION`, naming the deployed revision in `helm history`.\n",
               arguments.chart.stateful_set);
  return code;
}

}  // namespace

void add_rollout_check(CLI::App& rollout, Invocation& invocation) {
  auto arguments = std::make_shared<RolloutCheckArguments>();
  CLI::App* command = add_command(rollout, "check", "Name what to change before this release restarts a node or agent");
  CLI::Option* set =
      command->add_option("statefulset", arguments->chart.stateful_set, "In a pod: name of the nodes' StatefulSet");
  CLI::Option* replicas =
      command->add_option("--replicas", arguments->chart.replicas, "In a pod: check for this new number of nodes");
  command
      ->add_flag("--own-workers", arguments->chart.needs_own_workers,
                 "In a pod: also check that no two nodes share a worker")
      ->needs(set);
  set->needs(replicas);
  replicas->needs(set);
  command
      ->add_option("-c,--config", arguments->file, "Check this file (default: node.yaml and agent.yaml in /etc/kraken)")
      ->excludes(set);
  command->add_option("--secrets", arguments->secrets, "Merge this file of passwords and tokens over the configuration")
      ->excludes(set);
  add_host_option(*command, arguments->chart.host);
  command->footer(
      "Examples:\n  kraken rollout check\n  kraken rollout check kraken --replicas 3\n\nExits with 3 if a file is "
      "invalid, "
      "or would close an open cluster without saying so. In a pod, exits with 1 if a node that holds data would stop "
      "or stay Pending, or "
      "if all nodes must be stopped first.");
  command->callback([&invocation, arguments] { invocation.run = [arguments] { return check_rollout(*arguments); }; });
}

}  // namespace kraken::tools

// kraken rollout check: the Helm chart's hook before an upgrade or a rollback.

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/host_config.h"
#include "tools/run/kubernetes.h"

namespace kraken::tools {
namespace {

struct ChartArguments {
  std::string stateful_set;
  int replicas = 0;
  std::string host;
};

/// The cluster is asked only if pods would stop, so that an upgrade can still repair one that is down.
Result<> check_scale_down(const ChartArguments& arguments) {
  KR_TRY(const Reply reply, call_kubernetes("apis/apps/v1", "statefulsets/" + arguments.stateful_set));
  if (reply.status == 404) return {};
  const auto set = nlohmann::json::parse(reply.body, nullptr, false);
  if (reply.status != 200 || !set.contains("spec")) return std::unexpected(error_of(reply, arguments.stateful_set));
  const int running = set["spec"].value("replicas", 0);
  if (arguments.replicas >= running) return {};

  KR_TRY(auto status, AdminSession(arguments.host).status());
  const admin::RingStatus ring = status.newest_ring();
  for (int number = running - 1; number >= arguments.replicas; --number) {
    const std::string pod = fmt::format("{}-{}", arguments.stateful_set, number);
    for (auto& member : ring.nodes)
      if (member.label == pod && member.state != "dead")
        return fail(Code::kConflict,
                    "going from {0} to {1} nodes would stop {2}, which is still in the ring; keep node.replicas={0}, "
                    "and drain it first with node.draining=1",
                    running, arguments.replicas, pod);
  }
  auto& repair = status.repair;
  if (ring.epoch != 0 &&
      (!ring.settled || repair.shards_satisfied != status.shards_to_repair() || repair.copies_left > 0))
    return fail(Code::kConflict,
                "shards or blobs are still moving; run `kraken repair` in a node's pod, then try again");
  return {};
}

int check_chart(const ChartArguments& arguments) {
  const auto warn = [](const auto& loaded) {
    for (const auto* texts : {&loaded.doubts, &loaded.warnings})
      for (const std::string& text : *texts) fmt::print(stderr, "kraken: warning: {}\n", text);
  };
  const auto agent = config::load_agent(service_options(kAgentFile));
  if (!agent) return report(agent.error(), "agent.config"), kExitConfig;
  warn(*agent);
  if (arguments.replicas > 0) {
    const auto node = config::load_node(service_options(kNodeFile));
    if (!node) return report(node.error(), "node.config"), kExitConfig;
    warn(*node);
  }
  const auto safe = check_scale_down(arguments);
  return safe ? int{kExitOk} : report(safe.error(), "cannot change the number of nodes");
}

}  // namespace

void add_rollout_check(CLI::App& rollout, Invocation& invocation) {
  auto arguments = std::make_shared<ChartArguments>();
  CLI::App* command = add_command(rollout, "check", "Check in a pod that a Helm upgrade or rollback is safe");
  command->add_option("statefulset", arguments->stateful_set, "Name of the nodes' StatefulSet")->required();
  command->add_option("--replicas", arguments->replicas, "Check for this new number of nodes")->required();
  add_host_option(*command, arguments->host);
  command->footer(
      "Example:\n  kraken rollout check kraken --replicas 3\n\nExits with 3 if a file in /etc/kraken is invalid, and "
      "with 1 if a node that holds data would stop.");
  command->callback([&invocation, arguments] {
    invocation.run = [arguments] {
      const int code = check_chart(*arguments);
      if (code != kExitOk)
        fmt::print(stderr,
                   "Nothing was changed. Helm leaves a refused rollback pending; end it with `helm rollback {} "
                   "REVISION`, naming the deployed revision in `helm history`.\n",
                   arguments->stateful_set);
      return code;
    };
  });
}

}  // namespace kraken::tools

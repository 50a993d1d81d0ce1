// kraken runtime unpack | wait: processes beside an agent. The first holds the runtime's socket (src/agent/unpack).

#include <thread>

#include "config/host.h"
#include "src/agent/unpack/worker.h"
#include "src/api/uber.h"
#include "src/base/log.h"
#include "src/base/printable.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/host_config.h"
#include "tools/run/kubernetes.h"
#include "tools/run/signals.h"

namespace kraken::tools {
namespace {

struct UnpackArguments {
  unpack::Worker::Options worker;
  std::string config;
  std::uint16_t port = 0;

  void declare(Options& options) {
    options.add("--socket", worker.socket, arg::text("PATH"),
                "Use the CRI or Docker socket at this path (default: that of k3s, CRI-O, containerd or Docker)");
    options.add("--config", config, arg::kFile,
                "Read the agent's address from this file (default: /etc/kraken/agent.yaml)");
    options.add("--port", port, "Use the agent on this port (default: agent.registry_port)");
    options
        .add("--reserve", worker.reserve_percent,
             "Refuse an image that would leave less than this percentage of the runtime's disk free")
        .named("PERCENT")
        .range(0U, 100U)
        .shows_default();
  }
};

Outcome run_unpack(UnpackArguments arguments) {
  block_stop_signals();
  const auto loaded = load_enrolled_agent(service_options(arguments.config.empty() ? kAgentFile : arguments.config));
  if (!loaded && !arguments.config.empty()) return failure(loaded.error());
  const auto settings = (loaded ? loaded->config : config::AgentConfig()).agent;
  const bool has_own_loopback = settings.host.starts_with("127.") && settings.host != "127.0.0.1";
  Target agent;
  agent.host = has_own_loopback ? settings.host : "127.0.0.1";
  agent.port = arguments.port != 0 ? arguments.port : settings.registry_port;
  arguments.worker.registry = config::host_with_port(has_own_loopback ? agent.host : "localhost", agent.port);

  Caller caller(net::Servers::kNamedOrAgents);
  unpack::Worker worker(arguments.worker);
  std::optional<std::string> logged;  // the last request's error
  while (!stops_within(std::chrono::seconds(0))) {
    const auto task =
        call_process(caller, agent, api::kAgentApi.unpack_work({}, worker.report()), std::chrono::seconds(5));
    const std::string error = task ? "" : printable(task.error().detail);
    if (std::exchange(logged, error) != error) {
      if (task) log::info("unpack.connected", "agent={}", arguments.worker.registry);
      if (!task) log::warn("unpack.no_agent", "agent={} error=\"{}\"", arguments.worker.registry, error);
    }
    if (task) worker.take(*task);
    if (!task && task.error().code == Code::kConflict) worker.take({});
    std::this_thread::sleep_for(unpack::kPollInterval);
  }
  return kExitOk;
}

struct WaitForPodsArguments {
  std::string daemon_set;

  void declare(Options& options) {
    options.add("daemonset", daemon_set, arg::kText, "Name of the DaemonSet").required();
  }
};

Outcome wait_for_pods(const WaitForPodsArguments& arguments) {
  const auto skipped = wait_for_daemon_set(arguments.daemon_set, std::chrono::minutes(3));
  if (!skipped) return failure(skipped.error());
  if (skipped->empty()) return kExitOk;
  return Value{fmt::format("Skipped workers that did not start their pod: {}\n", fmt::join(*skipped, ", "))};
}

}  // namespace

Commands unpack_commands() {
  return {
      command<run_unpack, UnpackArguments>(
          "runtime unpack", "Make the runtime pull the images of `preheat start --unpack`, until stopped",
          "Example:\n  kraken runtime unpack --socket /run/containerd/containerd.sock\n\n"
          "Runs as root beside the agent, usually as kraken-unpack.service. It waits for the agent, and exits only on "
          "SIGTERM."),
      command<wait_for_pods, WaitForPodsArguments>(
          "runtime wait", "Wait in a pod until a DaemonSet of the Helm chart is ready on every worker that responds",
          "Example:\n  kraken runtime wait kraken-cleanup\n\nExits with 4 after three minutes.")};
}

}  // namespace kraken::tools

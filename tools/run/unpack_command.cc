// kraken runtime unpack

#include "tools/run/unpack_command.h"

#include <CLI/CLI.hpp>
#include <thread>

#include "config/host.h"
#include "src/agent/unpack/worker.h"
#include "src/api/uber.h"
#include "src/base/log.h"
#include "src/base/printable.h"
#include "tools/caller.h"
#include "tools/host_config.h"
#include "tools/run/signals.h"

namespace kraken::tools {
namespace {

struct UnpackArguments {
  unpack::Worker::Options worker;
  std::string config;
  std::uint16_t port = 0;
};

Result<unpack::Task> ask_for_task(Caller& caller, const Target& agent, const unpack::Report& report) {
  const api::Request request(api::kAgentApi.unpack_work);
  KR_TRY(const Reply reply, caller.call({.method = request.method,
                                         .host = agent.host,
                                         .port = agent.port,
                                         .target = request.target,
                                         .headers = {},
                                         .body = message_text(report),
                                         .timeout = std::chrono::seconds(5)}));
  if (reply.status != 200) return std::unexpected(error_of(reply, "the agent"));
  return parse_message<unpack::Task>(reply.body);
}

int run_unpack(UnpackArguments arguments) {
  block_stop_signals();
  const auto loaded = load_enrolled_agent(service_options(arguments.config.empty() ? kAgentFile : arguments.config));
  if (!loaded && !arguments.config.empty()) return report(loaded.error());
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
    const auto task = ask_for_task(caller, agent, worker.report());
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

}  // namespace

void add_runtime_unpack(CLI::App& parent, Invocation& invocation) {
  auto arguments = std::make_shared<UnpackArguments>();
  CLI::App* command =
      add_command(parent, "unpack", "Make the runtime pull the images of `preheat start --unpack`, until stopped");
  command
      ->add_option("--socket", arguments->worker.socket,
                   "Use the CRI or Docker socket at this path (default: that of k3s, CRI-O, containerd or Docker)")
      ->type_name("PATH");
  command
      ->add_option("--config", arguments->config,
                   "Read the agent's address from this file (default: /etc/kraken/agent.yaml)")
      ->type_name("FILE");
  command->add_option("--port", arguments->port, "Use the agent on this port (default: agent.registry_port)");
  command
      ->add_option("--reserve", arguments->worker.reserve_percent,
                   "Refuse an image that would leave less than this percentage of the runtime's disk free")
      ->type_name("PERCENT")
      ->check(CLI::Range(0U, 100U))
      ->capture_default_str();
  command->footer(
      "Example:\n  kraken runtime unpack --socket /run/containerd/containerd.sock\n\nRuns as root beside the agent, "
      "usually as kraken-unpack.service. It waits for the agent, and exits only on SIGTERM.");
  command->callback([&invocation, arguments] { invocation.run = [arguments] { return run_unpack(*arguments); }; });
}

}  // namespace kraken::tools

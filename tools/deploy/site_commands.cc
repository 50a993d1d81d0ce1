// kraken config from-env and kraken rollout next: the decisions behind examples/distributed. Neither contacts a host.

#include <CLI/CLI.hpp>

#include "src/base/file.h"
#include "src/base/printable.h"
#include "tools/command.h"
#include "tools/deploy/plan.h"
#include "tools/deploy/render.h"

namespace kraken::tools {
namespace {

struct FromEnvArguments {
  deploy::SiteSources sources;
  std::string packages;
  std::string out;
};

struct NextArguments {
  std::string goal;
  std::string facts;
  std::string role = "node";
  std::size_t done = 0;
  bool dry_run = false;
};

int write_site(FromEnvArguments arguments) {
  arguments.sources.environment = [](const std::string& name) {
    const char* const value = std::getenv(name.c_str());
    return value == nullptr ? std::nullopt : std::optional<std::string>(value);
  };
  const auto site = deploy::read_site(arguments.sources);
  if (!site) return report(site.error()), kExitConfig;
  for (const std::string& warning : site->warnings) fmt::print(stderr, "kraken: warning: {}\n", warning);
  const auto goal = deploy::render(*site, arguments.packages, arguments.out);
  if (!goal) return report(goal.error()), kExitConfig;
  fmt::print("Nodes: {}; agents: {}; TLS: {}; authentication: {}\n", goal->members.size(), goal->agents.size(),
             site->flag("ENABLE_TLS") ? "on" : "off", site->flag("ENABLE_AUTH") ? "on" : "off");
  if (!site->flag("ENABLE_AUTH"))
    fmt::print("The cluster is open: whoever reaches a node may pull, push, delete and administer\n");
  return kExitOk;
}

Result<deploy::Plan> read_and_plan(const NextArguments& arguments) {
  constexpr std::uint64_t kBytesMax = 64 << 20;
  KR_TRY(const std::string text, file::read_all(arguments.goal, kBytesMax));
  try {
    const auto goal = nlohmann::json::parse(text).get<deploy::Goal>();
    deploy::FactsByHost facts;
    for (const deploy::HostGoal& host : arguments.role == "node" ? goal.nodes : goal.agents) {
      KR_TRY(const std::string reported, file::read_all(std::filesystem::path(arguments.facts) / host.host, kBytesMax));
      facts.emplace(host.host, reported);
    }
    return arguments.role == "node" ? deploy::plan_nodes(goal, facts) : deploy::plan_agents(goal, facts);
  } catch (const nlohmann::json::exception& error) {
    return fail(Code::kInvalidArgument, "{} or a node's status is invalid: {}", arguments.goal, error.what());
  }
}

int print_next(const NextArguments& arguments) {
  const auto plan = read_and_plan(arguments);
  if (!plan) return report(plan.error());
  const std::size_t total = arguments.done + plan->steps.size();
  if (arguments.dry_run) {
    std::size_t number = arguments.done;
    for (deploy::Step step : plan->steps)
      fmt::print("[{}/{}] {}\n", ++number, total, step.description.insert(step.description.find(": ") + 2, "would "));
    if (!plan->waits_for.empty()) fmt::print("would wait: {}\n", printable(plan->waits_for));
    if (plan->steps.empty()) fmt::print("No {} would change\n", arguments.role);
  } else if (!plan->waits_for.empty()) {
    return fmt::print("wait|||{}\n", printable(plan->waits_for)), kExitOk;
  } else if (!plan->steps.empty()) {
    const deploy::Step& step = plan->steps.front();
    fmt::print("{}|{}|{}|[{}/{}] {}\n", step.action, fmt::join(step.hosts, " "), step.sends_package ? "kraken.deb" : "",
               arguments.done + 1, total, printable(step.description));
    return kExitOk;
  } else {
    fmt::print("done\n");
  }
  for (const std::string& reason : plan->left_out) fmt::print(stderr, "kraken: left out {}\n", printable(reason));
  return plan->left_out.empty() ? kExitOk : kExitPartial;
}

}  // namespace

void add_config_from_env(CLI::App& config, Invocation& invocation) {
  auto arguments = std::make_shared<FromEnvArguments>();
  CLI::App* command =
      add_command(config, "from-env", "Generate every host's configuration and certificates from .env files");
  command->add_option("files", arguments->sources.files,
                      "Files of NAME=value; the environment wins, then the earlier file");
  command->add_option("--out", arguments->out, "Write to this directory, keeping the credentials in it")
      ->type_name("DIR")
      ->required();
  command->add_option("--packages", arguments->packages, "Look for the Debian package here unless PACKAGE_DIR is set");
  command->add_option("--nodes", arguments->sources.nodes, "Use these hosts instead of CLUSTER_NODE_n");
  command->add_option("--agents", arguments->sources.agents, "Use these hosts instead of AGENT_HOSTS");
  command->footer(
      "Example:\n  kraken config from-env .env --out state\n\nExits with 3 if a variable is unknown or invalid.");
  command->callback([&invocation, arguments] { invocation.run = [arguments] { return write_site(*arguments); }; });
}

void add_rollout_next(CLI::App& rollout, Invocation& invocation) {
  auto arguments = std::make_shared<NextArguments>();
  CLI::App* command = add_command(rollout, "next", "Print the next step for the deployment scripts");
  command->add_option("--goal", arguments->goal, "Read this goal.json from `kraken config from-env`")->required();
  command->add_option("--facts", arguments->facts, "Read each host's report from this directory")->required();
  command->add_option("--role", arguments->role, "Plan for these hosts")
      ->check(CLI::IsMember({"node", "agent"}))
      ->capture_default_str();
  command->add_option("--done", arguments->done, "Number the steps after this many");
  command->add_flag("--dry-run", arguments->dry_run, "Describe all remaining steps");
  command->footer(
      "Example:\n  kraken rollout next --goal state/goal.json --facts facts\n\n"
      "Prints ACTION|HOSTS|PACKAGE|DESCRIPTION, wait|||REASON or done.\n"
      "Exits with 1 if no step is safe, and with 8 if it is done but left out hosts.");
  command->callback([&invocation, arguments] { invocation.run = [arguments] { return print_next(*arguments); }; });
}

}  // namespace kraken::tools

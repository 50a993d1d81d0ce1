// kraken config from-env and kraken rollout next: the decisions behind examples/distributed. Neither contacts a host.

#include "src/base/file.h"
#include "src/base/json_fields.h"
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

  void declare(Options& options) {
    options.add("files", sources.files, arg::kText, "Files of NAME=value; the environment wins, then the earlier file");
    options.add("--out", out, arg::kDirectory, "Write to this directory, keeping the credentials in it").required();
    options.add("--packages", packages, arg::kDirectory, "Look for the Debian package here unless PACKAGE_DIR is set");
    options.add("--nodes", sources.nodes, arg::kHost, "Use these hosts instead of CLUSTER_NODE_n");
    options.add("--agents", sources.agents, arg::text("AGENTS"), "Use these hosts instead of AGENT_HOSTS");
  }
};

struct NextArguments {
  std::string goal;
  std::string facts;
  std::string role = "node";
  std::size_t done = 0;
  bool dry_run = false;

  void declare(Options& options) {
    options.add("--goal", goal, arg::kFile, "Read this goal.json from `kraken config from-env`").required();
    options.add("--facts", facts, arg::kDirectory, "Read each host's report from this directory").required();
    options.add("--role", role, arg::choice("ROLE", "node,agent"), "Plan for these hosts").shows_default();
    options.add("--done", done, "Number the steps after this many");
    options.add("--dry-run", dry_run, "Describe all remaining steps");
  }
};

Outcome write_site(FromEnvArguments arguments, Printer& out) {
  arguments.sources.environment = [](const std::string& name) {
    const char* const value = std::getenv(name.c_str());
    return value == nullptr ? std::nullopt : std::optional<std::string>(value);
  };
  const auto site = deploy::read_site(arguments.sources);
  if (!site) return bad_configuration(site.error());
  for (const std::string& warning : site->warnings) fmt::print(stderr, "kraken: warning: {}\n", warning);
  const auto goal = deploy::render(*site, arguments.packages, arguments.out);
  if (!goal) return bad_configuration(goal.error());
  out.print("Nodes: {}; agents: {}; TLS: {}; authentication: {}\n", goal->members.size(), goal->agents.size(),
            site->flag("ENABLE_TLS") ? "on" : "off", site->flag("ENABLE_AUTH") ? "on" : "off");
  if (!site->flag("ENABLE_AUTH"))
    out.print("The cluster is open: whoever reaches a node may pull, push, delete and administer\n");
  return kExitOk;
}

Result<deploy::Plan> read_and_plan(const NextArguments& arguments) {
  constexpr std::uint64_t kBytesMax = 64 << 20;
  KR_TRY(const std::string text, file::read_all(arguments.goal, kBytesMax));
  const auto goal = parse_message<deploy::Goal>(text);
  if (!goal) return fail(Code::kInvalidArgument, "{} is invalid: {}", arguments.goal, goal.error().detail);
  deploy::FactsByHost facts;
  for (const deploy::HostGoal& host : arguments.role == "node" ? goal->nodes : goal->agents) {
    KR_TRY(const std::string reported, file::read_all(std::filesystem::path(arguments.facts) / host.host, kBytesMax));
    facts.emplace(host.host, reported);
  }
  return arguments.role == "node" ? deploy::plan_nodes(*goal, facts) : deploy::plan_agents(*goal, facts);
}

Outcome print_next(const NextArguments& arguments, Printer& out) {
  const auto plan = read_and_plan(arguments);
  if (!plan) return failure(plan.error());
  const std::size_t total = arguments.done + plan->steps.size();
  if (arguments.dry_run) {
    std::size_t number = arguments.done;
    for (deploy::Step step : plan->steps)
      out.print("[{}/{}] {}\n", ++number, total, step.description.insert(step.description.find(": ") + 2, "would "));
    if (!plan->waits_for.empty()) out.print("would wait: {}\n", printable(plan->waits_for));
    if (plan->steps.empty()) out.print("No {} would change\n", arguments.role);
  } else if (!plan->waits_for.empty()) {
    return Value{fmt::format("wait|||{}\n", printable(plan->waits_for))};
  } else if (!plan->steps.empty()) {
    const deploy::Step& step = plan->steps.front();
    out.print("{}|{}|{}|[{}/{}] {}\n", step.action, fmt::join(step.hosts, " "), step.sends_package ? "kraken.deb" : "",
              arguments.done + 1, total, printable(step.description));
    return kExitOk;
  } else {
    out.print("done\n");
  }
  return Outcome().except_on(plan->left_out, "left out ");
}

}  // namespace

Commands from_env_commands() {
  return {command<write_site, FromEnvArguments>("config from-env",
                                                "Generate every host's configuration and certificates from .env files",
                                                "Example:\n  kraken config from-env .env --out state\n\n"
                                                "Exits with 3 if a variable is unknown or invalid.")};
}

Commands rollout_next_commands() {
  return {command<print_next, NextArguments>(
      "rollout next", "Print the next step for the deployment scripts",
      "Example:\n  kraken rollout next --goal state/goal.json --facts facts\n\n"
      "Prints ACTION|HOSTS|PACKAGE|DESCRIPTION, wait|||REASON or done.\n"
      "Exits with 1 if no step is safe, and with 8 if it is done but left out hosts.")};
}

}  // namespace kraken::tools

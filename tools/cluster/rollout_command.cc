// kraken rollout: where an upgrade of the nodes stands, and its last step, after which none of them can go back.

#include <CLI/CLI.hpp>
#include <cstdio>

#include "consensus/group/system_state.h"
#include "tools/admin_session.h"
#include "tools/cluster/rollout.h"
#include "tools/command.h"

namespace kraken::tools {
namespace {

struct Words {
  std::string host;
  std::string what = "status";
};

int show(AdminSession& cluster) {
  const auto status = cluster.status();
  if (!status) return report(status.error(), "rollout");
  if (cluster.output == Output::kJson) {
    fmt::print("{}\n", status->rollout ? message_text(*status->rollout, 2) : "{}");
  } else {
    fmt::print("{}", rollout_text(status->rollout));
  }
  return kExitOk;
}

int finish(const AdminSession& cluster) {
  const auto done = cluster.call(api::kRing.finish_rollout());
  if (!done) return report(done.error(), "rollout");
  fmt::print("{}", *done);
  return kExitOk;
}

int run(const Words& words, Output output) {
  AdminSession cluster(words.host, output);
  if (const auto connected = cluster.connect(); !connected) return refused(connected.error());
  return words.what == "finish" ? finish(cluster) : show(cluster);
}

}  // namespace

std::string rollout_text(const std::optional<admin::RolloutStatus>& rollout) {
  if (!rollout) return "Cluster version: unknown\n";
  const auto& [version, next, waits_for] = *rollout;
  if (version >= next) return fmt::format("Cluster version: {}\n", version);
  const bool is_automatic = next < group::kKnownVersion;
  std::string text = fmt::format(
      "Cluster version: {}; {}\n", version,
      is_automatic ? "this release raises it when all nodes are connected" : "nodes can still be rolled back to 0.6.0");
  if (waits_for.empty() && !is_automatic)
    return text + fmt::format(
                      "  all nodes support version {}: activate it with `kraken rollout finish`, after which rollback "
                      "is impossible\n",
                      next);
  for (const std::string& why : waits_for) text += fmt::format("  version {} is blocked: {}\n", next, why);
  return text;
}

void add_rollout(CLI::App& app, Invocation& invocation) {
  auto words = std::make_shared<Words>();
  CLI::App* command = add_command(app, "rollout", "Show or finish a rolling upgrade", kClusterGroup);
  command
      ->add_option(
          "what", words->what,
          "Action: `status` shows the cluster version and the nodes to upgrade; `finish` activates the new version")
      ->check(CLI::IsMember({"status", "finish"}))
      ->capture_default_str();
  add_host_option(*command, words->host, "Connect to this upgraded node (HOST[:ADMIN_PORT])");
  add_output_option(*command, invocation);
  command->footer(
      "Examples:\n"
      "  kraken rollout status --host 10.0.0.1\n"
      "  kraken rollout finish --host 10.0.0.1\n\n"
      "Nodes can be rolled back until `finish`; after it, the previous release is rejected.\n"
      "See docs/operations/upgrade.md.");
  command->require_subcommand(0, 1);
  add_rollout_next(*command, invocation);
  add_rollout_check(*command, invocation);
  command->callback([&invocation, words, command] {
    if (command->get_subcommands().empty())
      invocation.run = [&invocation, words] { return run(*words, invocation.output); };
  });
}

}  // namespace kraken::tools

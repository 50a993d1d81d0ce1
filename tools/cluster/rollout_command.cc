// kraken rollout: where an upgrade of the nodes stands, and its last step, after which none of them can go back.

#include "consensus/group/system_state.h"
#include "tools/cluster/rollout.h"
#include "tools/command.h"
#include "tools/status_session.h"

namespace kraken::tools {
namespace {

struct RolloutArguments {
  std::string host;
  std::string what = "status";

  void declare(Options& options) {
    options
        .add("what", what, arg::choice("TEXT", "status,finish"),
             "Action: `status` shows the cluster version and the nodes to upgrade; `finish` activates the new version")
        .shows_default();
    options.host(host, "Connect to this upgraded node (HOST[:ADMIN_PORT])");
    options.output();
  }
};

Outcome show_rollout(StatusSession& cluster) {
  const auto status = cluster.status();
  if (!status) return failure(status.error(), "rollout");
  return Value{rollout_text(status->rollout), status->rollout ? message_text(*status->rollout, 2) : "{}"};
}

Outcome finish_rollout(const AdminSession& cluster) {
  const auto done = cluster.call(api::kRing.finish_rollout());
  if (!done) return failure(done.error(), "rollout");
  return Value{*done};
}

Outcome run_rollout(const RolloutArguments& arguments) {
  StatusSession cluster(arguments.host);
  if (const auto connected = cluster.connect(); !connected) return refused(connected.error());
  return arguments.what == "finish" ? finish_rollout(cluster) : show_rollout(cluster);
}

}  // namespace

std::string rollout_text(const std::optional<health::RolloutStatus>& rollout) {
  if (!rollout) return "Cluster version: unknown\n";
  const auto& [version, next, waits_for] = *rollout;
  if (version >= next) return fmt::format("Cluster version: {}\n", version);
  const bool is_automatic = next < group::kKnownVersion;
  std::string text = fmt::format(
      "Cluster version: {}; {}\n", version,
      is_automatic ? "this release raises it when all nodes are connected" : "nodes can still be rolled back to 0.7.0");
  if (waits_for.empty() && !is_automatic)
    return text + fmt::format(
                      "  all nodes support version {}: activate it with `kraken rollout finish`, after which rollback "
                      "is impossible\n",
                      next);
  for (const std::string& why : waits_for) text += fmt::format("  version {} is blocked: {}\n", next, why);
  return text;
}

Commands rollout_commands() {
  return {command<run_rollout, RolloutArguments>(
      "rollout", "Show or finish a rolling upgrade",
      "Examples:\n  kraken rollout status --host 10.0.0.1\n"
      "  kraken rollout finish --host 10.0.0.1\n\n"
      "Nodes can be rolled back until `finish`; after it, the previous release is rejected.\n"
      "See docs/operations/upgrade.md.")};
}

}  // namespace kraken::tools

// kraken where

#include "src/api/teams.h"
#include "src/base/human.h"
#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace {

struct WhereArguments {
  std::string image;

  void declare(Options& options) {
    options.add("image", image, arg::kImage, "REPOSITORY:TAG, or the digest of a manifest, index or layer").required();
  }
};

std::string host_pulls_text(const std::vector<teams::HostPull>& pulls) {
  Rows rows{{"  HOST", "ADDRESS", "LAST PULL", "AS", "NOW"}};
  for (const teams::HostPull& pull : pulls)
    rows.push_back({"  " + (pull.host.empty() ? "-" : pull.host), pull.address, to_rfc3339(pull.time),
                    pod_name(pull.repository) + (pull.tag.empty() ? "@" + pull.digest.substr(0, 19) : ":" + pull.tag),
                    pull.state});
  return "Hosts that pulled it in the last 30 days:" + (pulls.empty() ? " none\n" : "\n" + format_table(rows));
}

Outcome show_whereabouts(const WhereArguments& arguments, const AdminSession& cluster) {
  KR_TRY(auto found, cluster.call(api::kTeams.where({arguments.image})));
  if (!found.pulls) found.incomplete.emplace_back("this node is too old to record pulls");
  std::string text = "Digest: " + found.digest + "\n";
  if (!found.blocked.empty()) text += "Blocked: " + found.blocked + "\n";
  const auto add = [&](const char* title, const teams::Names& names) {
    text += fmt::format("{}:{}{}\n", title, names.empty() ? " none" : "\n  ", join_pod_names(names, "\n  "));
  };
  add("Repositories that have or recently had it", found.repositories);
  add(found.more_tags ? "Tags (there may be more)" : "Tags", found.tags);
  add("Deleted tags", found.deleted_tags);
  add("Nodes", found.nodes);
  add("Agents that cache it", found.agents);
  if (found.pulls) text += host_pulls_text(*found.pulls);
  return Outcome(cluster.document("where", found, text))
      .except_on(found.unanswered, "no response from: ")
      .except_on(found.incomplete, "pulls may be missing: ");
}

}  // namespace

Commands where_commands() {
  return {command<show_whereabouts, WhereArguments>(
      "where", "List the repositories and tags of an image, and the hosts that pulled it",
      "Examples:\n  kraken where team-a/app:v1\n  kraken where sha256:4a3f...\n\n"
      "It lists the pulls of the last 30 days, also by hosts that are off or have evicted the image.\n"
      "A team's administrator sees only the team's images. Exits with 8 if an agent did not answer,\n"
      "or if pulls may be missing.")};
}

}  // namespace kraken::tools

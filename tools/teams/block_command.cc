// kraken block, kraken unblock, kraken where

#include <CLI/CLI.hpp>
#include <thread>

#include "src/base/backoff.h"
#include "tools/teams/team_output.h"

namespace kraken::tools {
namespace {

using namespace std::chrono_literals;

using BlockArguments = api::Teams::Block;

int report_unconfirmed(const teams::Blocks& state) {
  const int code = partial_unless_empty(state.unconfirmed, "not confirmed by");
  return std::max(code, partial_unless_empty(state.unanswered, "cannot see the agents of"));
}

Result<int> list_blocks(const AdminSession& cluster) {
  KR_TRY(const auto state, cluster.call(api::kTeams.blocks()));
  std::vector<std::vector<std::string>> rows{{"DIGEST", "SINCE", "BY", "REASON"}};
  for (const teams::Block& one : state.blocks)
    rows.push_back(
        {one.digest, to_rfc3339(one.at), one.by, one.reason + (one.index.empty() ? "" : " (with " + one.index + ")")});
  cluster.print_message("blocks", state, format_table(rows));
  return report_unconfirmed(state);
}

Result<int> change_block(const std::shared_ptr<BlockArguments>& arguments, bool blocks, const AdminSession& cluster) {
  if (blocks && arguments->digest.empty() && arguments->reason.empty()) return list_blocks(cluster);
  KR_TRY(const auto applied, cluster.call((blocks ? api::kTeams.block : api::kTeams.unblock)(*arguments)));
  const MonotonicTime end = system_clock().monotonic() + 40s;  // longer than between two heartbeats
  KR_TRY(auto state, cluster.call(api::kTeams.announce_blocks()));
  for (Duration pause = 50ms; !state.unconfirmed.empty() && system_clock().monotonic() < end;
       pause = Backoff{50ms, 2s}.next(pause)) {
    std::this_thread::sleep_for(pause);
    KR_TRY(state, cluster.call(api::kTeams.blocks()));
  }
  std::string text;
  for (const std::string& digest : applied.digests)
    text += fmt::format("{} {}\n", blocks ? "Blocked" : "Unblocked", digest);
  text +=
      fmt::format("{} of {} running agents have confirmed.\n", state.agents - state.unconfirmed.size(), state.agents);
  if (blocks)
    text +=
        "Container runtimes keep the copies that they have, and fall back to an upstream that they can reach.\n`kraken "
        "where` lists the hosts that cache it.\n";
  const int code = print_applied(cluster, "block", applied, text);
  return std::max(code, report_unconfirmed(state));
}

Result<int> show_whereabouts(const std::shared_ptr<BlockArguments>& arguments, const AdminSession& cluster) {
  KR_TRY(const auto found, cluster.call(api::kTeams.where({arguments->digest})));
  std::string text = found.blocked.empty() ? "" : "Blocked: " + found.blocked + "\n";
  const auto add = [&](const char* title, const teams::Names& names) {
    text += fmt::format("{}:{}{}\n", title, names.empty() ? " none" : "\n  ", fmt::join(names, "\n  "));
  };
  add("Repositories that have or recently had it", found.repositories);
  add(found.more_tags ? "Tags (there may be more)" : "Tags", found.tags);
  add("Deleted tags", found.deleted_tags);
  add("Nodes", found.nodes);
  add("Agents that cache it", found.agents);
  cluster.print_message("where", found, text);
  return partial_unless_empty(found.unanswered, "no response from");
}

}  // namespace

void add_block(CLI::App& app, Invocation& invocation) {
  const auto arguments = std::make_shared<BlockArguments>();
  CLI::App* block = add_admin_command(app, invocation, "block",
                                      "Refuse a digest everywhere, or list the blocks if given no arguments",
                                      std::bind_front(change_block, arguments, true), kTeamsGroup);
  CLI::App* unblock = add_admin_command(app, invocation, "unblock", "Serve a blocked digest again",
                                        std::bind_front(change_block, arguments, false), kTeamsGroup);
  CLI::App* where =
      add_admin_command(app, invocation, "where", "List the repositories, tags and hosts that have a digest",
                        std::bind_front(show_whereabouts, arguments), kTeamsGroup);
  block->add_option("--reason", arguments->reason, "What clients are told; required with a digest");
  for (CLI::App* command : {block, unblock, where}) {
    command->add_option("digest", arguments->digest, "Digest of a manifest, index or layer")
        ->required(command != block);
    command->footer(fmt::format("Example:\n  kraken {} sha256:4a3f...{}", command->get_name(),
                                command == block ? " --reason CVE-2024-3094" : ""));
  }
}

}  // namespace kraken::tools

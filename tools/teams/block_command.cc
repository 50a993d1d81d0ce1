// kraken block, kraken unblock

#include <thread>

#include "src/base/backoff.h"
#include "tools/command.h"
#include "tools/teams/team_output.h"

namespace kraken::tools {
namespace {

using namespace std::chrono_literals;

struct BlockedDigest {
  std::string digest;

  void declare(Options& options) {
    options.add("digest", digest, arg::kText, "Digest of a manifest, index or layer").required();
  }
};

struct BlockArguments {
  api::Teams::Block block;

  void declare(Options& options) {
    options.add("--reason", block.reason, arg::kText, "What clients are told; required with a digest");
    options.add("digest", block.digest, arg::kText, "Digest of a manifest, index or layer");
  }
};

Outcome except_unconfirmed(Outcome outcome, const teams::Blocks& state) {
  return std::move(outcome)
      .except_on(state.unconfirmed, "not confirmed by: ")
      .except_on(state.missing, "not confirmed, because it is missing: ")
      .except_on(state.unanswered, "cannot see the agents of: ");
}

Outcome list_blocks(const AdminSession& cluster) {
  KR_TRY(const auto state, cluster.call(api::kTeams.blocks()));
  Rows rows{{"DIGEST", "SINCE", "BY", "REASON"}};
  for (const teams::Block& one : state.blocks)
    rows.push_back(
        {one.digest, to_rfc3339(one.at), one.by, one.reason + (one.index.empty() ? "" : " (with " + one.index + ")")});
  return except_unconfirmed(cluster.document("blocks", state, format_table(rows)), state);
}

/// Waits for the agents to confirm a change. `verb` precedes each digest, and `advice` ends the text.
Outcome confirm_blocks(const teams::Applied& applied, std::string_view verb, std::string_view advice,
                       const AdminSession& cluster) {
  const MonotonicTime end = system_clock().monotonic() + 40s;  // longer than between two heartbeats
  KR_TRY(auto state, cluster.call(api::kTeams.announce_blocks()));
  for (Duration pause = 50ms; !state.unconfirmed.empty() && system_clock().monotonic() < end;
       pause = Backoff{50ms, 2s}.next(pause)) {
    std::this_thread::sleep_for(pause);
    KR_TRY(state, cluster.call(api::kTeams.blocks()));
  }
  std::string text;
  for (const std::string& digest : applied.digests) text += fmt::format("{} {}\n", verb, digest);
  text +=
      fmt::format("{} of {} running agents have confirmed.\n", state.agents - state.unconfirmed.size(), state.agents);
  text += advice;
  return except_unconfirmed(applied_change(cluster, "block", applied, text), state);
}

Outcome block_digest(const BlockArguments& arguments, const AdminSession& cluster) {
  if (arguments.block.digest.empty() && arguments.block.reason.empty()) return list_blocks(cluster);
  KR_TRY(const auto applied, cluster.call(api::kTeams.block(arguments.block)));
  return confirm_blocks(
      applied, "Blocked",
      "Container runtimes keep the copies that they have, and fall back to an upstream that they can reach.\n"
      "`kraken where` lists the hosts that pulled it.\n",
      cluster);
}

Outcome unblock_digest(const BlockedDigest& arguments, const AdminSession& cluster) {
  api::Teams::Block block;
  block.digest = arguments.digest;
  KR_TRY(const auto applied, cluster.call(api::kTeams.unblock(block)));
  return confirm_blocks(applied, "Unblocked", "", cluster);
}

}  // namespace

Commands block_commands() {
  return {command<block_digest, BlockArguments>("block",
                                                "Refuse a digest everywhere, or list the blocks if given no arguments",
                                                "Example:\n  kraken block sha256:4a3f... --reason CVE-2024-3094"),
          command<unblock_digest, BlockedDigest>("unblock", "Serve a blocked digest again",
                                                 "Example:\n  kraken unblock sha256:4a3f...")};
}

}  // namespace kraken::tools

#include "src/node/migrations/raise.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "consensus/group/node.h"
#include "consensus/group/system_state.h"
#include "src/base/log.h"
#include "src/node/migrations/logins.h"
#include "src/node/migrations/pattern_admin.h"

namespace kraken::migrations {
namespace {

using group::kPreviousVersion;

/// Records what only the old version can tell. This comes before the raise, so that no kill can lose it.
net::Task<> record_origin(const Deps& deps, std::uint32_t version) {
  metadata::Client ungated(deps.port, deps.client.shards(), deps.client.blocks());
  KR_CO_CHECK(co_await store_logins(deps, ungated.settings()));
  // Version 1 collected nothing, so its users may rely on blobs that no manifest names.
  if (version == 1) KR_CO_CHECK(co_await ungated.settings().put(metadata::kDeletionPaused.of(), ""));
  KR_CO_CHECK(co_await note_preheat_only(ungated.settings(), version));
  co_return Result<>();
}

}  // namespace

net::Task<> raise_if_all_connected(const Deps& deps) {
  const group::Rollout rollout = deps.groups.membership().rollout;
  if (rollout.next != kPreviousVersion || !rollout.waits_for.empty()) co_return Result<>();
  KR_CO_CHECK(co_await record_origin(deps, rollout.version));
  KR_CO_CHECK(co_await deps.groups.raise_version(kPreviousVersion));
  log::info("migration.raised", "from={} to={}", rollout.version, kPreviousVersion);
  co_return Result<>();
}

Result<> check_raised(const group::Node& groups) {
  const auto ring = groups.ring();
  if (ring->version >= kPreviousVersion) return {};
  if (ring->epoch == 0) return fail(Code::kUnavailable, "this node is not in a cluster yet");
  return fail(Code::kUnavailable,
              "the stored data is upgraded once every node runs this release; `kraken status` names the missing ones");
}

std::string why_not_raised(const group::Node& groups) {
  const auto ring = groups.ring();
  if (ring->epoch == 0 || ring->version >= kPreviousVersion) return {};
  std::vector<std::string> waits_for = groups.membership().rollout.waits_for;
  if (waits_for.empty())
    return fmt::format(
        "the stored data of cluster version {} is being upgraded; that needs the admin port of every node, so if this "
        "lasts, look for migration.failed in the log",
        ring->version);
  const auto peers = groups.peers();
  const auto refused = std::ranges::find_if(peers, [](const auto& peer) { return !peer.refused.empty(); });
  if (refused != peers.end()) waits_for.push_back(refused->refused);
  return fmt::format(
      "the stored data is of cluster version {}, and is upgraded once every node runs this release; waiting for: {}",
      ring->version, fmt::join(waits_for, "; "));
}

}  // namespace kraken::migrations

#include "src/node/peers/await_settings.h"

#include <set>

#include "src/api/messages/admin.h"
#include "src/api/teams.h"
#include "src/net/deadline.h"
#include "src/node/access/directory.h"
#include "src/node/metadata/client.h"
#include "src/node/metadata/settings_follower.h"
#include "src/node/peers/ask_nodes.h"

namespace kraken::admin {
namespace {

using namespace std::chrono_literals;

net::Task<RightsState> confirm_here(const StatusDeps& cluster, std::string prefix, std::string state) {
  KR_CO_CHECK(co_await cluster.followed->catch_up(cluster.metadata->settings(), std::move(prefix)));
  co_return RightsState{std::move(state)};
}

}  // namespace

// Nodes confirm in two ways. For rights they respond at once with a checksum of what they enforce, so they are asked
// again. For a policy they respond, without a checksum, once they have caught up.
net::Task<Strings> wait_until_applied(const StatusDeps& cluster, std::string prefix) {
  const bool is_rights = prefix.starts_with(metadata::kRightsPrefix);
  std::set<std::string> behind{cluster.self};
  for (const StatusMember& node : cluster.members()) behind.insert(node.label);
  const Question question{.timeout = is_rights ? 2500ms : 10s,
                          .with_leaving = true,
                          .only = [&](const std::string& label) { return behind.contains(label); }};
  auto call = api::kPermissions.node_state();
  if (!is_rights) call.target = api::kTeams.catch_up({prefix}).target;
  const MonotonicTime end = system_clock().monotonic() + 5s;
  for (;;) {
    std::string state;
    if (is_rights) {  // others may go on changing them
      KR_CO_TRY(const auto rights, co_await cluster.metadata->settings().list(metadata::kRightsPrefix));
      state = access::Directory::of(rights).state();
    }
    KR_CO_TRY(const auto answers, co_await ask_nodes(cluster, call, confirm_here(cluster, prefix, state), question));
    for (std::size_t i = 0; i < answers.values.size(); ++i)
      if (answers.values[i].state == state) behind.erase(answers.labels[i]);
    if (behind.empty() || !is_rights || system_clock().monotonic() > end)
      co_return Strings(behind.begin(), behind.end());
    KR_CO_CHECK(co_await net::sleep_for(50ms));
  }
}

}  // namespace kraken::admin

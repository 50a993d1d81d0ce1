#include "src/node/access/await_settings.h"

#include <ranges>
#include <set>

#include "src/api/teams.h"
#include "src/node/metadata/client.h"
#include "src/node/policy/rights_rows.h"

namespace kraken::access {
namespace {

/// A prefix of the settings, as this node follows it.
struct FollowedRows {
  metadata::Settings settings;
  const metadata::SettingsFollower& followed;
  std::string prefix;
};

template <class Confirmation>
net::Task<Confirmation> confirm_here(FollowedRows rows, Confirmation confirmation) {
  KR_CO_CHECK(co_await rows.followed.catch_up(rows.settings, rows.prefix));
  co_return confirmation;
}

/// A node responds once it has caught up.
net::Task<api::Names> await_policy(const peers::Nodes& nodes, FollowedRows rows) {
  const peers::Broadcast everybody{.with_leaving = true};
  auto request = api::kTeams.catch_up({rows.prefix});
  KR_CO_TRY(const auto responses,
            co_await nodes.call_all(std::move(request), confirm_here(rows, teams::Applied()), everybody));
  const auto behind = std::views::keys(responses.errors);
  co_return api::Names(behind.begin(), behind.end());
}

/// A node responds at once with a checksum of what it enforces, so it is asked again until that fits.
net::Task<api::Names> await_rights(const peers::Nodes& nodes, FollowedRows rows) {
  constexpr Duration kPatience = std::chrono::seconds(5), kPause = std::chrono::milliseconds(50);
  std::set<std::string> behind{nodes.self()};
  for (const peers::Member& node : nodes.members()) behind.insert(node.label);
  const peers::Broadcast to_those_behind{.with_leaving = true,
                                         .only = [&](const std::string& label) { return behind.contains(label); }};
  const MonotonicTime end = system_clock().monotonic() + kPatience;
  for (;;) {
    KR_CO_TRY(const auto rights, co_await rows.settings.list(metadata::kRightsPrefix));  // others may change them too
    const admin::RightsState wanted{policy::checksum_of(rights)};
    KR_CO_TRY(const auto responses,
              co_await nodes.call_all(api::kPermissions.node_state(), confirm_here(rows, wanted), to_those_behind));
    for (std::size_t i = 0; i < responses.values.size(); ++i)
      if (responses.values[i].state == wanted.state) behind.erase(responses.labels[i]);
    if (behind.empty() || system_clock().monotonic() > end) co_return api::Names(behind.begin(), behind.end());
    KR_CO_CHECK(co_await net::sleep_for(kPause));
  }
}

}  // namespace

net::Task<std::vector<std::string>> wait_until_applied(const peers::Nodes& nodes, metadata::Client& client,
                                                       const metadata::SettingsFollower& followed, std::string prefix) {
  const bool is_rights = prefix.starts_with(metadata::kRightsPrefix);
  FollowedRows rows{client.settings(), followed, std::move(prefix)};
  return is_rights ? await_rights(nodes, std::move(rows)) : await_policy(nodes, std::move(rows));
}

}  // namespace kraken::access

#include "src/node/migrations/logins.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>

#include "consensus/group/system_state.h"
#include "src/api/admin.h"
#include "src/api/messages/admin.h"
#include "src/base/file.h"
#include "src/node/access/directory.h"
#include "src/node/metadata/client.h"
#include "src/node/policy/rights_rows.h"

namespace kraken::migrations {
namespace {

/// A node of 0.7.0 in a cluster below version 7 noted in a file whether it ran with logins. Other nodes left no note.
Result<std::optional<bool>> ran_with_logins(const config::NodeConfig& config) {
  constexpr std::uint64_t kModeBytesMax = 16;
  const auto mode = file::read_all(std::filesystem::path(config.metadata.path) / "access-mode", kModeBytesMax);
  if (mode) return std::optional(*mode == "on");
  if (mode.error().code == Code::kNotFound) return std::optional<bool>();
  return std::unexpected(mode.error());
}

/// The rules to store for a cluster in which this node has logins, and no file has a rule.
net::Task<std::vector<config::AccessRule>> unstored_rules(const Deps& deps, metadata::Settings settings) {
  const auto read_note = [&deps] { return ran_with_logins(deps.config); };
  KR_CO_TRY(const std::optional<bool> noted, co_await deps.pool.run(read_note));
  // Logins that are implied or have generated certificates did not exist below version 7. So the cluster was open, and
  // none of its users has relied on the default rules.
  if (deps.config.access.is_implied || deps.config.tls.is_generated || !noted.value_or(true))
    co_return access::rules_of_new_cluster();

  // Any stored rule ended the default ones. Copies of those are what an interrupted attempt to store them has left.
  KR_CO_TRY(const auto stored, co_await settings.list(metadata::kRules.prefix));
  const auto defaults = policy::rows_of(default_rules());
  const auto is_default = [&defaults](const metadata::Setting& row) {
    const auto found = defaults.find(row.name);
    return found != defaults.end() && found->second == row.text;
  };
  co_return std::ranges::all_of(stored, is_default) ? default_rules() : std::vector<config::AccessRule>();
}

}  // namespace

std::vector<config::AccessRule> default_rules() {
  return {{.repositories = {"**"}, .to = {"group:users"}, .may = {"push", "overwrite"}},
          {.repositories = {"**"}, .to = {"group:agents"}, .may = {"pull"}}};
}

Result<> check_logins_kept(const config::NodeConfig& config, const kv::View& store) {
  if (config.access.is_on() || config.access.open) return {};
  KR_TRY(const auto applied, group::load_system_state(store));
  if (!applied || applied->feature_version >= 7) return {};
  KR_TRY(const std::optional<bool> noted, ran_with_logins(config));
  if (!noted.value_or(false)) return {};
  return fail(
      Code::kDenied,
      "this node's cluster requires logins, but its configuration has none. Give it the `access` section that "
      "it had before the upgrade. To open the cluster to everybody instead, set access.open: true on every node");
}

net::Task<> store_logins(const Deps& deps, metadata::Settings settings) {
  admin::PeerSummary own{.settings = deps.own_settings()};
  auto asking = deps.nodes.call_all(api::kStatus.peer(api::Status::OfAgents()), peers::ready(std::move(own)));
  KR_CO_TRY(auto members, co_await std::move(asking));
  if (!members.errors.empty())
    co_return fail(
        Code::kUnavailable,
        "the stored data is upgraded once every node has told its `access` settings; check the admin port of {}",
        fmt::join(members.unanswered(), "; "));
  std::vector<std::string> with_logins;
  bool has_configured_rules = false;
  for (std::size_t i = 0; i < members.values.size(); ++i) {
    auto& told = members.values[i].settings;
    if (told["access"] == "on") with_logins.push_back(members.labels[i]);
    if (told["access.rules"].starts_with("checksum")) has_configured_rules = true;
  }
  if (with_logins.empty()) co_return Result<>();
  // Only a node with logins can tell whether its users have relied on the default rules.
  if (!deps.config.access.is_on())
    co_return fail(Code::kConflict,
                   "this node has no logins, so it cannot upgrade the stored data of a cluster in which {} require "
                   "them; give it the `access` section of those nodes",
                   fmt::join(with_logins, ", "));

  // Grants count on every node. So if one file has rules, the default ones would widen what that node allows.
  std::vector<config::AccessRule> rules;
  if (!has_configured_rules) {
    KR_CO_TRY(rules, co_await unstored_rules(deps, settings));
  }
  const bool adds_grants = !rules.empty();
  KR_CO_CHECK(co_await access::store_first_rules(settings, std::move(rules)));
  KR_CO_CHECK(co_await settings.put(metadata::kClosed.of(), "", std::uint64_t{0}));
  // Nodes become ready when they hear of the raise, and must not refuse a user before they have these grants.
  if (adds_grants) KR_CO_CHECK(co_await deps.await_setting(std::string(metadata::kRightsPrefix)));
  co_return Result<>();
}

net::Task<bool> drop_default_marks(metadata::Client& client) {
  KR_CO_TRY(const auto marks, co_await client.settings().list("default/", metadata::Read::kLocal));
  if (!marks.empty()) KR_CO_CHECK(co_await client.settings().erase(marks.front().name));
  co_return marks.empty();
}

}  // namespace kraken::migrations

// Up to version 4, `admin` on a pattern allowed only preheating. Now it makes a team administrator, so a cluster that
// still has the old meaning must not start with such a rule.

#include "consensus/group/identity.h"
#include "src/node/metadata/state/tables.h"
#include "src/node/migrations/migrations.h"

namespace kraken::migrations {
namespace {

/// kNotFound if the store has no rows of the system shard yet.
Result<bool> has_team_admins(const kv::View& store) {
  // The node's copy of the version may be ahead of its settings, so below 7 only the shard's own rows count.
  KR_TRY(const auto identity, group::load_identity(store));
  if (identity.system && identity.system->feature_version >= 7) return true;
  KR_TRY(const auto applied, group::load_system_state(store));
  if (!applied) return fail(Code::kNotFound, "this node is not in a cluster yet");
  if (applied->feature_version != 6) return applied->feature_version == 5;
  KR_TRY(const auto row, metadata::state::kSettings.get(store, metadata::kSystemShard, {metadata::kHadTeams.of()}));
  return row.has_value();
}

}  // namespace

Result<> check_rules(const config::Access& access, const kv::View& store) {
  if (!config::has_pattern_admin(access.rules)) return {};
  const auto has_admins = has_team_admins(store);
  if (!has_admins)
    return fail(Code::kUnavailable,
                "access.rules has `admin` on a pattern, and only the node's data can tell whether that is safe: {}",
                has_admins.error().detail);
  if (*has_admins) return {};
  return fail(Code::kDenied,
              "access.rules has `admin` on a pattern. In this cluster that allowed only preheating, but this release "
              "would make team administrators, who can grant permissions and delete repositories. To keep the "
              "permissions as they are, write `preheat` instead. If you want team administrators, then use `kraken "
              "grant`, or write `admin` again after `kraken rollout finish`");
}

}  // namespace kraken::migrations

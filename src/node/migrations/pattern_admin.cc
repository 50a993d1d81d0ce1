#include "src/node/migrations/pattern_admin.h"

#include "consensus/group/identity.h"
#include "src/node/metadata/state/tables.h"
#include "src/node/migrations/migrations.h"

namespace kraken::migrations {
namespace {

/// Version 5 brought team administrators. A cluster that skipped it reached version 6 without them.
bool had_team_admins(std::uint32_t version, bool has_record) { return version == 5 || (version == 6 && has_record); }

Result<bool> has_setting(const kv::View& store, const std::string& name) {
  KR_TRY(const auto row, metadata::state::kSettings.get(store, metadata::kSystemShard, {name}));
  return row.has_value();
}

/// Fails if the store lacks the rows of the system shard that decide it.
Result<bool> has_team_admins(const kv::View& store) {
  KR_TRY(const auto identity, group::load_identity(store));
  const std::uint32_t heard = identity.system ? identity.system->feature_version : group::kFirstVersion;
  if (heard == group::kKnownVersion) return true;  // no automatic raise goes that far
  // The version that the node has heard of may be ahead of its settings, so only the shard's own rows count.
  KR_TRY(const auto applied, group::load_system_state(store));
  if (!applied) return fail(Code::kNotFound, "this node is not in a cluster yet");
  if (applied->feature_version >= 7) {
    KR_TRY(const bool is_preheat_only, has_setting(store, metadata::kPreheatOnly.of()));
    return !is_preheat_only;
  }
  KR_TRY(const bool has_record, has_setting(store, metadata::kHadTeams.of()));
  if (had_team_admins(applied->feature_version, has_record)) return true;
  // With 0.7.0, an operator raised the cluster to version 7, and thereby accepted the new meaning.
  if (heard >= 7) return fail(Code::kNotFound, "this node has not caught up with its cluster yet");
  return false;
}

}  // namespace

net::Task<> note_preheat_only(metadata::Settings settings, std::uint32_t version) {
  KR_CO_TRY(const auto record, co_await settings.get(metadata::kHadTeams.of()));
  if (!had_team_admins(version, record.exists())) KR_CO_CHECK(co_await settings.put(metadata::kPreheatOnly.of(), ""));
  co_return Result<>();
}

net::Task<bool> drop_preheat_only(metadata::Client& client) {
  if (!client.is_upgrade_finished()) co_return false;
  KR_CO_TRY(const auto note, co_await client.settings().get(metadata::kPreheatOnly.of()));
  if (note.exists()) KR_CO_CHECK(co_await client.settings().erase(note.name));
  co_return true;
}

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

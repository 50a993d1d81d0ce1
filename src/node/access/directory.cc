#include "src/node/access/directory.h"

#include "config/values.h"
#include "src/base/log.h"
#include "src/node/policy/rights_rows.h"

namespace kraken::access {

Directory Directory::of(const policy::Snapshot& snapshot) {
  using metadata::kRevokedKeys, metadata::kRevokedNames;
  Directory out;
  out.has_only_rules_ = false;
  out.state_ = policy::checksum_of(*snapshot.rights());
  for (const auto& [name, text, revision] : *snapshot.rights()) {
    if (name == metadata::kOnlyRules.prefix) out.has_only_rules_ = true;
    if (kRevokedKeys.has(name)) out.revocations_.keys.emplace(kRevokedKeys.rest_of(name));
    if (!kRevokedNames.has(name)) continue;
    if (const auto time = config::parse_integer(text)) {
      out.revocations_.names.emplace(kRevokedNames.rest_of(name), static_cast<std::int64_t>(*time));
    } else {
      log::warn("access.setting_not_read", "name=\"{}\" error=\"{}\"", name, time.error().detail);
    }
  }
  for (const policy::EntryPtr& entry : snapshot.all<config::User>()) {
    const auto& [name, hash] = entry->as<config::User>();
    std::ignore = (entry->source.replaces_file ? out.replacing_ : out.users_).add(name, hash);  // checked when read
  }
  for (const policy::EntryPtr& entry : snapshot.all<config::GroupMember>()) {
    const auto& [group, who] = entry->as<config::GroupMember>();
    out.groups_[who].push_back("group:" + group);
  }
  for (const policy::EntryPtr& entry : snapshot.all<config::AccessRule>())
    out.rules_.push_back(entry->as<config::AccessRule>());
  return out;
}

net::Task<> store_first_rules(metadata::Settings settings, std::vector<config::AccessRule> rules) {
  constexpr std::uint64_t kIfAbsent = 0;
  KR_CO_TRY(const auto earlier, co_await settings.get(metadata::kOnlyRules.of()));
  if (earlier.exists()) co_return Result<>();
  std::vector<std::string> added;
  for (const auto& [name, permissions] : policy::rows_of(rules)) {
    KR_CO_TRY(const bool is_added, co_await settings.put_text(name, permissions, kIfAbsent));
    if (is_added) added.push_back(name);
  }
  KR_CO_TRY(const bool is_first, co_await settings.put(metadata::kOnlyRules.of(), "", kIfAbsent));
  if (is_first) co_return Result<>();
  // A rule that this node added after another had finished was revoked in between.
  KR_CO_TRY(const auto finished, co_await settings.get(metadata::kOnlyRules.of()));
  for (const std::string& name : added) {
    KR_CO_TRY(const auto row, co_await settings.get(name));
    if (row.revision > finished.revision) KR_CO_CHECK(co_await settings.erase(name, row.revision));
  }
  co_return Result<>();
}

}  // namespace kraken::access

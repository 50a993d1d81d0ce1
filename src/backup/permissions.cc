#include "src/backup/permissions.h"

#include "src/access/directory.h"
#include "src/backup/export.h"
#include "src/metadata/settings.h"

namespace kraken::backup {
namespace {

using access::Directory;
using Value = std::optional<std::string>;

constexpr std::string_view kUserPrefix = "access/user/", kRulePrefix = "access/rule/",
                           kRevokedPrefix = "access/revoked-";
constexpr int kMergeAttempts = 10;

Value value_in(const Settings& settings, const std::string& name) {
  const auto found = settings.find(name);
  return found == settings.end() ? Value() : found->second;
}

/// A three-way merge of each permission.
Value merged_rule(const Value& base, const Value& saved, const Value& own) {
  const auto has = [](const Value& rule, const std::string& permission) {
    return std::ranges::count(Directory::may_of(rule.value_or("")), permission) > 0;
  };
  std::vector<std::string> may = Directory::may_of(saved.value_or(""));
  std::erase_if(may, [&](const std::string& one) { return has(base, one) && !has(own, one); });
  for (const std::string& one : Directory::may_of(own.value_or("")))
    if (!has(base, one) && !has(saved, one)) may.push_back(one);
  return may.empty() ? Value() : Directory::text_of(may);
}

struct SettingsWriter {
  Job& job;
  Settings saved, base;
  bool only_adds;

  Value merged(const std::string& name, const Value& own) const {
    const Value before = value_in(base, name), after = value_in(saved, name);
    if (only_adds || name == Directory::kOnlyRules) return own ? own : after;
    if (name.starts_with(Directory::kRevokedNames)) return std::max(own, after);  // the later time
    if (name.starts_with(kRevokedPrefix)) return own ? own : after;
    if (name.starts_with(kRulePrefix)) return merged_rule(before, after, own);
    return own == before ? after : own;
  }

  net::Task<> write(const std::string& name) {
    for (int attempt = 0; attempt < kMergeAttempts; ++attempt) {
      KR_CO_TRY(const auto found, co_await metadata::list_settings(job.metadata, name, metadata::Read::kLinearizable));
      const Value own = !found.empty() && found.front().name == name ? found.front().row.value : Value();
      const metadata::state::PutSetting command{name, merged(name, own), own ? found.front().row.revision : 0};
      if (command.value == own) co_return Result<>();
      if (!job.request.dry_run) {
        KR_CO_TRY(const auto written, co_await metadata::put_setting(job.metadata, command));
        if (!written) continue;
      }
      if (own || !name.starts_with(kUserPrefix)) co_return Result<>();
      const std::string user = name.substr(kUserPrefix.size());
      co_return co_await job.emit("user", "user: " + user, {{"user", user}});
    }
    co_return fail(Code::kConflict, "{} keeps changing; run the restore again", name);
  }

  /// Users come last, so that none can log in under the default rules.
  net::Task<> run() {
    Settings all = saved;
    all.insert(base.begin(), base.end());
    std::vector<std::string> users, others;
    for (const auto& [name, value] : all) (name.starts_with(kUserPrefix) ? users : others).push_back(name);
    for (auto* names : {&others, &users})
      KR_CO_CHECK(
          co_await for_each_item(*names, kRecordsAtOnce, [this](const std::string& name) { return write(name); }));
    co_return Result<>();
  }
};

}  // namespace

net::Task<Settings> read_settings(Job& job, Parts parts) {
  Settings settings;
  KR_CO_CHECK(co_await job.visit(std::move(parts), [&](const Records& records) {
    for (const SettingRecord& one : records.settings)
      if (is_saved_setting(one.name)) settings.emplace(one.name, one.value);
    return Result<>();
  }));
  co_return settings;
}

bool has_permissions(const Settings& settings) {
  return std::ranges::any_of(settings, [](const auto& one) {
    return one.first.starts_with(Directory::kPrefix) && !one.first.starts_with(kRevokedPrefix);
  });
}

void exclude_defaults(Settings& settings) { settings.emplace(Directory::kOnlyRules, ""); }

net::Task<> add_missing_settings(Job& job, Settings saved) {
  SettingsWriter writer{job, std::move(saved), {}, true};
  co_return co_await writer.run();
}

net::Task<> merge_settings(Job& job, Settings saved, Settings base) {
  std::vector<metadata::state::NamedSetting> defaults;
  if (saved.contains(std::string(Directory::kOnlyRules))) {  // or else the backup has the defaults too
    KR_CO_TRY(defaults, co_await metadata::list_settings(job.metadata, std::string(Directory::kDefaults),
                                                         metadata::Read::kLinearizable));
  }
  for (const auto& one : defaults) base.emplace(one.name.substr(Directory::kDefaults.size()), one.row.value);
  SettingsWriter writer{job, std::move(saved), std::move(base), false};
  KR_CO_CHECK(co_await writer.run());
  for (const auto& one : defaults)
    if (!job.request.dry_run) KR_CO_CHECK(co_await metadata::put_setting(job.metadata, {one.name, {}, {}}));
  co_return Result<>();
}

}  // namespace kraken::backup

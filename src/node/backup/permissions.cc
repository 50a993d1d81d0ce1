#include "src/node/backup/permissions.h"

#include "src/node/metadata/settings.h"
#include "src/node/migrations/migrations.h"
#include "src/node/policy/kind.h"
#include "src/node/policy/rights_rows.h"

namespace kraken::backup {
namespace {

using metadata::kOnlyRules, metadata::kUsers;
using Value = std::optional<std::string>;

bool is_revocation(const std::string& name) {
  return metadata::kRevokedKeys.has(name) || metadata::kRevokedNames.has(name);
}

Value value_in(const Settings& settings, const std::string& name) {
  const auto found = settings.find(name);
  return found == settings.end() ? Value() : found->second;
}

bool is_documented(const Value& row) { return row && !policy::RowText::parse(*row).source.document.empty(); }

/// A three-way merge of each permission.
Value merged_rule(const Value& base, const Value& saved, const Value& own) {
  const auto has = [](const Value& rule, const std::string& permission) {
    return std::ranges::contains(policy::may_of(rule.value_or("")), permission);
  };
  std::vector<std::string> may = policy::may_of(saved.value_or(""));
  std::erase_if(may, [&](const std::string& one) { return has(base, one) && !has(own, one); });
  for (const std::string& one : policy::may_of(own.value_or("")))
    if (!has(base, one) && !has(saved, one)) may.push_back(one);
  return may.empty() ? Value() : policy::text_of(may);
}

struct SettingsWriter {
  Job& job;
  Settings saved, base;
  bool only_adds;

  Value merged(const std::string& name, const Value& own) const {
    const Value before = value_in(base, name), after = value_in(saved, name);
    if (only_adds || kOnlyRules.has(name)) return own ? own : after;
    if (metadata::kRevokedNames.has(name)) return std::max(own, after);  // the later time
    if (is_revocation(name)) return own ? own : after;
    if (metadata::kRules.has(name) && std::ranges::none_of(std::array{before, after, own}, is_documented))
      return merged_rule(before, after, own);
    return own == before ? after : own;
  }

  /// Names an entry whose secret the backup left out, unless this cluster has it.
  net::Task<> report_missing_secret(std::string name, std::string text) {
    const std::size_t index = policy::kind_index_of(name);
    if (index == policy::kKindCount) co_return Result<>();
    const policy::Kind& kind = *policy::kinds()[index];
    const policy::Entry entry = policy::read_entry(kind, name, text, "");
    if (entry.problem.empty() || !entry.is_readable()) co_return Result<>();
    KR_CO_TRY(const auto secrets, co_await job.metadata.settings().get(metadata::kSecrets.of(name)));
    if (policy::read_entry(kind, name, text, secrets.text).problem.empty()) co_return Result<>();
    const std::string &document = entry.source.document, title = kind.title(entry.value);
    co_return co_await job.emit("apply", fmt::format("apply document {} again: {} needs its secret", document, title),
                                {{"document", document}, {"entry", title}});
  }

  net::Task<> write(const std::string& name) {
    bool is_added = false;
    Value result;
    KR_CO_CHECK(co_await job.metadata.settings().update_text(name, [&](Value& own) {
      Value next = result = merged(name, own);
      is_added = next && !own;
      if (!job.request.dry_run) own = std::move(next);
      return Result<>();
    }));
    if (is_documented(result)) KR_CO_CHECK(co_await report_missing_secret(name, *result));
    if (is_added && metadata::kRobots.has(name)) {  // it may have been removed because it had leaked
      const std::string token = metadata::kRobots.rest_of(name);
      co_return co_await job.emit("token", "robot token: " + token, {{"token", token}});
    }
    if (!is_added || !kUsers.has(name)) co_return Result<>();
    const std::string user = kUsers.rest_of(name);
    co_return co_await job.emit("user", "user: " + user, {{"user", user}});
  }

  /// Users come last, so that none can log in under rules that the restore removes.
  net::Task<> run() {
    Settings all = saved;
    all.insert(base.begin(), base.end());
    all.erase(metadata::kClosed.of());  // only the nodes write it
    std::vector<std::string> users, others;
    for (const auto& [name, value] : all) (kUsers.has(name) ? users : others).push_back(name);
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
      if (metadata::is_saved_setting(one.name)) settings.emplace(one.name, one.value);
    return Result<>();
  }));
  co_return settings;
}

bool has_permissions(const Settings& settings) {
  return std::ranges::any_of(settings, [](const auto& one) {
    return one.first.starts_with(metadata::kRightsPrefix) && !is_revocation(one.first);
  });
}

void add_unstored_rules(const Set& set, Settings& saved) {
  if (set.has_access_control && !set.has_configured_rules && !saved.contains(kOnlyRules.of()))
    saved.merge(policy::rows_of(migrations::default_rules()));
}

net::Task<Settings> read_first_rules(Job& job) {
  Settings stored;
  // They include those of a new cluster.
  for (const auto& [name, permissions] : policy::rows_of(migrations::default_rules())) {
    KR_CO_TRY(const auto own, co_await job.metadata.settings().get(name));
    if (own.text == permissions) stored.emplace(name, permissions);
  }
  co_return stored;
}

net::Task<> add_missing_settings(Job& job, Settings saved) {
  SettingsWriter writer{job, std::move(saved), {}, true};
  co_return co_await writer.run();
}

net::Task<> merge_settings(Job& job, Settings saved, Settings base) {
  SettingsWriter writer{job, std::move(saved), std::move(base), false};
  co_return co_await writer.run();
}

}  // namespace kraken::backup

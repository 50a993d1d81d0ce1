#include "src/node/access/directory.h"

#include <algorithm>
#include <cctype>

#include "config/values.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/core/digest.h"

namespace kraken::access {
namespace {

using metadata::kGroupMembers, metadata::kRevokedKeys, metadata::kRevokedNames, metadata::kRules, metadata::kUsers;

/// "team-a/** " of "team-a/** user:alice": blanks stand in none of the words.
std::pair<std::string, std::string> words_of(std::string_view text) {
  const auto blank = std::min(text.find(' '), text.size());
  return {std::string(text.substr(0, blank)), std::string(text.substr(std::min(blank + 1, text.size())))};
}

Result<> check_who(const std::string& who) {
  const bool is_known = who.starts_with("user:") || who.starts_with("agent:") || who.starts_with(kRobotPrefix);
  const bool is_word = std::ranges::none_of(who, [](unsigned char c) { return c <= ' ' || c >= 0x7F; });
  if (is_known && is_word && !who.ends_with(':')) return {};
  return fail(Code::kInvalidArgument, "invalid member \"{:.100}\": expected user:NAME, robot:NAME or agent:LABEL", who);
}

}  // namespace

std::string Directory::text_of(const std::vector<std::string>& may) { return fmt::format("{}", fmt::join(may, ",")); }

std::vector<std::string> Directory::may_of(std::string_view text) {
  std::vector<std::string> out;
  for (const std::string_view word : split(text, ',')) out.emplace_back(word);
  if (text.ends_with(',')) out.pop_back();
  return out;
}

Result<std::string> Directory::user(const std::string& name) {
  KR_CHECK(Htpasswd::check_user(name));
  return kUsers.of(name);
}

Result<std::string> Directory::member(const std::string& group, const std::string& who) {
  KR_CHECK(check_who(who));
  const bool is_word = std::ranges::all_of(group, [](unsigned char c) {
    return std::isalnum(c) != 0 || std::string_view("-_./").contains(static_cast<char>(c));
  });
  if (group.empty() || group.size() > 128 || !is_word)
    return fail(Code::kInvalidArgument, "invalid group name: use 1 to 128 letters, digits, '-', '_', '.' or '/'");
  if (group == "users" || group == "agents")
    return fail(Code::kInvalidArgument, "group:{} is built in and cannot be changed", group);
  return kGroupMembers.of(group + " " + who);
}

Result<std::string> Directory::rule(const config::AccessRule& one) {
  KR_CHECK(config::check(one));
  return kRules.of(escape_name(one.to.front()) + " " + one.repositories.front());
}

bool Directory::is_about(std::string_view name, const std::string& subject) {
  return kGroupMembers.has(name) ? name.ends_with(" " + subject) : name.starts_with(kRules.of(subject + " "));
}

Result<> Directory::take(std::string_view name, const std::string& value) {
  if (name == metadata::kOnlyRules.prefix) {
    has_only_rules_ = true;
    return {};
  }
  if (kRevokedKeys.has(name)) {
    revocations_.keys.emplace(kRevokedKeys.rest_of(name));
    return {};
  }
  if (kRevokedNames.has(name)) {
    KR_TRY(const std::uint64_t time, config::parse_integer(value));
    revocations_.names.emplace(kRevokedNames.rest_of(name), static_cast<std::int64_t>(time));
    return {};
  }
  if (kUsers.has(name)) return users_.add(kUsers.rest_of(name), value);
  if (kGroupMembers.has(name)) {
    const auto [group, who] = words_of(kGroupMembers.rest_of(name));
    KR_CHECK(member(group, who));
    groups_[who].push_back("group:" + group);
    return {};
  }
  if (!kRules.has(name)) return fail(Code::kUnsupported, "setting is not supported by this version");
  auto [to, repositories] = words_of(kRules.rest_of(name));
  config::AccessRule one{.repositories = {std::move(repositories)}, .to = {std::move(to)}, .may = may_of(value)};
  KR_CHECK(rule(one));
  rules_.push_back(std::move(one));
  return {};
}

Directory Directory::of(const Settings& settings) {
  Directory out;
  out.has_only_rules_ = false;
  std::string all;
  for (const auto& [name, value, revision] : settings) {
    all += fmt::format("{}\n{}\n", name, value);
    if (const auto taken = out.take(name, value); !taken)
      log::warn("access.setting_not_read", "name=\"{}\" error=\"{}\"", name, taken.error().detail);
  }
  out.state_ = Digest::of(all).hex();
  return out;
}

std::map<std::string, std::string> settings_of_rules(const std::vector<config::AccessRule>& rules) {
  std::map<std::string, std::string> out;
  for (const config::AccessRule& one : rules) out.emplace(Directory::rule(one).value(), Directory::text_of(one.may));
  return out;
}

net::Task<> store_first_rules(metadata::Settings settings, std::vector<config::AccessRule> rules) {
  constexpr std::uint64_t kIfAbsent = 0;
  KR_CO_TRY(const auto earlier, co_await settings.get(metadata::kOnlyRules.of()));
  if (earlier.exists()) co_return Result<>();
  std::vector<std::string> added;
  for (const auto& [name, permissions] : settings_of_rules(rules)) {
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

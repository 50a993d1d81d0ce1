#include "src/node/policy/rights_rows.h"

#include <algorithm>
#include <cctype>

#include "src/base/text.h"
#include "src/core/digest.h"
#include "src/registry/auth/htpasswd.h"
#include "src/registry/auth/subject.h"

namespace kraken::policy {
namespace {

Result<> check_who(const std::string& who) {
  const bool is_known = who.starts_with("user:") || who.starts_with("agent:") || who.starts_with(access::kRobotPrefix);
  const bool is_word = std::ranges::none_of(who, [](unsigned char c) { return c <= ' ' || c >= 0x7F; });
  if (is_known && is_word && !who.ends_with(':')) return {};
  return fail(Code::kInvalidArgument, "invalid member \"{:.100}\": expected user:NAME, robot:NAME or agent:LABEL", who);
}

}  // namespace

Result<std::string> user_row(const std::string& name) {
  KR_CHECK(access::Htpasswd::check_user(name));
  return metadata::kUsers.of(name);
}

Result<std::string> member_row(const std::string& group, const std::string& who) {
  KR_CHECK(check_who(who));
  const bool is_word = std::ranges::all_of(group, [](unsigned char c) {
    return std::isalnum(c) != 0 || std::string_view("-_./").contains(static_cast<char>(c));
  });
  if (group.empty() || group.size() > 128 || !is_word)
    return fail(Code::kInvalidArgument, "invalid group name: use 1 to 128 letters, digits, '-', '_', '.' or '/'");
  if (group == "users" || group == "agents")
    return fail(Code::kInvalidArgument, "group:{} is built in and cannot be changed", group);
  return metadata::kGroupMembers.of(group + " " + who);
}

Result<std::string> rule_row(const config::AccessRule& rule) {
  KR_CHECK(config::check(rule));
  return metadata::kRules.of(access::escape_name(rule.to.front()) + " " + rule.repositories.front());
}

std::string text_of(const std::vector<std::string>& may) { return fmt::format("{}", fmt::join(may, ",")); }

std::vector<std::string> may_of(std::string_view text) {
  std::vector<std::string> out;
  for (const std::string_view word : split(text, ',')) out.emplace_back(word);
  if (text.ends_with(',')) out.pop_back();
  return out;
}

bool is_about(std::string_view row, const std::string& subject) {
  if (metadata::kGroupMembers.has(row)) return row.ends_with(" " + subject);
  return row.starts_with(metadata::kRules.of(subject + " "));
}

std::map<std::string, std::string> rows_of(const std::vector<config::AccessRule>& rules) {
  std::map<std::string, std::string> out;
  for (const config::AccessRule& rule : rules) out.emplace(rule_row(rule).value(), text_of(rule.may));
  return out;
}

std::string checksum_of(const std::vector<metadata::Setting>& rights) {
  std::string all;
  for (const metadata::Setting& row : rights) all.append(row.name).append("\n").append(row.text).append("\n");
  return Digest::of(all).hex();
}

}  // namespace kraken::policy

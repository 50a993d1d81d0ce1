#include "config/access.h"

#include <algorithm>
#include <array>

#include "config/tree.h"
#include "src/core/repository_pattern.h"

namespace kraken::config {
namespace {

constexpr std::size_t kRulesMax = 10'000;
constexpr std::array<std::string_view, 7> kVerbs{"list", "pull", "push", "overwrite", "delete", "admin", "preheat"};

Result<> check_pattern(const std::string& text) {
  if (const auto pattern = RepositoryPattern::parse(text); !pattern) return std::unexpected(pattern.error());
  return {};
}

Result<> check_subject(const std::string& text) {
  if (text == "anyone" || text == "group:agents" || text == "group:users") return {};
  // Which groups there are depends on `access.issuers`: exposure.cc looks at both.
  for (const std::string_view kind : {"user:", "agent:", "robot:", "group:"})
    if (text.starts_with(kind) && text.size() > kind.size()) return {};
  return fail(
      Code::kInvalidArgument,
      "invalid subject \"{}\"; use user:NAME, robot:NAME, agent:LABEL, group:users, group:agents, group:NAME or anyone",
      text);
}

Result<> check_verb(const std::string& text) {
  if (std::ranges::find(kVerbs, text) != kVerbs.end()) return {};
  return fail(Code::kInvalidArgument, "unknown permission \"{}\"; use one of {}", text, fmt::join(kVerbs, ", "));
}

Result<std::vector<std::string>> words_of(const Tree& tree, Result<> (*check)(const std::string&)) {
  if (tree.kind != Tree::Kind::kList || tree.list.empty())
    return fail(Code::kInvalidArgument, "must be a non-empty list");
  std::vector<std::string> out;
  for (const Tree& item : tree.list) {
    if (item.kind != Tree::Kind::kScalar) return fail(Code::kInvalidArgument, "must contain only strings");
    KR_CHECK(check(item.scalar));
    out.push_back(item.scalar);
  }
  return out;
}

Result<AccessRule> rule_of(const Tree& tree) {
  if (tree.kind != Tree::Kind::kMap) return fail(Code::kInvalidArgument, "must be a map of {{repositories, to, may}}");
  AccessRule rule;
  for (const auto& [key, value] : tree.map) {
    auto* const part = key == "repositories" ? &rule.repositories
                       : key == "to"         ? &rule.to
                       : key == "may"        ? &rule.may
                                             : nullptr;
    if (part == nullptr)
      return fail(Code::kInvalidArgument, "has the unknown key \"{}\"; valid keys are repositories, to and may", key);
    const auto check = part == &rule.repositories ? check_pattern : part == &rule.to ? check_subject : check_verb;
    auto words = words_of(value, check);
    if (!words) return std::unexpected(std::move(words).error().within(key));
    *part = *std::move(words);
  }
  if (rule.repositories.empty() || rule.to.empty() || rule.may.empty())
    return fail(Code::kInvalidArgument, "requires `repositories`, `to` and `may`");
  return rule;
}

}  // namespace

bool has_pattern_admin(const std::vector<AccessRule>& rules) {
  return std::ranges::any_of(rules, [](const AccessRule& rule) {
    return std::ranges::count(rule.may, "admin") > 0 && std::ranges::count(rule.repositories, "**") == 0;
  });
}

Result<> check(const AccessRule& rule) {
  for (const std::string& text : rule.repositories) KR_CHECK(check_pattern(text));
  for (const std::string& text : rule.to) KR_CHECK(check_subject(text));
  for (const std::string& text : rule.may) KR_CHECK(check_verb(text));
  if (rule.repositories.empty() || rule.to.empty() || rule.may.empty())
    return fail(Code::kInvalidArgument, "a rule requires a repository pattern, a subject and a permission");
  return {};
}

Result<std::vector<AccessRule>> access_rules_of(const Tree& tree) {
  if (tree.kind != Tree::Kind::kList)
    return fail(Code::kInvalidArgument, "must be a list of {{repositories, to, may}}");
  if (tree.list.size() > kRulesMax) return fail(Code::kInvalidArgument, "has more than {} rules", kRulesMax);
  std::vector<AccessRule> out;
  for (const Tree& entry : tree.list) {
    auto rule = rule_of(entry);
    if (!rule) return fail(Code::kInvalidArgument, "has an invalid rule ({}): {}", entry.where(), rule.error().detail);
    out.push_back(*std::move(rule));
  }
  return out;
}

Tree tree_of(const std::vector<AccessRule>& rules) {
  Tree tree;
  tree.kind = Tree::Kind::kList;
  for (const AccessRule& rule : rules) {
    Tree entry;
    entry.at_path("repositories") = Tree::texts(rule.repositories);
    entry.at_path("to") = Tree::texts(rule.to);
    entry.at_path("may") = Tree::texts(rule.may);
    tree.list.push_back(std::move(entry));
  }
  return tree;
}

}  // namespace kraken::config

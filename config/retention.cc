#include "config/retention.h"

#include <functional>
#include <map>

#include "config/expression.h"
#include "config/tree.h"
#include "config/values.h"
#include "src/core/repository_pattern.h"

namespace kraken::config {
namespace {

using Kind = Tree::Kind;

std::unexpected<Error> wrong(const Tree& at, const std::string& what) {
  return fail(Code::kInvalidArgument, "is invalid at {}: {}", at.where(), what);
}

/// Reads each key of a map by the function of that name.
Result<> read_map(const Tree& tree, const std::string& what,
                  const std::map<std::string, std::function<Result<>(const Tree&)>>& readers) {
  if (tree.kind != Kind::kMap) return wrong(tree, what + " must be a map");
  for (const auto& [key, value] : tree.map) {
    const auto reader = readers.find(key);
    if (reader == readers.end()) {
      std::string known;
      for (const auto& [name, read] : readers) known += (known.empty() ? "" : ", ") + name;
      return wrong(value, fmt::format("{} has the unknown key \"{}\"; valid keys are {}", what, key, known));
    }
    KR_CHECK(reader->second(value));
  }
  return {};
}

template <class Item>
Result<std::vector<Item>> read_list(const Tree& tree, const std::string& what,
                                    const std::function<Result<Item>(const Tree&)>& read) {
  std::vector<Item> items;
  if (tree.kind == Kind::kNull) return items;
  if (tree.kind != Kind::kList) return wrong(tree, what + " must be a list");
  for (const Tree& one : tree.list) {
    KR_TRY(Item item, read(one));
    items.push_back(std::move(item));
  }
  return items;
}

Result<std::string> repositories_pattern(const Tree& tree) {
  if (const auto parsed = RepositoryPattern::parse(tree.scalar); !parsed) return wrong(tree, parsed.error().detail);
  return tree.scalar;
}

Result<std::string> tags_pattern(const Tree& tree) {
  if (tree.kind != Kind::kScalar || tree.scalar.empty()) return wrong(tree, "a regular expression for tags is missing");
  if (const auto valid = check_tag_expression(tree.scalar); !valid) return wrong(tree, valid.error().detail);
  return tree.scalar;
}

Result<Duration> time_of(const Tree& tree, std::string_view key) {
  const auto time = parse_duration(tree.scalar);
  if (!time) return wrong(tree, time.error().within(key).detail);
  if (*time < std::chrono::seconds(1))
    return wrong(tree, fmt::format("{} is \"{}\"; use at least 1s, for example 30d", key, tree.scalar));
  return *time;
}

Result<Keep> keep_of(const Tree& tree) {
  Keep keep;
  KR_CHECK(read_map(tree, "keep",
                    {{"newest",
                      [&](const Tree& value) -> Result<> {
                        const auto number = parse_integer(value.scalar);
                        if (!number || *number == 0 || *number > 1'000'000)
                          return wrong(value, "newest must be a number from 1 to 1000000");
                        keep.newest = static_cast<std::uint32_t>(*number);
                        return {};
                      }},
                     {"pushed_within",
                      [&](const Tree& value) -> Result<> {
                        KR_TRY(keep.pushed_within, time_of(value, "pushed_within"));
                        return {};
                      }},
                     {"pulled_within", [&](const Tree& value) -> Result<> {
                        KR_TRY(keep.pulled_within, time_of(value, "pulled_within"));
                        return {};
                      }}}));
  return keep;
}

Result<TagRule> tag_rule_of(const Tree& tree) {
  TagRule rule;
  KR_CHECK(read_map(tree, "a tag rule",
                    {{"match",
                      [&](const Tree& value) -> Result<> {
                        KR_TRY(rule.match, tags_pattern(value));
                        return {};
                      }},
                     {"keep", [&](const Tree& value) -> Result<> {
                        KR_TRY(rule.keep, keep_of(value));
                        return {};
                      }}}));
  if (rule.match.empty()) return wrong(tree, "a tag rule has no `match`");
  if (rule.keep == Keep{}) return wrong(tree, "a tag rule has no `keep`, so it would delete every matching tag");
  return rule;
}

Result<std::optional<Duration>> untagged_of(const Tree& tree) {
  Keep keep;
  KR_CHECK(read_map(tree, "untagged", {{"keep", [&](const Tree& value) -> Result<> {
                                          KR_TRY(keep, keep_of(value));
                                          return {};
                                        }}}));
  if (keep != Keep{.pushed_within = keep.pushed_within} || keep.pushed_within == Duration::zero())
    return wrong(tree, "untagged must be {keep: {pushed_within: TIME}}");
  return keep.pushed_within;
}

Result<> read_repositories(const Tree& tree, std::vector<std::string>& out) {
  KR_TRY(out, read_list<std::string>(tree, "repositories", repositories_pattern));
  return {};
}

Result<RetentionRule> retention_rule_of(const Tree& tree) {
  RetentionRule rule;
  KR_CHECK(read_map(tree, "a rule",
                    {{"repositories", [&](const Tree& value) { return read_repositories(value, rule.repositories); }},
                     {"tags",
                      [&](const Tree& value) -> Result<> {
                        KR_TRY(rule.tags, read_list<TagRule>(value, "tags", tag_rule_of));
                        return {};
                      }},
                     {"untagged", [&](const Tree& value) -> Result<> {
                        KR_TRY(rule.untagged, untagged_of(value));
                        return {};
                      }}}));
  if (rule.repositories.empty()) return wrong(tree, "a rule has no `repositories`; use [\"**\"] to match all");
  if (rule.tags.empty() && !rule.untagged) return wrong(tree, "a rule has neither `tags` nor `untagged`");
  return rule;
}

Result<ProtectRule> protect_rule_of(const Tree& tree) {
  ProtectRule rule;
  const auto read_from = [&](const Tree& value) -> Result<> {
    KR_TRY(const auto words, read_list<std::string>(value, "from", [](const Tree& word) { return word.scalar; }));
    for (const std::string& word : words) {
      if (word != "overwrite" && word != "delete")
        return wrong(value, fmt::format("from has the invalid value \"{}\"; use overwrite, delete or both", word));
      (word == "delete" ? rule.from_delete : rule.from_overwrite) = true;
    }
    return {};
  };
  KR_CHECK(read_map(tree, "a rule",
                    {{"repositories", [&](const Tree& value) { return read_repositories(value, rule.repositories); }},
                     {"tags",
                      [&](const Tree& value) -> Result<> {
                        KR_TRY(rule.tags, tags_pattern(value));
                        return {};
                      }},
                     {"from", read_from}}));
  if (rule.repositories.empty()) return wrong(tree, "a rule has no `repositories`; use [\"**\"] to match all");
  if (rule.tags.empty()) return wrong(tree, "a rule has no `tags`; use \".*\" to match all");
  if (!rule.from_overwrite && !rule.from_delete)
    return wrong(tree, "a rule has no `from`; list overwrite, delete or both");
  return rule;
}

Tree tree_of(const Keep& keep) {
  Tree tree;
  tree.kind = Kind::kMap;
  if (keep.newest != 0) tree.at_path("newest") = Tree::text(fmt::format("{}", keep.newest));
  if (keep.pushed_within != Duration::zero())
    tree.at_path("pushed_within") = Tree::text(format_duration(keep.pushed_within));
  if (keep.pulled_within != Duration::zero())
    tree.at_path("pulled_within") = Tree::text(format_duration(keep.pulled_within));
  return tree;
}

}  // namespace

Result<std::vector<RetentionRule>> retention_of(const Tree& tree) {
  return read_list<RetentionRule>(tree, "retention", retention_rule_of);
}

Result<std::vector<ProtectRule>> protect_of(const Tree& tree) {
  return read_list<ProtectRule>(tree, "protect", protect_rule_of);
}

Tree tree_of(const std::vector<RetentionRule>& rules) {
  Tree tree;
  tree.kind = Kind::kList;
  for (const RetentionRule& rule : rules) {
    Tree& entry = tree.list.emplace_back();
    entry.at_path("repositories") = Tree::texts(rule.repositories);
    if (!rule.tags.empty()) entry.at_path("tags").kind = Kind::kList;
    for (const TagRule& tags : rule.tags) {
      Tree& one = entry.at_path("tags").list.emplace_back();
      one.at_path("match") = Tree::text(tags.match);
      one.at_path("keep") = tree_of(tags.keep);
    }
    if (rule.untagged) entry.at_path("untagged.keep") = tree_of(Keep{.pushed_within = *rule.untagged});
  }
  return tree;
}

Tree tree_of(const std::vector<ProtectRule>& rules) {
  Tree tree;
  tree.kind = Kind::kList;
  for (const ProtectRule& rule : rules) {
    Tree& entry = tree.list.emplace_back();
    entry.at_path("repositories") = Tree::texts(rule.repositories);
    entry.at_path("tags") = Tree::text(rule.tags);
    std::vector<std::string> from;
    if (rule.from_overwrite) from.emplace_back("overwrite");
    if (rule.from_delete) from.emplace_back("delete");
    entry.at_path("from") = Tree::texts(from);
  }
  return tree;
}

}  // namespace kraken::config

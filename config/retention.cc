#include "config/retention.h"

#include "config/as.h"
#include "config/expression.h"

namespace kraken::config {
namespace {

constexpr std::chrono::seconds kPeriodMin(1);

Binding untagged_binding(std::optional<Duration>& period) {
  const Field pushed{"pushed_within", as::duration(period, kPeriodMin), "Keep those pushed within this time."};
  Binding binding = as::section(Fields{Field{"keep", as::section(Fields{pushed}), "Which of them stay."}});
  binding.read = [read = binding.read, &period](const Tree& tree, const ErrorScope& scope) -> Result<> {
    const std::size_t errors_before = scope.errors->size();
    if (tree.kind == Tree::Kind::kMap && read(tree, scope) && period && scope.errors->size() == errors_before)
      return {};
    return fail(Code::kInvalidArgument, "untagged must be {{keep: {{pushed_within: TIME}}}}");
  };
  return binding;
}

Binding from_binding(ProtectRule& rule) {
  std::vector<Tree> printed;
  if (rule.from_overwrite) printed.push_back(Tree::text("overwrite"));
  if (rule.from_delete) printed.push_back(Tree::text("delete"));
  const auto read = [&rule](const Tree& tree, const ErrorScope&) -> Result<> {
    if (tree.scalar != "overwrite" && tree.scalar != "delete")
      return fail(Code::kInvalidArgument, "unknown value \"{}\"; use overwrite, delete or both", tree.scalar);
    (tree.scalar == "delete" ? rule.from_delete : rule.from_overwrite) = true;
    return {};
  };
  return as::items({.kind = Kind::kChoice, .choices = {"overwrite", "delete"}}, std::move(printed), read);
}

/// A list of expressions becomes one with alternatives.
Binding protected_tags_binding(std::string& expression) {
  const auto read = [&expression](const Tree& tree, const ErrorScope& scope) -> Result<> {
    std::string one;
    KR_CHECK(as::text(one, check_tag_expression).read(tree, scope));
    if (expression.contains("(?")) expression = "(?:" + expression + ")";  // Its flags must not reach the next one.
    expression += (expression.empty() ? "" : "|") + one;
    return {};
  };
  Binding binding = as::text(expression);
  const Binding list = as::items({.kind = Kind::kText}, {}, read);
  binding.shape = list.shape;
  binding.read = list.read;
  return binding;
}

Result<> complete_protect_rule(ProtectRule& rule, const std::vector<ProtectRule>&) {
  if (!rule.from_overwrite && !rule.from_delete) rule.from_overwrite = rule.from_delete = true;
  return {};
}

Result<> check_retention_rule(RetentionRule& rule, const std::vector<RetentionRule>&) {
  if (rule.tags.empty() && !rule.untagged) return fail(Code::kInvalidArgument, "has neither `tags` nor `untagged`");
  return {};
}

}  // namespace

Field repositories_field(std::vector<std::string>& patterns) {
  return {"repositories", as::required(as::list(patterns, check_repository_pattern), "use [\"**\"] to match all"),
          "Repository patterns. `*` matches within one path component, `**` across several."};
}

Fields fields(Keep& keep) {
  return {
      {"newest", as::number(keep.newest, {1, 1'000'000}), "Keep this many, by their last push."},
      {"pushed_within", as::duration(keep.pushed_within, kPeriodMin), "Keep those pushed within this time."},
      {"pulled_within", as::duration(keep.pulled_within, kPeriodMin), "Keep those pulled or pushed within this time."},
  };
}

Fields fields(TagRule& rule) {
  return {
      {"match", as::required(as::text(rule.match, check_tag_expression), "use \".*\" to match all"),
       "Regular expression for the whole tag."},
      {"keep", as::required(as::section(fields(rule.keep)), "without one it would delete every matching tag"),
       "Tags that meet no condition are deleted."},
  };
}

Fields fields(RetentionRule& rule) {
  constexpr EntryType<TagRule> kTagEntry{.name = "tag_rule", .subject = "a tag rule", .declare = fields};
  return {
      repositories_field(rule.repositories),
      {"tags", as::nullable(as::entries(rule.tags, kTagEntry)), "The first rule that matches a tag decides."},
      {"untagged", untagged_binding(rule.untagged), "Delete manifests that no tag or index references."},
  };
}

Fields fields(ProtectRule& rule) {
  return {
      repositories_field(rule.repositories),
      {"tags", as::required(protected_tags_binding(rule.tags), "use \".*\" to match all"),
       "Regular expressions for the whole tag."},
      {"from", from_binding(rule), "What is refused. If empty, both."},
  };
}

Binding binding_of(std::vector<RetentionRule>& rules) {
  return as::entries(rules,
                     {.name = "retention_rule", .subject = "a rule", .declare = fields, .check = check_retention_rule});
}

Binding binding_of(std::vector<ProtectRule>& rules) {
  return as::entries(rules,
                     {.name = "protect_rule", .subject = "a rule", .declare = fields, .check = complete_protect_rule});
}

}  // namespace kraken::config

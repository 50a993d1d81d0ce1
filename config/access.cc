#include "config/access.h"

#include <algorithm>

#include "config/as.h"
#include "config/expression.h"
#include "config/retention.h"

namespace kraken::config {
namespace {

constexpr std::size_t kRulesMax = 10'000;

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

/// A name may have a comma, as in an issuer's subjects. So only the form of a list tells one subject from several.
Binding subjects_binding(std::vector<std::string>& subjects) {
  return as::then(as::list(subjects, check_subject), [](const Tree& tree) -> Result<> {
    if (!tree.scalar.contains(',')) return {};
    return fail(Code::kInvalidArgument, "write several subjects as a list, as in [{}]", tree.scalar);
  });
}

Binding permissions_binding(std::vector<std::string>& permissions) {
  return as::choices(permissions, "permission", {"list", "pull", "push", "overwrite", "delete", "admin", "preheat"});
}

}  // namespace

bool has_pattern_admin(const std::vector<AccessRule>& rules) {
  return std::ranges::any_of(rules, [](const AccessRule& rule) {
    return std::ranges::contains(rule.may, "admin") && !std::ranges::contains(rule.repositories, "**");
  });
}

Result<> check(const AccessRule& rule) {
  for (const std::string& text : rule.repositories) KR_CHECK(check_repository_pattern(text));
  for (const std::string& text : rule.to) KR_CHECK(check_subject(text));
  std::vector<std::string> accepted;
  for (const std::string& text : rule.may) KR_CHECK(read_setting(permissions_binding(accepted), Tree::text(text)));
  if (rule.repositories.empty() || rule.to.empty() || rule.may.empty())
    return fail(Code::kInvalidArgument, "a rule requires a repository pattern, a subject and a permission");
  return {};
}

Fields fields(AccessRule& rule) {
  return {
      repositories_field(rule.repositories),
      {"to", as::required(subjects_binding(rule.to), "name a subject, such as user:alice"),
       "Subjects: `user:NAME`, `robot:NAME`, `agent:LABEL`, `group:NAME` or `anyone`."},
      {"may", as::required(permissions_binding(rule.may), "name a permission, such as pull"), "Their permissions."},
  };
}

Binding binding_of(std::vector<AccessRule>& rules) {
  return as::entries(rules, {.name = "access_rule", .subject = "a rule", .declare = fields, .count_max = kRulesMax});
}

}  // namespace kraken::config

#include "src/access/rules.h"

#include <algorithm>
#include <array>

namespace kraken::access {
namespace {

using http::Verb;

constexpr std::array<std::pair<Verb, std::string_view>, 6> kVerbs{{{Verb::kList, "list"},
                                                                   {Verb::kPull, "pull"},
                                                                   {Verb::kPush, "push"},
                                                                   {Verb::kOverwrite, "overwrite"},
                                                                   {Verb::kDelete, "delete"},
                                                                   {Verb::kAdmin, "admin"}}};

constexpr unsigned bit(Verb verb) { return 1U << static_cast<unsigned>(verb); }

/// Whoever pushes reads what he pushed, and whoever reads may know the names.
constexpr unsigned with_implied(Verb verb) {
  switch (verb) {
    case Verb::kPull:
      return bit(Verb::kPull) | bit(Verb::kList);
    case Verb::kPush:
      return bit(Verb::kPush) | bit(Verb::kPull) | bit(Verb::kList);
    case Verb::kOverwrite:
      return bit(Verb::kOverwrite) | with_implied(Verb::kPush);
    default:
      return bit(verb);
  }
}

std::string_view group_of(std::string_view subject) {
  if (subject.starts_with("user:")) return "group:users";
  if (subject.starts_with("agent:")) return "group:agents";
  return {};
}

}  // namespace

std::vector<config::AccessRule> rules_without_any() {
  return {{.repositories = {"**"}, .to = {"group:users"}, .may = {"push", "overwrite"}},
          {.repositories = {"**"}, .to = {"group:agents"}, .may = {"pull"}}};
}

std::string_view name_of(Verb verb) { return kVerbs.at(static_cast<std::size_t>(verb)).second; }

std::optional<Verb> verb_of(std::string_view name) {
  const auto* const found = std::ranges::find(kVerbs, name, &std::pair<Verb, std::string_view>::second);
  return found == kVerbs.end() ? std::nullopt : std::optional(found->first);
}

Result<Rules> Rules::make(std::vector<config::AccessRule> rules, Groups groups) {
  Rules out;
  out.rules_ = std::move(rules);
  out.groups_ = std::move(groups);
  for (std::size_t i = 0; i < out.rules_.size(); ++i) {
    const config::AccessRule& rule = out.rules_[i];
    unsigned verbs = 0;
    for (const std::string& name : rule.may) {
      const auto verb = verb_of(name);
      if (!verb) return fail(Code::kInvalidArgument, "unknown permission \"{}\"", name);
      verbs |= with_implied(*verb);
    }
    for (const std::string& text : rule.repositories) {
      KR_TRY(const RepositoryPattern pattern, RepositoryPattern::parse(text));
      for (const std::string& to : rule.to)
        out.grants_[to].push_back({.pattern = pattern, .is_everywhere = text == "**", .verbs = verbs, .rule = i});
    }
  }
  return out;
}

bool Rules::any_grant(std::string_view subject, const std::function<bool(const Grant&)>& use) const {
  std::vector<std::string_view> names{group_of(subject), subject == kAnyone ? "" : kAnyone};
  for (std::string_view rest = subject; !rest.empty();) {
    names.push_back(rest.substr(0, rest.find(' ')));
    rest.remove_prefix(std::min(names.back().size() + 1, rest.size()));
    if (const auto found = groups_.find(names.back()); found != groups_.end())
      names.insert(names.end(), found->second.begin(), found->second.end());
  }
  return std::ranges::any_of(names, [&](std::string_view name) {
    const auto found = grants_.find(name);
    return found != grants_.end() && std::ranges::any_of(found->second, use);
  });
}

const config::AccessRule* Rules::find(std::string_view subject, Verb verb, std::string_view repository) const {
  const config::AccessRule* rule = nullptr;
  any_grant(subject, [&](const Grant& grant) {
    if ((grant.verbs & bit(verb)) == 0 || !grant.pattern.matches(repository)) return false;
    rule = &rules_[grant.rule];
    return true;
  });
  return rule;
}

bool Rules::allow_somewhere(std::string_view subject, Verb verb) const {
  return any_grant(subject, [verb](const Grant& grant) { return (grant.verbs & bit(verb)) != 0; });
}

bool Rules::allow_everywhere(std::string_view subject, Verb verb) const {
  return any_grant(subject,
                   [verb](const Grant& grant) { return grant.is_everywhere && (grant.verbs & bit(verb)) != 0; });
}

}  // namespace kraken::access

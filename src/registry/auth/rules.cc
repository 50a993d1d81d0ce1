#include "src/registry/auth/rules.h"

#include <algorithm>
#include <array>
#include <set>

#include "src/base/text.h"
#include "src/core/repository_pattern.h"

namespace kraken::access {
namespace {

using http::Verb;

constexpr std::array<std::pair<Verb, std::string_view>, 7> kVerbs{{{Verb::kList, "list"},
                                                                   {Verb::kPull, "pull"},
                                                                   {Verb::kPush, "push"},
                                                                   {Verb::kOverwrite, "overwrite"},
                                                                   {Verb::kDelete, "delete"},
                                                                   {Verb::kAdmin, "admin"},
                                                                   {Verb::kPreheat, "preheat"}}};

constexpr std::size_t kMatchedBytesMax = 256;  // a longer name is invalid, and its handler rejects it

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
    case Verb::kAdmin:
      return bit(Verb::kAdmin) | bit(Verb::kPreheat);
    default:
      return bit(verb);
  }
}

/// With `admin`, a robot could renew its own token.
bool can_have(std::string_view subject, Verb verb) {
  return verb != Verb::kAdmin || !subject.starts_with(kRobotPrefix);
}

std::string_view group_of(std::string_view subject) {
  if (subject.starts_with("user:")) return "group:users";
  if (subject.starts_with("agent:")) return "group:agents";
  return {};
}

}  // namespace

std::vector<config::AccessRule> rules_of_new_cluster() {
  return {{.repositories = {"**"}, .to = {"group:agents"}, .may = {"pull"}}};
}

std::string_view name_of(Verb verb) { return kVerbs.at(static_cast<std::size_t>(verb)).second; }

std::optional<Verb> verb_of(std::string_view name) {
  const auto* const found = std::ranges::find(kVerbs, name, &std::pair<Verb, std::string_view>::second);
  return found == kVerbs.end() ? std::nullopt : std::optional(found->first);
}

Result<Rules> Rules::make(std::vector<config::AccessRule> rules, Groups groups, std::vector<config::Issuer> issuers) {
  Rules out;
  out.rules_ = std::move(rules);
  out.groups_ = std::move(groups);
  for (const config::Issuer& issuer : issuers) out.issuers_.emplace(subject_prefix(issuer), issuer);
  for (std::size_t i = 0; i < out.rules_.size(); ++i) {
    const config::AccessRule& rule = out.rules_[i];
    unsigned verbs = 0;
    for (const std::string& name : rule.may) {
      const auto verb = verb_of(name);
      if (!verb) return fail(Code::kInvalidArgument, "unknown permission \"{}\"", name);
      verbs |= with_implied(*verb);
    }
    for (const std::string& pattern : rule.repositories) KR_CHECK(RepositoryPattern::parse(pattern));
    for (const std::string& to : rule.to) {
      const std::string name = escape_name(to);
      const bool is_pattern = name.contains('*') && out.issuer_of(name) != nullptr;
      Grantee& grantee = is_pattern ? out.by_pattern_[out.user_patterns_.add_glob(name)] : out.by_name_[name];
      grantee.name = name;
      for (const std::string& pattern : rule.repositories) {
        const PatternSet::Id id = grantee.repositories.add(pattern);
        grantee.grants[id].push_back({.verbs = verbs, .rule = i});
        if (pattern == "**") grantee.everywhere = id;
      }
    }
  }
  return out;
}

const config::Issuer* Rules::issuer_of(std::string_view subject) const {
  const auto found = std::ranges::find_if(issuers_, [&](const auto& one) { return subject.starts_with(one.first); });
  return found == issuers_.end() ? nullptr : &found->second;
}

std::vector<const Rules::Grantee*> Rules::grantees_of(std::string_view subject) const {
  std::vector<const Grantee*> out;
  const auto add = [&](std::string_view name) {
    if (const auto found = by_name_.find(name); found != by_name_.end()) out.push_back(&found->second);
  };
  const config::Issuer* const issuer = issuer_of(subject);
  if (issuer == nullptr || !issuer->admits_strangers()) add(group_of(subject));
  if (subject != kAnyone) add(kAnyone);
  if (issuer != nullptr)
    for (const PatternSet::Id id : user_patterns_.matches(subject.substr(0, subject.find(' '))))
      out.push_back(&by_pattern_.at(id));
  for (const std::string_view name : split(subject, ' ')) {
    add(name);
    if (const auto found = groups_.find(name); found != groups_.end()) std::ranges::for_each(found->second, add);
  }
  return out;
}

const config::AccessRule* Rules::find(std::string_view subject, Verb verb, std::string_view repository) const {
  if (!can_have(subject, verb)) return nullptr;
  for (const Grantee* grantee : grantees_of(subject)) {
    const auto rule_at = [&](PatternSet::Id pattern) -> const config::AccessRule* {
      for (const Grant& grant : grantee->grants.at(pattern))
        if ((grant.verbs & bit(verb)) != 0) return &rules_[grant.rule];
      return nullptr;
    };
    if (const auto* rule = grantee->everywhere ? rule_at(*grantee->everywhere) : nullptr) return rule;
    if (repository == http::kEveryRepository) continue;
    for (const PatternSet::Id pattern : grantee->repositories.matches(repository.substr(0, kMatchedBytesMax)))
      if (const auto* rule = rule_at(pattern)) return rule;
  }
  return nullptr;
}

bool Rules::allow(std::string_view subject, Verb verb, std::string_view repository) const {
  if (find(subject, verb, repository) != nullptr) return true;
  const auto own = own_rules_of(subject);
  return own && own->allow(subject, verb, repository);
}

bool is_delegable(std::string_view pattern) {
  return pattern == "**" || (pattern.ends_with("/**") && pattern.find('*') == pattern.size() - 2);
}

bool Rules::administers(std::string_view subject, std::string_view pattern) const {
  if (!pattern.contains('*')) return allow(subject, Verb::kAdmin, pattern);
  return std::ranges::any_of(patterns(subject, Verb::kAdmin), [&](std::string_view own) {
    return is_delegable(own) && pattern.starts_with(own.substr(0, own.size() - 2));
  });
}

Subject Rules::narrowed(Subject subject) const {
  std::set<std::string> seen;
  std::erase_if(subject.groups, [&](const std::string& group) {
    return (!by_name_.contains(group) && group != kGroupsOmitted) || !seen.insert(group).second;
  });
  return subject;
}

std::vector<std::string> Rules::patterns(std::string_view subject, Verb verb) const {
  if (!can_have(subject, verb)) return {};
  std::set<std::size_t> rules;
  for (const Grantee* grantee : grantees_of(subject))
    for (const auto& [pattern, grants] : grantee->grants)
      for (const Grant& grant : grants)
        if ((grant.verbs & bit(verb)) != 0) rules.insert(grant.rule);
  std::vector<std::string> out;
  if (const auto own = own_rules_of(subject)) out = own->patterns(subject, verb);
  for (const std::size_t rule : rules) std::ranges::copy(rules_[rule].repositories, std::back_inserter(out));
  return out;
}

std::set<std::string> Rules::patterns_granted_to(std::string_view subject) const {
  std::set<std::string> out;
  for (const Grantee* grantee : grantees_of(subject)) {
    if (grantee->name != subject && (grantee->name == kAnyone || grantee->name == group_of(subject))) continue;
    for (const auto& [pattern, grants] : grantee->grants)
      for (const Grant& grant : grants)
        std::ranges::copy(rules_[grant.rule].repositories, std::inserter(out, out.end()));
  }
  return out;
}

bool Rules::allow_somewhere(std::string_view subject, Verb verb) const { return !patterns(subject, verb).empty(); }

bool Rules::allow_everywhere(std::string_view subject, Verb verb) const {
  return allow(subject, verb, http::kEveryRepository);
}

bool Rules::is_stranger(std::string_view subject) const {
  const config::Issuer* const issuer = issuer_of(subject);
  return issuer != nullptr && issuer->admits_strangers() &&
         std::ranges::all_of(grantees_of(subject), [](const Grantee* one) { return one->name == kAnyone; });
}

bool Rules::applies(const config::AccessRule& rule, std::string_view subject) const {
  return std::ranges::any_of(
      grantees_of(subject), [&](const Grantee* one) { return std::ranges::contains(rule.to, one->name, escape_name); });
}

}  // namespace kraken::access

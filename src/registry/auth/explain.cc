#include "src/registry/auth/explain.h"

namespace kraken::access {
namespace {

using config::AccessRule;
using http::Verb;

/// What of the question the rule does not fit.
std::vector<std::string> missing(const AccessRule& rule, const Rules& rules, const std::string& subject, Verb verb,
                                 const std::string& repository) {
  // A rule with two of its three parts replaced by what fits all.
  const auto fits = [](const AccessRule& part, const std::string& who, Verb what, const std::string& where) {
    const auto alone = Rules::make({part});
    return alone && alone->allow(who, what, where);
  };
  std::vector<std::string> out;
  if (!fits({rule.repositories, {"anyone"}, {"pull"}}, subject, Verb::kPull, repository))
    out.push_back(repository + " does not match its repositories");
  if (!rules.applies(rule, subject)) out.push_back("it does not apply to " + subject);
  if (!fits({{"**"}, {"anyone"}, rule.may}, subject, verb, repository))
    out.push_back(fmt::format("it does not allow {}", name_of(verb)));
  return out;
}

std::string text_of(const AccessRule& rule) {
  return fmt::format("{{repositories: [{}], to: [{}], may: [{}]}}", fmt::join(rule.repositories, ", "),
                     fmt::join(rule.to, ", "), fmt::join(rule.may, ", "));
}

}  // namespace

Explanation explain(const Rules& rules, const std::string& subject, Verb verb, const std::string& repository) {
  const std::string asked = fmt::format("{} {} {}", subject, name_of(verb), repository);
  if (const AccessRule* const rule = rules.find(subject, verb, repository); rule != nullptr)
    return {.is_allowed = true, .lines = {"yes: " + asked, "allowed by rule " + text_of(*rule)}};
  const AccessRule* nearest = nullptr;
  std::vector<std::string> lacks;
  for (const AccessRule& rule : rules.all()) {
    auto found = missing(rule, rules, subject, verb, repository);
    if (nearest != nullptr && found.size() >= lacks.size()) continue;
    nearest = &rule;
    lacks = std::move(found);
  }
  Explanation out{.is_allowed = false, .lines = {"no: " + asked}};
  if (nearest != nullptr) {
    out.lines.push_back("the closest rule is " + text_of(*nearest));
    out.lines.push_back(fmt::format("but {}", fmt::join(lacks, ", and ")));
  }
  return out;
}

}  // namespace kraken::access

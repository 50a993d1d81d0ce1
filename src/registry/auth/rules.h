#pragma once
// Who may do what with which repository. Rules add up, and only rules count: none takes a right away, and nobody has
// one that no rule gives. Threads: constant once made.

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "config/access.h"
#include "http/need.h"
#include "src/core/pattern_set.h"
#include "src/registry/auth/subject.h"

namespace kraken::access {

/// "pull".
std::string_view name_of(http::Verb verb);
std::optional<http::Verb> verb_of(std::string_view name);

/// Who is in which groups, as rules name both: "user:alice", ["group:team-a"].
using Groups = std::map<std::string, std::vector<std::string>, std::less<>>;
/// What a cluster starts with if its configuration has no rules: agents may pull.
std::vector<config::AccessRule> rules_of_new_cluster();

/// Whether the pattern is "**" or "PREFIX/**", so that it contains exactly the patterns that start like it.
bool is_delegable(std::string_view pattern);

class Rules {
 public:
  /// None: nobody has a right.
  static Result<Rules> make(std::vector<config::AccessRule> rules, Groups groups = {},
                            std::vector<config::Issuer> issuers = {});

  /// A rule that lets `subject` do that, or null. `repository` may be http::kEveryRepository.
  const config::AccessRule* find(std::string_view subject, http::Verb verb, std::string_view repository) const;
  bool allow(std::string_view subject, http::Verb verb, std::string_view repository) const;
  /// Whether it has `admin` on every repository that the pattern or name can match.
  bool administers(std::string_view subject, std::string_view pattern) const;
  /// Without the groups that no rule names.
  Subject narrowed(Subject subject) const;
  /// Whether there is a repository with which it may do that.
  bool allow_somewhere(std::string_view subject, http::Verb verb) const;
  /// Whether it may do so with all there is, named or not: "**".
  bool allow_everywhere(std::string_view subject, http::Verb verb) const;
  /// The repository patterns on which it has that permission.
  std::vector<std::string> patterns(std::string_view subject, http::Verb verb)
      const;  /// The patterns of all rules that name it or one of its groups, other than the built-in ones.
  std::set<std::string> patterns_granted_to(std::string_view subject) const;
  /// Whether it is a customer of a shared issuer whom no rule names.
  bool is_stranger(std::string_view subject) const;
  /// Whether the rule's `to` covers it.
  bool applies(const config::AccessRule& rule, std::string_view subject) const;
  const std::vector<config::AccessRule>& all() const { return rules_; }

  /// Further rules of one subject, or null. `find` does not consult them.
  std::function<std::shared_ptr<const Rules>(std::string_view subject)> own_rules_of = [](std::string_view) {
    return nullptr;
  };

 private:
  struct Grant {
    unsigned verbs;    // a bit for each
    std::size_t rule;  // index in rules_
  };
  /// What one entry of `to` was granted.
  struct Grantee {
    std::string name;
    PatternSet repositories;
    std::map<PatternSet::Id, std::vector<Grant>> grants;
    std::optional<PatternSet::Id> everywhere;  // the ID of "**"
  };

  const config::Issuer* issuer_of(std::string_view subject) const;
  std::vector<const Grantee*> grantees_of(std::string_view subject) const;

  std::vector<config::AccessRule> rules_;
  std::map<std::string, Grantee, std::less<>> by_name_;
  PatternSet user_patterns_;
  std::map<PatternSet::Id, Grantee> by_pattern_;
  Groups groups_;
  std::map<std::string, config::Issuer, std::greater<>>
      issuers_;  // by subject prefix; of nested ones, the longer first
};

}  // namespace kraken::access

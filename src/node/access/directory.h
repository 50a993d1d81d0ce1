#pragma once
// The cluster's own users, groups and rights, besides those in each node's configuration: what `kraken user`, `group`
// and `grant` write. Each is a setting that all nodes know (src/node/metadata/setting_kinds.h), named and read here.
// Threads: constant once made.

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "config/access.h"
#include "src/net/trust.h"
#include "src/node/metadata/settings.h"
#include "src/registry/auth/htpasswd.h"
#include "src/registry/auth/rules.h"

namespace kraken::access {

class Directory {
 public:
  using Settings = std::vector<metadata::Setting>;  // those below metadata::kRightsPrefix

  /// Nothing is known yet: nobody has a right by default.
  Directory() = default;
  /// What cannot be read is left out, and logged: it gives nobody a right.
  static Directory of(const Settings& settings);

  // Their names. kInvalidArgument: what is wrong with the words.
  static Result<std::string> user(const std::string& name);                             // its value: a bcrypt hash
  static Result<std::string> member(const std::string& group, const std::string& who);  // its value: ""
  static Result<std::string> rule(const config::AccessRule& one);  // with one `repositories` and one `to`; text_of(may)
  static std::string text_of(const std::vector<std::string>& may);
  static std::vector<std::string> may_of(std::string_view text);
  /// Whether the setting is a rule for the subject, or its membership of a group.
  static bool is_about(std::string_view name, const std::string& subject);

  const Htpasswd& users() const { return users_; }
  const Groups& groups() const { return groups_; }
  const std::vector<config::AccessRule>& rules() const { return rules_; }
  const net::Revocations& revocations() const { return revocations_; }
  /// Whether the cluster's first rules are among `rules`, or were revoked.
  bool has_only_rules() const { return has_only_rules_; }
  /// The same on two nodes that know the same.
  const std::string& state() const { return state_; }

 private:
  Result<> take(std::string_view name, const std::string& value);

  Htpasswd users_;
  Groups groups_;
  net::Revocations revocations_;
  std::vector<config::AccessRule> rules_;
  bool has_only_rules_ = true;
  std::string state_;
};

/// The names and values of the settings that hold these rules. REQUIRES: each has one pattern and one subject.
std::map<std::string, std::string> settings_of_rules(const std::vector<config::AccessRule>& rules);

/// Stores the rules as grants, unless the cluster has had its first rules. Nodes may call it at the same time, and
/// repeat it after a failure.
net::Task<> store_first_rules(metadata::Settings settings, std::vector<config::AccessRule> rules);

}  // namespace kraken::access

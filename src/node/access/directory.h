#pragma once
// The users, groups, rules and revocations of a policy's snapshot, in the form that the gate checks.
// Threads: constant once made.

#include <string>
#include <vector>

#include "config/access.h"
#include "src/net/trust.h"
#include "src/node/metadata/settings.h"
#include "src/node/policy/snapshot.h"
#include "src/registry/auth/htpasswd.h"
#include "src/registry/auth/rules.h"

namespace kraken::access {

class Directory {
 public:
  /// Nothing is known yet: nobody has a right by default.
  Directory() = default;
  /// What cannot be read gives nobody a right.
  static Directory of(const policy::Snapshot& snapshot);

  /// With those of access.htpasswd, which take precedence unless a document has taken them over.
  Htpasswd users(const Htpasswd& file = {}) const { return replacing_.with(file).with(users_); }
  const Groups& groups() const { return groups_; }
  const std::vector<config::AccessRule>& rules() const { return rules_; }
  const net::Revocations& revocations() const { return revocations_; }
  /// Whether the cluster's first rules are among `rules`, or were revoked.
  bool has_only_rules() const { return has_only_rules_; }
  /// The same on two nodes that have the same rows.
  const std::string& state() const { return state_; }

 private:
  Htpasswd users_, replacing_;
  Groups groups_;
  net::Revocations revocations_;
  std::vector<config::AccessRule> rules_;
  bool has_only_rules_ = true;
  std::string state_;
};

/// Stores the rules as grants, unless the cluster has had its first rules. Nodes may call it at the same time, and
/// repeat it after a failure.
net::Task<> store_first_rules(metadata::Settings settings, std::vector<config::AccessRule> rules);

}  // namespace kraken::access

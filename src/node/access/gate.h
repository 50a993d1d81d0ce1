#pragma once
// A node's permission rule. It authenticates, authorizes and audits each request before its handler runs, so a denial
// reveals nothing about what exists. Threads: any.

#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "config/access.h"
#include "http/rules.h"
#include "src/base/problems.h"
#include "src/net/workers.h"
#include "src/node/access/audit.h"
#include "src/node/access/decision.h"
#include "src/node/access/directory.h"
#include "src/registry/auth/explain.h"

namespace kraken::access {

/// The caller's subject, for handlers and for the node that a request is forwarded to. Believed only from nodes.
inline constexpr const char* kSubjectHeader = "Kraken-Subject";

/// kInvalidArgument if the users file or an issuer's CA file cannot be used. Blocks.
Result<> check_files(const config::Access& access);

/// Whether the caller is an agent that checks its own clients' pull secrets.
bool checks_pull_secrets(const http::Operation& operation);

/// Whether a node has forwarded the request for a client. REQUIRES: it comes from a node.
bool is_for_client(const http::Operation& operation);

class Gate {
 public:
  /// kInvalidArgument if `access` is invalid, or the certificate is not a node's. `pool` outlives it. Blocks.
  static Result<std::shared_ptr<Gate>> open(const config::Access& access,
                                            std::shared_ptr<const net::Certificates> certificates, net::FilePool& pool);

  /// The gate outlives it.
  http::Rule rule();
  /// Sets the operation's subject, permissions and audit entry. kUnavailable until `share` was called, except for nodes
  /// and public routes.
  net::Task<http::Refusal> judge(http::Operation& operation, Source source);
  net::Task<> audit_pulls(std::span<const TimedPull> pulls) { return audit_.add_pulls(policy()->config.audit, pulls); }
  /// The repository patterns that the caller may list. REQUIRES: `judge` admitted the request.
  net::Task<std::vector<std::string>> listable(const http::Operation& operation, Source source);

  struct Login {
    Token token;
    std::optional<http::Answer> refusal;
    std::optional<Token> credential = std::nullopt;  // to use instead of the issuer's token that the caller has shown
  };
  /// A token for the permitted part of `asked`. Its subject comes from Basic authentication, or else from `login`
  /// ("user:password"), and is anonymous without either. `agent` is as in Source.
  net::Task<Login> log_in(const http::Operation& operation, std::string login, std::vector<Scope> asked,
                          std::string agent = {});
  const Tokens& tokens() const { return authenticator_.tokens(); }
  Robots& robots() { return authenticator_.robots(); }
  const Authenticator& authenticator() const { return authenticator_; }
  std::vector<config::Issuer> issuers() const { return policy()->config.issuers; }
  bool has_issuer(std::string_view subject) const;
  /// Whether the caller of a permitted request administers some repository.
  bool administers_any(const http::Operation& operation) const;
  /// Whether the subject gets groups from its issuer.
  bool has_issuer_groups(std::string_view subject) const;
  /// Whether the subject has a password, a robot token or an issuer.
  bool knows(const std::string& subject);
  void set_disabled(const std::string& subject, bool is_disabled);
  /// Rejects what a node gave for the subject's issuer tokens until then. None: nothing.
  void end_logins(const std::string& subject, std::optional<WallTime> until);
  std::set<std::string> patterns_granted_to(std::string_view subject) const {
    return policy()->rules.patterns_granted_to(subject);
  }

  /// Whether a repository needs a pull secret, so that only agents which check those may read it. Set it before the
  /// first request.
  std::function<bool(std::string_view repository)> needs_pull_secret = [](std::string_view) { return false; };

  /// Applies the configuration, except its rules, which come through `share`. An error changes nothing. Blocks.
  Result<> take(const config::Access& access);
  /// Applies the users, permissions and revocations of the policy.
  void share(Directory directory);
  /// The rules that the cluster starts with, which apply until they are stored. Precedes `share`. A configuration with
  /// rules of its own ends them for good.
  void set_first_rules(std::vector<config::AccessRule> rules);
  std::vector<config::AccessRule> first_rules() const;
  /// Must precede any other change of the stored rules. kUnavailable until the first rules are known.
  net::Task<> store_first_rules(metadata::Settings settings) const;
  /// Reads the users file again, keeping the previous users if it is invalid, and probes the audit log. Blocks.
  void refresh();
  /// A worker that refreshes every ten seconds, and renews the keys of issuers.
  net::Worker watch(net::FilePool& pool);

  /// Directory::state of what was shared; "" before that.
  std::string shared_state() const { return policy()->shared_state; }
  bool is_in_users_file(const std::string& user) const;
  std::vector<std::string> users_of_file() const;
  bool is_disabled(const std::string& subject) const;
  Explanation explain(const std::string& subject, http::Verb verb, const std::string& repository) const;

 private:
  net::Task<void> refresh_all(net::FilePool& pool);
  /// Replaced as a whole, so that a request sees one consistent version.
  struct Policy {
    config::Access config;
    Rules rules;
    std::string shared_state;
  };

  Gate(std::shared_ptr<const net::Certificates> certificates, net::FilePool& pool);
  std::shared_ptr<const Policy> policy() const;
  /// REQUIRES for these two: changing_ is held.
  Result<Policy> make_policy(const config::Access& access) const;
  void publish(Policy policy);
  RaisedProblems find_problems() const;
  Realm realm(const Policy& policy);
  /// Drops unused groups, and rejects a disabled subject.
  void vet(Caller& caller, const Rules& rules) const;
  void restrict_to(http::Operation& operation, std::shared_ptr<const Rules> rules, Caller caller) const;

  const std::shared_ptr<const net::Certificates> certificates_;
  Authenticator authenticator_;
  Audit audit_;

  mutable std::mutex changing_;  // guards the next four; taken before mutex_
  Htpasswd file_;
  std::string file_error_;
  Directory directory_;
  std::optional<std::vector<config::AccessRule>> first_rules_;  // none: not known yet

  mutable std::mutex mutex_;
  std::shared_ptr<const Policy> policy_;
  std::set<std::string> disabled_;
  std::map<std::string, WallTime> logins_ended_;

  ProblemCheck problems_{[this] { return find_problems(); }};
};

}  // namespace kraken::access

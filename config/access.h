#pragma once
// The section `access`: who logs in, and who may do what (docs/guides/access.md). Threads: plain values.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "config/fields_fwd.h"
#include "src/base/clock.h"
#include "src/base/error.h"

namespace kraken::config {

/// Rules add up: none takes away what another gives.
struct AccessRule {
  std::vector<std::string> repositories;  // patterns: RepositoryPattern
  std::vector<std::string> to;            // "anyone", "user:NAME", "agent:LABEL", "robot:NAME", "group:NAME"
  std::vector<std::string> may;           // "list", "pull", "push", "overwrite", "delete", "admin", "preheat"
  friend bool operator==(const AccessRule&, const AccessRule&) = default;
};

/// Somebody else's token service. What it says of a user counts here as a login does.
struct Issuer {
  std::string issuer;                   // `iss` of its tokens
  std::string audience;                 // `aud`
  std::string jwks;                     // file or address of its public keys
  std::string certificates;             // file: who may have signed a certificate that a token brings along
  std::vector<std::string> algorithms;  // RS256, ES256
  std::string user = "sub";             // the claim that names the user
  std::string groups;                   // the claim that lists his groups; "": he has none
  std::string realm;                    // where clients are sent for a token; "": to this node
  std::string discovery = {};           // URL of the OpenID configuration, which gives the URL of the keys
  std::string ca = {};                  // file: the only CAs trusted when keys are fetched
  std::string token_file = {};          // bearer token sent when keys are fetched
  using Lists = std::map<std::string, std::vector<std::string>>;
  Lists claims = {};                            // each claim must match one of its patterns
  Lists group_map = {};                         // the issuer's group -> local groups; if set, other groups are ignored
  std::string client_id = {};                   // for `kraken login --sso`
  std::string scopes = {};                      // that it requests; empty: the usual ones
  std::string client_secret = {};               // that it sends; nodes publish it
  std::optional<Duration> login_lifetime = {};  // of the credential that a node gives for a token

  /// Whether members of the public can get an accepted token: a well-known shared issuer, and no required claims.
  bool admits_strangers() const;
  friend bool operator==(const Issuer&, const Issuer&) = default;
};

struct Access {
  bool open = false;     // other hosts may do everything without a login
  bool enabled = false;  // also without any of the next three: users and rights are the cluster's own
  std::string htpasswd;
  std::vector<AccessRule> rules;
  std::vector<Issuer> issuers;
  std::string realm;
  struct Audit {
    std::string file;
    bool required = false;
    bool pulls = false;
  } audit;
  /// No YAML key: there are logins although none of `enabled`, `htpasswd`, `rules` and `issuers` was set (exposure.h).
  bool is_implied = false;

  /// Whether there are logins.
  bool is_on() const { return enabled || !htpasswd.empty() || !rules.empty() || !issuers.empty(); }
};

/// Whether a rule has `admin` on a pattern other than "**".
bool has_pattern_admin(const std::vector<AccessRule>& rules);

/// kInvalidArgument: which of its words is none.
Result<> check(const AccessRule& rule);
Fields fields(AccessRule& rule);
Binding binding_of(std::vector<AccessRule>& rules);

}  // namespace kraken::config

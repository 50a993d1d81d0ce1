#pragma once
// An agent's http::Guard. In a cluster with access control, local clients act with the agent's permissions and all
// others with their own. In any other cluster it admits everything. Threads: any loop.

#include <functional>

#include "config/config.h"
#include "http/guard.h"
#include "http/router.h"
#include "src/agent/access/peer_access.h"
#include "src/agent/access/reviewer.h"
#include "src/agent/access/secret_reviewer.h"
#include "src/agent/names/named_blobs.h"
#include "src/net/certificates.h"

namespace kraken::agent {

class ClientGuard final : public http::Guard {
 public:
  /// All outlive the guard.
  struct Deps {
    Cluster& cluster;
    const net::Certificates& certificates;
    const PeerAccess& peer_access;
    NamedBlobs& names;
    registry::Aliases& aliases;
    registry::Mirrors& mirrors;
    std::function<bool(const Digest&)> is_cached;
  };

  ClientGuard(const config::AgentConfig::Agent& config, Deps deps);

  net::Task<Verdict> judge(http::RequestHead& head, const http::Way& way, http::Need need) override;
  /// For a handler that serves content which its path does not name. REQUIRES: judge() admitted `head`.
  net::Task<void> check_blob(const http::RequestHead& head, Digest digest);
  const config::HostList& trusted_networks() const { return trusted_networks_; }

 private:
  bool is_on() const;
  bool is_local(const http::RequestHead& head) const;
  /// `secret` says which registry the client has named.
  net::Task<Verdict> admit(http::RequestHead& head, const http::Way& way, http::Need need,
                           access::SecretReview secret = {});
  /// None if the repository needs no pull secret.
  net::Task<std::optional<Verdict>> check_pull_secret(const http::RequestHead& head, http::Need need,
                                                      access::SecretReview secret);
  net::Task<Verdict> check_content(const http::RequestHead& head, http::Need need, bool is_exempt);
  net::Task<void> confirm(std::string repository, Digest digest, bool is_exempt);
  net::Task<void> relay_token(http::Exchange& exchange);
  friend void add_token_route(http::Router& router, ClientGuard& guard);

  const Deps deps_;
  const bool authenticates_local_;  // agent.access: user
  const config::HostList trusted_networks_;
  Reviewer reviewer_;
  SecretReviewer secrets_{deps_.cluster};
  const MonotonicTime started_ = system_clock().monotonic();
};

/// /token, which a node answers. The guard outlives the router.
void add_token_route(http::Router& router, ClientGuard& guard);

}  // namespace kraken::agent

#pragma once
// An agent's rules. In a cluster with access control, trusted clients act with the agent's permissions and all others
// with their own. In an open cluster it admits everybody, and in any other only its host. Threads: any loop.

#include <functional>

#include "config/config.h"
#include "config/host_list.h"
#include "http/router.h"
#include "http/rules.h"
#include "src/agent/access/cluster_terms.h"
#include "src/agent/access/local_users.h"
#include "src/agent/access/peer_access.h"
#include "src/agent/access/reviewer.h"
#include "src/agent/access/secret_reviewer.h"
#include "src/agent/names/named_blobs.h"
#include "src/net/certificates.h"

namespace kraken::agent {

class ClientGuard {
 public:
  /// All outlive the guard.
  struct Deps {
    Cluster& cluster;
    const net::Certificates& certificates;
    const PeerAccess& peer_access;
    const ClusterTerms& terms;
    const http::OwnNames& own_names;
    const LocalUsers& local_users;
    NamedBlobs& names;
    registry::Aliases& aliases;
    registry::Mirrors& mirrors;
    config::HostList trusted_proxies;
    std::function<bool(const Digest&)> is_cached;
    std::function<void()> report_soon;  // sends a heartbeat
  };

  ClientGuard(const config::AgentConfig::Agent& config, Deps deps);

  /// The guard outlives them.
  http::Rules rules();
  /// For a handler that serves content which its path does not name. REQUIRES: the rules admitted `operation`.
  net::Task<void> check_blob(const http::Operation& operation, Digest digest);
  const config::HostList& trusted_networks() const { return trusted_networks_; }

 private:
  enum class Client : std::uint8_t {
    kTrusted,       // one of LocalUsers, or in agent.trusted_networks
    kOtherAccount,  // of this host
    kRemote,
  };

  bool is_on() const;
  Client client_of(const http::Operation& operation) const;
  bool goes_by_address(const http::Operation& operation) const;
  bool is_shut_out(const http::Operation& operation) const;
  bool is_own(const http::Operation& operation) const;
  bool is_exempt(const http::Operation& operation) const;
  /// Applies while access control is on, except to public routes.
  http::Rule rule(std::function<bool(const http::Operation&)> applies,
                  net::Task<http::Refusal> (ClientGuard::*decide)(http::Operation&));
  net::Task<http::Refusal> await_heartbeat(http::Operation& operation);
  net::Task<http::Refusal> await_terms(http::Operation& operation);
  net::Task<http::Refusal> shut_out(http::Operation& operation);
  net::Task<http::Refusal> refuse_credentials(http::Operation& operation);
  net::Task<http::Refusal> hide_names(http::Operation& operation);
  net::Task<http::Refusal> check_pull_secret(http::Operation& operation);
  net::Task<http::Refusal> check_permission(http::Operation& operation);
  net::Task<http::Refusal> check_membership(http::Operation& operation);
  net::Task<void> relay_token(http::Exchange& exchange);
  friend void add_token_route(http::Router& router, ClientGuard& guard);

  const Deps deps_;
  const bool authenticates_local_;  // agent.access: user
  const config::HostList trusted_networks_;
  const config::HostList trusted_accounts_;  // those of them that also cover this host's accounts
  Reviewer reviewer_;
  SecretReviewer secrets_{deps_.cluster};
  const MonotonicTime started_ = system_clock().monotonic();
};

/// /token, which a node answers. The guard outlives the router.
void add_token_route(http::Router& router, ClientGuard& guard);

}  // namespace kraken::agent

#pragma once
// Decides which agents may enroll, and issues their certificates. A certificate names the agent's host and addresses,
// and is signed by the CA for agents in this node's tls.dir. Threads: any loop.

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "http/rules.h"
#include "src/api/messages/join.h"
#include "src/base/ttl_cache.h"
#include "src/core/join_token.h"
#include "src/net/certificates.h"
#include "src/net/event.h"
#include "src/net/workers.h"
#include "src/node/access/agent_names.h"
#include "src/node/access/join_tokens.h"
#include "src/registry/auth/guesses.h"

namespace kraken::net {
class FilePool;
}

namespace kraken::access {

class Joining {
 public:
  struct Options {
    std::string folder;         // tls.dir
    std::string shared_secret;  // "": agents join by tokens alone
    /// The addresses of all nodes, which no agent's certificate may contain.
    std::function<std::vector<std::string>()> node_addresses = nullptr;
    Duration grace{};                                             // enrollment.grace
    Duration lifetime_max{};                                      // enrollment.certificate_lifetime_max
    std::function<bool()> has_revocations = [] { return true; };  // false until the node has loaded them
    /// Prints the install script for new hosts. "": this node serves none.
    std::function<std::string()> install_command = [] { return std::string(); };
  };
  /// All of them outlive it. `loop`: where agents wait for their turn.
  Joining(const Options& options, std::shared_ptr<const net::Certificates> certificates, metadata::Settings settings,
          net::FilePool& pool, net::Executor loop);

  /// The authority that has signed this node's certificate: by it agents know this cluster. kUnsupported: the node has
  /// none.
  Result<net::Certificates::Root> authority() const;
  std::string install_command() const { return install_command_(); }

  /// Repeating it with the same key is harmless, and costs a token nothing. kDenied, kInvalidArgument: it would be in
  /// vain. kUnsupported: another node may do it. kOverloaded, kUnavailable: later.
  net::Task<api::AgentCertificate> join(api::AgentJoin asked, std::string address,
                                        std::shared_ptr<http::AuditEntry> audit = nullptr);

  /// The trusted CAs in PEM, and the fingerprint of the agent CA ("" without one). Agents renew when either changes.
  std::string authorities() const;
  net::Task<std::string> issuer() const;

  /// Notes the certificate of a running agent. One that was issued by hand has not reserved its name by enrolling.
  void observe(const net::PeerCertificate& certificate);

  JoinTokens& tokens() { return tokens_; }
  /// Adds the workers that reserve the observed names, and that forget what has ended.
  void add_workers(net::WorkerScope& scope);

 private:
  net::Task<void> reserve_next();
  net::Task<void> forget_ended();
  /// As whom somebody may join.
  struct Right {
    std::string label;
    std::string by;                // for the log
    std::string token = {};        // the id of one that loses a use; "": none does
    std::string proof = {};        // for one who has to know that we have the shared secret too
    bool replaces = false;         // another host that has the name
    std::string expired_key = {};  // of an expired certificate that is being renewed
  };
  net::Task<api::AgentCertificate> in_turn(api::AgentJoin asked, std::string address,
                                           std::shared_ptr<http::AuditEntry> audit);
  net::Task<Right> right_of(const api::AgentJoin& asked, std::string address);
  Result<Right> right_of_certificate(const api::AgentJoin& asked) const;
  net::Task<void> settle(const Right& right, const std::string& key, WallTime until);
  Result<net::TlsFiles> agents_authority() const;
  std::vector<std::string> addresses_for(const api::AgentJoin& asked, const std::string& source) const;
  net::Task<void> reserve(std::string name, AgentNames::Holder holder);

  const std::string folder_;
  const Duration grace_;
  const Duration lifetime_max_;
  const std::function<bool()> has_revocations_;
  const std::function<std::vector<std::string>()> node_addresses_;
  const std::function<std::string()> install_command_;
  const std::unique_ptr<const SharedSecret> shared_;  // null: there is none
  const std::shared_ptr<const net::Certificates> certificates_;
  net::FilePool& pool_;
  const net::Executor loop_;
  JoinTokens tokens_;
  AgentNames names_;
  Guesses guesses_;
  net::Semaphore turns_;  // on loop_

  TtlCache<bool> reserved_{CacheKind::kReservedKeys};  // by key
  std::mutex mutex_;
  std::map<std::string, AgentNames::Holder> observed_;  // guarded by mutex_
  net::Event has_observed_;
};

}  // namespace kraken::access

#pragma once
// New certificates: the cluster's authority, what it signs, and what its authority for agents signs. All in PEM.
// Threads: any; making a key takes a millisecond.

#include <string>
#include <vector>

#include "src/base/clock.h"
#include "src/net/tls.h"

namespace kraken::net {

struct Issued {
  std::string certificate;
  std::string key;
};

/// An authority of its own, for one cluster.
Result<Issued> make_authority(const std::string& cluster, const std::string& passphrase, Duration lifetime,
                              WallTime now);

struct CertificateRequest {
  std::string role;                // "node", "agent", "client"
  std::string label;               // of the node, host or person
  std::vector<std::string> hosts;  // names and addresses under which it is dialled; none: it serves nobody
  Duration lifetime{};
  std::string key = {};  // to be certified again; empty: a new one
};
/// Signed by that authority, for its cluster, and not longer than the authority lives.
Result<Issued> issue(const TlsFiles& authority, const CertificateRequest& request, WallTime now);

// ---- for agents that ask for theirs themselves: the key never leaves them

/// An authority below that one, whose certificates are good for agents of the cluster alone (chain.h).
Result<Issued> make_agents_authority(const TlsFiles& authority, Duration lifetime, WallTime now);

Result<std::string> make_key();
/// Asks for a certificate of that key, which signs the request (PKCS #10). No two are the same.
Result<std::string> ask_for_certificate(const PemFile& key);
/// SHA-256 of the key that has signed the request, hexadecimal. kInvalidArgument: none has, or none of P-256.
Result<std::string> key_of_request(const std::string& request);

struct AgentCertificate {
  std::string request;                 // of `ask_for_certificate`
  std::string label;                   // the agent's host
  std::vector<std::string> addresses;  // IP addresses at which it serves
  Duration lifetime{};
};
/// A client and server certificate whose only DNS name is config::kAgentsName. With the certificate of the authority
/// behind it.
Result<std::string> issue_agent(const TlsFiles& agents_authority, const AgentCertificate& wanted, WallTime now);

}  // namespace kraken::net

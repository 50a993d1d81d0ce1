#pragma once
// How agents and nodes get their certificates, and the tokens that admit agents. Certificates and keys are in PEM.
// Threads: plain values.

#include <optional>
#include <vector>

#include "src/base/message.h"

namespace kraken::api {

struct Authority {
  std::string authority{};    // the CA by which others know this cluster
  std::string authorities{};  // that agents are to trust
  std::string issuer{};       // the fingerprint of the CA for agents
  void fields(this auto& s, auto each) { KR_ADDED(authority) KR_SPARSE(authorities, issuer) }
};

/// An agent shows a token with its secret, a proof of the shared secret, or its certificate with a signature.
struct AgentJoin {
  std::string request{};  // for a certificate
  std::string label{};
  std::vector<std::string> addresses{};
  std::string token{}, secret{};
  std::string proof{};
  std::string certificate{}, signature{};  // the signature is of `request`, in base64
  void fields(this auto& s, auto each) {
    KR_SPARSE(request, label, addresses, token, secret, proof, certificate, signature)
  }
};

struct AgentCertificate {
  std::string certificate{};  // with its chain
  std::string authorities{};  // that the agent is to trust
  std::string proof{};        // that the node knows the shared secret, if the agent has proved that
  void fields(this auto& s, auto each) { KR_ADDED(certificate, authorities, proof) }
};

struct NodeJoin {
  std::string label{}, nonce{}, proof{};
  void fields(this auto& s, auto each) { KR_ADDED(label, nonce, proof) }
};

struct NodeKeys {
  std::string label{}, founder{}, proof{};
  bool had_authority = true;        // only an explicit "no" lets the first node create a CA
  std::optional<std::string> ca{};  // none: the node has no keys
  std::string ca_key{}, agents_ca{}, agents_ca_key{};
  void fields(this auto& s, auto each) {
    KR_ADDED(label, founder, proof, had_authority) KR_SPARSE(ca, ca_key, agents_ca, agents_ca_key)
  }
};

/// Whoever makes a token makes its secret, and tells nobody but its hash.
struct NewJoinToken {
  std::string id{}, hash{};
  std::int64_t uses = 0, seconds = 0;
  bool replaces = false;
  void fields(this auto& s, auto each) { KR_ADDED(id, hash, uses, seconds, replaces) }
};

struct AddedJoinToken {
  std::string authority{};  // the fingerprint of the cluster's CA
  std::string install{};    // a command that prints the install script; empty: the node serves none
  void fields(this auto& s, auto each) { KR_ADDED(authority, install) }
};

struct JoinTokenList {
  struct Token {
    std::string id{}, problem{};
    bool replaces = false;
    std::int64_t until = 0;  // Unix time
    std::uint32_t uses = 0;
    void fields(this auto& s, auto each) { KR_ADDED(id, problem, replaces, until, uses) }
  };
  std::vector<Token> tokens{};
  void fields(this auto& s, auto each) { KR_REQUIRED(tokens) }
};

}  // namespace kraken::api

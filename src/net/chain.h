#pragma once
// What an authority below the cluster's own may vouch for. The key of the one for agents lies on every node, so it
// signs agents of its own cluster and nobody else: a node's or a client's certificate of its making is of nobody. For
// the .cc files of this folder that use OpenSSL. Threads: any.

#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>

#include <string>
#include <string_view>

namespace kraken::net::openssl {

/// Behind the cluster in the identity of the authority for agents: "kraken://<cluster>/agents-ca".
inline constexpr std::string_view kAgentsAuthority = "/agents-ca";

/// For X509_STORE_set_verify_cb, and for callbacks of one's own, which begin with it: a chain in which that authority
/// signed somebody else fails like one that violates its names (RFC 5280 §4.2.1.10).
int check_signers(int is_good, X509_STORE_CTX* context);

/// Verifies a server. Enrolled agents choose some of their addresses, so none may stand in for a server at one of them.
int check_server(int is_good, X509_STORE_CTX* context);
/// Also accepts any agent: NAT hides its address, and a stored agent CA may allow only client authentication.
int check_server_or_agent(int is_good, X509_STORE_CTX* context);

/// The peer's certificate and intermediates in PEM.
std::string peer_chain(const SSL* ssl);
/// For SSL_CTX_set_session_ticket_cb. Keeps `peer_chain` complete in resumed sessions, which lose their intermediates.
int save_peer_chain(SSL* ssl, void* unused);

}  // namespace kraken::net::openssl

#include "src/net/chain.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "config/tls.h"
#include "src/net/identity.h"
#include "src/net/openssl.h"

namespace kraken::net::openssl {
namespace {

/// All "kraken://..." of its names: a second one could be what somebody else goes by.
std::vector<std::string> identities_of(const X509* certificate) {
  std::vector<std::string> found;
  const Names names(static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    int type = 0;
    const void* const value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), i), &type);
    if (type != GEN_URI) continue;
    const auto* const text = static_cast<const ASN1_STRING*>(value);
    std::string uri(reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
                    static_cast<std::size_t>(ASN1_STRING_length(text)));
    if (uri.starts_with(kClusterScheme)) found.push_back(std::move(uri));
  }
  return found;
}

bool may_have_signed(const X509* authority, const std::vector<std::string>& whom) {
  return std::ranges::all_of(identities_of(authority), [&](const std::string& identity) {
    if (!identity.ends_with(kAgentsAuthority)) return true;
    const std::string agents = identity.substr(0, identity.size() - kAgentsAuthority.size()) + "/agent/";
    return !whom.empty() && std::ranges::all_of(whom, [&](const std::string& one) { return one.starts_with(agents); });
  });
}

}  // namespace

int check_signers(int is_good, X509_STORE_CTX* context) {
  // The last call for a chain without a fault is about its first certificate.
  if (is_good != 1 || X509_STORE_CTX_get_error_depth(context) != 0) return is_good;
  const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(context);
  if (sk_X509_num(chain) < 2) return is_good;
  const std::vector<std::string> whom = identities_of(sk_X509_value(chain, 0));
  for (int i = 1; i < sk_X509_num(chain); ++i) {
    if (may_have_signed(sk_X509_value(chain, i), whom)) continue;
    X509_STORE_CTX_set_error(context, X509_V_ERR_PERMITTED_VIOLATION);
    return 0;
  }
  return is_good;
}

int check_server(int is_good, X509_STORE_CTX* context) {
  if (check_signers(is_good, context) != 1) return 0;
  const auto identities = identities_of(X509_STORE_CTX_get_current_cert(context));
  const char* const wanted = X509_VERIFY_PARAM_get0_host(X509_STORE_CTX_get0_param(context), 0);
  const bool wants_node = wanted != nullptr && std::string_view(wanted) == config::kNodesName;
  // The certificate of an agent or client whose host or label is "kraken" matches the nodes' name too.
  const auto is_unfit = [wants_node](const std::string& one) {
    const auto identity = Identity::parse(one);
    return identity ? wants_node && identity->role != "node" : one.ends_with(kAgentsAuthority);
  };
  if (std::ranges::none_of(identities, is_unfit)) return 1;
  X509_STORE_CTX_set_error(context, X509_V_ERR_INVALID_PURPOSE);
  return 0;
}

int check_server_or_agent(int is_good, X509_STORE_CTX* context) {
  if (is_good == 1) return check_signers(is_good, context);
  const int error = X509_STORE_CTX_get_error(context);
  if (error != X509_V_ERR_HOSTNAME_MISMATCH && error != X509_V_ERR_IP_ADDRESS_MISMATCH &&
      error != X509_V_ERR_INVALID_PURPOSE)
    return 0;
  const auto identities = identities_of(X509_STORE_CTX_get0_cert(context));
  const auto identity = identities.size() == 1 ? Identity::parse(identities.front()) : std::nullopt;
  if (!identity || identity->role != "agent") return 0;
  X509_STORE_CTX_set_error(context, X509_V_OK);
  return 1;
}

std::string peer_chain(const SSL* ssl) {
  void* saved = nullptr;
  std::size_t saved_bytes = 0;
  if (SSL_session_reused(ssl) == 1) SSL_SESSION_get0_ticket_appdata(SSL_get_session(ssl), &saved, &saved_bytes);
  if (saved_bytes > 0) return {static_cast<const char*>(saved), saved_bytes};
  const Bio out(BIO_new(BIO_s_mem()));
  if (const X509* const own = SSL_get0_peer_certificate(ssl); own != nullptr) PEM_write_bio_X509(out.get(), own);
  const STACK_OF(X509)* const chain = SSL_get_peer_cert_chain(ssl);
  // A server's begins with its own, a client's behind it.
  for (int i = SSL_is_server(ssl) == 1 ? 0 : 1; i < sk_X509_num(chain); ++i)
    PEM_write_bio_X509(out.get(), sk_X509_value(chain, i));
  return taken(out.get());
}

int save_peer_chain(SSL* ssl, void* /*unused*/) {
  const std::string chain = peer_chain(ssl);
  return SSL_SESSION_set1_ticket_appdata(SSL_get_session(ssl), chain.data(), chain.size());
}

}  // namespace kraken::net::openssl

// What both sides show and trust, from PEM to OpenSSL's contexts.

#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <array>

#include "config/tls.h"
#include "src/base/file.h"
#include "src/net/chain.h"
#include "src/net/openssl.h"
#include "src/net/system_roots.h"
#include "src/net/tls.h"

namespace kraken::net {

using openssl::Certificate;
using openssl::Context;
using openssl::next_certificate;
using openssl::reader;
using openssl::reason;

namespace {

constexpr std::uint64_t kPemBytesMax = 4 << 20;  // all the authorities of a system have half a megabyte
constexpr long kSessionSeconds = 3600;

Result<> show(SSL_CTX* context, const TlsFiles& files) {
  if (files.certificate.path.empty()) return {};
  const openssl::Bio chain = reader(files.certificate.text);
  const Certificate own = next_certificate(chain.get());
  if (!own || SSL_CTX_use_certificate(context, own.get()) != 1)
    return fail(Code::kInvalidArgument, "{} is not a valid certificate: {}", files.certificate.path, reason());
  while (Certificate next = next_certificate(chain.get()))
    if (SSL_CTX_add0_chain_cert(context, next.get()) == 1) static_cast<void>(next.release());
  const PemFile& file = files.key.path.empty() ? files.certificate : files.key;
  const openssl::Key key = openssl::read_key(file.text, files.passphrase.text);
  if (!key)
    return fail(Code::kInvalidArgument, "cannot read a private key from {}{}: {}", file.path,
                files.passphrase.path.empty() ? "" : " with the passphrase in " + files.passphrase.path, reason());
  if (SSL_CTX_use_PrivateKey(context, key.get()) != 1 || SSL_CTX_check_private_key(context) != 1)
    return fail(Code::kInvalidArgument, "private key {} does not match certificate {}: {}", file.path,
                files.certificate.path, reason());
  return {};
}

Result<> add_authorities(SSL_CTX* context, const std::vector<PemFile>& authorities, bool tell_clients) {
  X509_STORE_set_verify_cb(SSL_CTX_get_cert_store(context), openssl::check_signers);
  for (const PemFile& file : authorities) {
    const openssl::Bio text = reader(file.text);
    bool has_any = false;
    while (const Certificate authority = next_certificate(text.get())) {
      has_any = true;
      X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority.get());
      if (tell_clients) SSL_CTX_add_client_CA(context, authority.get());
    }
    if (!has_any) return fail(Code::kInvalidArgument, "{} contains no CA certificates: {}", file.path, reason());
  }
  return {};
}

Context make_context(const SSL_METHOD* method) {
  ERR_clear_error();
  Context context(SSL_CTX_new(method));
  if (!context) return context;
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  SSL_CTX_set_cipher_list(context.get(), "ECDHE+AESGCM:ECDHE+CHACHA20");  // of 1.2; all of 1.3 are good
  SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
  SSL_CTX_set_mode(context.get(), SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS);
  return context;
}

/// A server that names its authorities may refuse even a GET with a certificate of another, which it would answer
/// without one. An empty list is no word on it.
int show_only_where_it_is_known(SSL* ssl, void*) {
  const STACK_OF(X509_NAME)* const known = SSL_get0_peer_CA_list(ssl);
  const X509* const own = SSL_get_certificate(ssl);
  if (own == nullptr || known == nullptr || sk_X509_NAME_num(known) == 0) return 1;
  STACK_OF(X509)* chain = nullptr;
  SSL_get0_chain_certs(ssl, &chain);
  const auto is_known = [known](const X509* certificate) {
    for (int i = 0; i < sk_X509_NAME_num(known); ++i)
      if (X509_NAME_cmp(X509_get_issuer_name(certificate), sk_X509_NAME_value(known, i)) == 0) return true;
    return false;
  };
  bool is_good = is_known(own);
  for (int i = 0; i < sk_X509_num(chain) && !is_good; ++i) is_good = is_known(sk_X509_value(chain, i));
  if (!is_good) SSL_certs_clear(ssl);
  return 1;
}

/// Whoever shows a certificate that is not good is served as one who showed none: the fault stays with the connection.
int take_any(int is_good, X509_STORE_CTX* context) {
  auto* const ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(context, SSL_get_ex_data_X509_STORE_CTX_idx()));
  // A ticket would preserve the verdict, although a wrong clock may have caused it.
  if (openssl::check_signers(is_good, context) != 1) SSL_set_num_tickets(ssl, 0);
  return 1;
}

/// Whether the certificate has the name that the client sent or, without one, the address that it connected to.
bool suits_client(X509* certificate, SSL* ssl) {
  if (const char* const name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name))
    return X509_check_host(certificate, name, 0, 0, nullptr) == 1;
  sockaddr_storage storage{};
  socklen_t length = sizeof storage;
  auto* const local = reinterpret_cast<sockaddr*>(&storage);
  std::array<char, NI_MAXHOST> text{};
  if (::getsockname(SSL_get_fd(ssl), local, &length) != 0 ||
      ::getnameinfo(local, length, text.data(), NI_MAXHOST, nullptr, 0, NI_NUMERICHOST) != 0)
    return false;
  constexpr std::string_view kMapped = "::ffff:";
  const std::size_t skip = std::string_view(text.data()).starts_with(kMapped) ? kMapped.size() : 0;
  return X509_check_ip_asc(certificate, text.data() + skip, 0) == 1;
}

/// Presents the external certificate, except to cluster members and to clients that only the cluster's would satisfy.
int choose_certificate(SSL* ssl, void* external_context) {
  auto* const external = static_cast<SSL_CTX*>(external_context);
  X509* const certificate = SSL_CTX_get0_certificate(external);
  const char* const name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
  if (name != nullptr && std::string_view(name) == config::kNodesName) return 1;
  if (!suits_client(certificate, ssl) && suits_client(SSL_get_certificate(ssl), ssl)) return 1;
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(external, &chain);
  SSL_certs_clear(ssl);
  return SSL_use_cert_and_key(ssl, certificate, SSL_CTX_get0_privatekey(external), chain, 1);
}

int choose_protocol(SSL*, const unsigned char** out, unsigned char* length, const unsigned char* offered,
                    unsigned int offered_length, void*) {
  static constexpr std::array<unsigned char, 9> kHttp = {8, 'h', 't', 't', 'p', '/', '1', '.', '1'};
  unsigned char* chosen = nullptr;
  if (SSL_select_next_proto(&chosen, length, kHttp.data(), kHttp.size(), offered, offered_length) !=
      OPENSSL_NPN_NEGOTIATED)
    return SSL_TLSEXT_ERR_NOACK;  // an alert would send those away who only offer more than they need
  *out = chosen;
  return SSL_TLSEXT_ERR_OK;
}

}  // namespace

Result<PemFile> PemFile::read(const std::string& path) {
  if (path.empty()) return PemFile{};
  auto text = file::read_all(path, kPemBytesMax);
  if (!text) return fail(Code::kInvalidArgument, "{}", text.error().detail);
  return PemFile{.path = path, .text = *std::move(text)};
}

Result<std::shared_ptr<const TlsClient>> TlsClient::make(const TlsOptions& options) {
  TlsFiles files;
  KR_TRY(files.certificate, PemFile::read(options.cert_file));
  KR_TRY(files.key, PemFile::read(options.key_file));
  if (!options.ca_file.empty()) {
    KR_TRY(PemFile authority, PemFile::read(options.ca_file));
    files.authorities.push_back(std::move(authority));
  }
  return make(files, options.system_roots, options.name);
}

Result<std::shared_ptr<const TlsClient>> TlsClient::make(const TlsFiles& files, bool system_roots, std::string name,
                                                         std::shared_ptr<const Trust> trust, Servers servers) {
  Context context = make_context(TLS_client_method());
  if (!context) return fail(Code::kInternal, "TLS: {}", reason());
  if (system_roots) add_system_roots(SSL_CTX_get_cert_store(context.get()));
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  KR_CHECK(add_authorities(context.get(), files.authorities, false));
  KR_CHECK(show(context.get(), files));
  SSL_CTX_set_cert_cb(context.get(), show_only_where_it_is_known, nullptr);
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
  SSL_CTX_sess_set_new_cb(context.get(), Tls::keep_session);
  return std::shared_ptr<const TlsClient>(
      new TlsClient(context.release(), std::move(name), {std::move(trust), files.authorities, system_roots, servers}));
}

Result<std::shared_ptr<const TlsClient>> TlsClient::make_onlooker() {
  Context context = make_context(TLS_client_method());
  if (!context) return fail(Code::kInternal, "TLS: {}", reason());
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_NONE, nullptr);
  return std::shared_ptr<const TlsClient>(new TlsClient(context.release(), {}, {}));
}

TlsClient::~TlsClient() { SSL_CTX_free(context_); }

Result<std::shared_ptr<const TlsServer>> TlsServer::make(const TlsFiles& files, std::shared_ptr<const Trust> trust,
                                                         const TlsFiles& external) {
  Context context = make_context(TLS_server_method());
  if (!context) return fail(Code::kInternal, "TLS: {}", reason());
  SSL_CTX_set_options(context.get(), SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
  // Sessions are in the clients' tickets alone, which a new context does not read: nobody resumes what was trusted
  // before.
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context.get(), 1);
  SSL_CTX_set_session_ticket_cb(context.get(), openssl::save_peer_chain, nullptr, nullptr);
  SSL_CTX_set_timeout(context.get(), kSessionSeconds);
  static constexpr std::array<unsigned char, 6> kSessions = {'k', 'r', 'a', 'k', 'e', 'n'};
  SSL_CTX_set_session_id_context(context.get(), kSessions.data(), kSessions.size());
  SSL_CTX_set_alpn_select_cb(context.get(), choose_protocol, nullptr);
  if (!files.authorities.empty()) SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, take_any);
  KR_CHECK(add_authorities(context.get(), files.authorities, true));
  KR_CHECK(show(context.get(), files));
  Context external_context;
  if (!external.certificate.path.empty()) {
    external_context = make_context(TLS_server_method());
    if (!external_context) return fail(Code::kInternal, "TLS: {}", reason());
    KR_CHECK(show(external_context.get(), external));
    SSL_CTX_set_cert_cb(context.get(), choose_certificate, external_context.get());
  }
  return std::shared_ptr<const TlsServer>(
      new TlsServer(context.release(), external_context.release(), {std::move(trust), files.authorities}));
}

TlsServer::~TlsServer() {
  SSL_CTX_free(context_);
  SSL_CTX_free(external_);
}

}  // namespace kraken::net

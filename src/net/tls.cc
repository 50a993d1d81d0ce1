#include "src/net/tls.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstring>

#include "config/host.h"
#include "src/net/openssl.h"

namespace kraken::net {

using openssl::reason;

Result<std::unique_ptr<Tls>> Tls::make(const TlsClient& client, int fd, const std::string& host) {
  ERR_clear_error();
  SSL* const ssl = SSL_new(client.context_);
  if (ssl == nullptr) return fail(Code::kInternal, "TLS: {}", reason());
  const std::string& name = client.name_.empty() ? host : client.name_;
  std::unique_ptr<Tls> tls(new Tls(ssl, name));
  SSL_set_connect_state(ssl);
  // Names are sent, so that a server with several certificates shows the right one; addresses never are (RFC 6066 §3).
  const bool named = config::is_address(name) ? X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name.c_str()) == 1
                                              : SSL_set1_host(ssl, name.c_str()) == 1 &&
                                                    SSL_set_tlsext_host_name(ssl, name.c_str()) == 1;  // NOLINT
  if (!named) return fail(Code::kInvalidArgument, "TLS: invalid server name \"{}\"", name);
  if (SSL_set_fd(ssl, fd) != 1) return fail(Code::kInternal, "TLS: {}", reason());
  return tls;
}

Result<std::unique_ptr<Tls>> Tls::make(const TlsServer& server, int fd, TlsVersions versions) {
  ERR_clear_error();
  SSL* const ssl = SSL_new(server.context_);
  if (ssl == nullptr) return fail(Code::kInternal, "TLS: {}", reason());
  std::unique_ptr<Tls> tls(new Tls(ssl, {}));
  SSL_set_accept_state(ssl);
  if (versions == TlsVersions::kFrom13) SSL_set_min_proto_version(ssl, TLS1_3_VERSION);
  if (SSL_set_fd(ssl, fd) != 1) return fail(Code::kInternal, "TLS: {}", reason());
  return tls;
}

Tls::~Tls() { SSL_free(ssl_); }

// OpenSSL's errors are a queue of the thread, so each call clears it first and is asked at once.
Result<Tls::Step> Tls::step(int result, const char* what) {
  if (result > 0) return Step{.wants = Wants::kNothing, .bytes = static_cast<std::size_t>(result)};
  const int error = errno;
  switch (SSL_get_error(ssl_, result)) {
    case SSL_ERROR_WANT_READ:
      return Step{.wants = Wants::kRead, .bytes = 0};
    case SSL_ERROR_WANT_WRITE:
      return Step{.wants = Wants::kWrite, .bytes = 0};
    case SSL_ERROR_ZERO_RETURN:
      return Step{.wants = Wants::kEnd, .bytes = 0};
    case SSL_ERROR_SYSCALL:
      return fail(Code::kClosed, "{}: {}", what, error == 0 ? "connection closed by peer" : std::strerror(error));
    default:
      break;
  }
  const unsigned long last = ERR_peek_last_error();
  if (ERR_GET_LIB(last) == ERR_LIB_SSL && ERR_GET_REASON(last) == SSL_R_UNEXPECTED_EOF_WHILE_READING) {
    ERR_clear_error();
    return fail(Code::kClosed, "{}: connection closed by peer", what);
  }
  if (const long verified = SSL_get_verify_result(ssl_); verified != X509_V_OK && !host_.empty()) {
    ERR_clear_error();
    return fail(Code::kDenied, "cannot verify the certificate of {}: {}", host_,
                X509_verify_cert_error_string(verified));
  }
  return fail(Code::kProtocol, "{}: {}", what, reason());
}

Result<Tls::Step> Tls::handshake() {
  ERR_clear_error();
  return step(SSL_do_handshake(ssl_), "TLS handshake");
}

Result<Tls::Step> Tls::read(char* into, std::size_t bytes) {
  ERR_clear_error();
  return step(SSL_read(ssl_, into, static_cast<int>(std::min<std::size_t>(bytes, INT_MAX))), "TLS read");
}

Result<Tls::Step> Tls::peek() {
  char byte = 0;
  ERR_clear_error();
  return step(SSL_peek(ssl_, &byte, 1), "TLS read");
}

Result<Tls::Step> Tls::write(const char* from, std::size_t bytes) {
  ERR_clear_error();
  return step(SSL_write(ssl_, from, static_cast<int>(std::min<std::size_t>(bytes, INT_MAX))), "TLS write");
}

Result<Tls::Step> Tls::end() {
  ERR_clear_error();
  const int result = SSL_shutdown(ssl_);
  return result >= 0
             ? Step{}
             : step(result, "TLS shutdown");  // 0: the other side has not said it yet, and nobody waits for that
}

std::string Tls::shown() const {
  const openssl::Bio out(BIO_new(BIO_s_mem()));
  if (const X509* const own = SSL_get0_peer_certificate(ssl_); own != nullptr) PEM_write_bio_X509(out.get(), own);
  const STACK_OF(X509)* const chain = SSL_get_peer_cert_chain(ssl_);
  // A server's begins with its own, a client's behind it.
  for (int i = SSL_is_server(ssl_) == 1 ? 0 : 1; i < sk_X509_num(chain); ++i)
    PEM_write_bio_X509(out.get(), sk_X509_value(chain, i));
  return openssl::taken(out.get());
}

bool Tls::is_certified() const {
  const X509* const certificate = SSL_get0_peer_certificate(ssl_);
  // A session that was resumed has the verdict of its first handshake.
  return certificate != nullptr && SSL_get_verify_result(ssl_) == X509_V_OK &&
         X509_cmp_current_time(X509_get0_notAfter(certificate)) > 0;
}

}  // namespace kraken::net

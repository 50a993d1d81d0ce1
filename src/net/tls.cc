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
#include "config/tls.h"
#include "src/net/chain.h"
#include "src/net/openssl.h"
#include "src/net/trust.h"

namespace kraken::net {

using openssl::reason;

Result<std::unique_ptr<Tls>> Tls::make(const TlsClient& client, int fd, const std::string& host) {
  ERR_clear_error();
  SSL* const ssl = SSL_new(client.context_);
  if (ssl == nullptr) return fail(Code::kInternal, "TLS: {}", reason());
  const std::string& name = client.name_.empty() ? host : client.name_;
  std::unique_ptr<Tls> tls(new Tls(ssl, name, client.policy_));
  const bool may_be_agent = client.policy_->servers == Servers::kNamedOrAgents && host != config::kNodesName;
  SSL_set_verify(ssl, SSL_get_verify_mode(ssl), may_be_agent ? openssl::check_server_or_agent : openssl::check_server);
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
  std::unique_ptr<Tls> tls(new Tls(ssl, {}, server.policy_));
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
  KR_TRY(const Step done, step(SSL_do_handshake(ssl_), "TLS handshake"));
  if (done.wants != Wants::kNothing) return done;
  const X509* const certificate = SSL_get0_peer_certificate(ssl_);
  // A resumed session has the verdict of its first handshake, so the expiry is checked again.
  if (certificate == nullptr || SSL_get_verify_result(ssl_) != X509_V_OK ||
      X509_cmp_current_time(X509_get0_notAfter(certificate)) <= 0)
    return done;
  PemFile pem{.path = "the peer's certificate", .text = shown()};
  KR_TRY(auto chain, read_certificates(pem));
  peer_ = std::make_shared<const PeerCertificate>(std::move(pem), std::move(chain));
  requires_peer_ = is_certified();
  if (!requires_peer_ && !host_.empty())
    return fail(Code::kDenied, "cannot verify the certificate of {}: certificate revoked", host_);
  return done;
}

const std::shared_ptr<const PeerCertificate>& Tls::peer() const {
  if (!peer_ || !policy_->trust) return peer_;
  if (const std::uint64_t generation = policy_->trust->generation(); generation != checked_generation_) {
    checked_generation_ = generation;
    trusted_until_ = policy_->trust->recheck(*peer_, *policy_);
  }
  if (system_clock().wall() >= trusted_until_) peer_.reset();
  return peer_;
}

Result<> Tls::check_peer() const {
  if (!requires_peer_ || is_certified()) return {};
  return fail(Code::kClosed, "TLS: the peer's certificate has expired, was revoked or is no longer trusted");
}

Result<Tls::Step> Tls::read(char* into, std::size_t bytes) {
  KR_CHECK(check_peer());
  ERR_clear_error();
  return step(SSL_read(ssl_, into, static_cast<int>(std::min<std::size_t>(bytes, INT_MAX))), "TLS read");
}

Result<Tls::Step> Tls::peek() {
  KR_CHECK(check_peer());
  char byte = 0;
  ERR_clear_error();
  return step(SSL_peek(ssl_, &byte, 1), "TLS read");
}

Result<Tls::Step> Tls::write(const char* from, std::size_t bytes) {
  KR_CHECK(check_peer());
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

std::string Tls::shown() const { return openssl::peer_chain(ssl_); }

bool Tls::is_certified() const { return peer() != nullptr; }

}  // namespace kraken::net

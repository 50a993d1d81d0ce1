#include "src/net/tls.h"

#include <netdb.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstring>

#include "config/host.h"
#include "config/tls.h"
#include "src/net/chain.h"
#include "src/net/openssl.h"
#include "src/net/tls_socket.h"
#include "src/net/trust.h"

namespace kraken::net {

using openssl::reason;

namespace {

/// Parsing a chain costs as much as a resumed handshake, and a host opens several connections at a time.
Result<std::shared_ptr<const PeerCertificate>> parse_peer(const std::string& text) {
  static auto& parsed = *new TtlCache<std::shared_ptr<const PeerCertificate>>(CacheKind::kPeerCertificates);
  if (auto known = parsed.find(text, {})) return *std::move(known);
  PemFile pem{.path = "the peer's certificate", .text = text};
  KR_TRY(auto chain, read_certificates(pem));
  auto peer = std::make_shared<const PeerCertificate>(std::move(pem), std::move(chain));
  parsed.add(text, peer, WallTime::max(), {});
  return peer;
}

}  // namespace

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
  const bool named = config::is_address(name)
                         ? X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name.c_str()) == 1
                         : SSL_set1_host(ssl, name.c_str()) == 1 &&
                               SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
                                        const_cast<char*>(name.c_str())) == 1;
  if (!named) return fail(Code::kInvalidArgument, "TLS: invalid server name \"{}\"", name);
  KR_CHECK(tls->attach(fd));
  tls->session_key_ = host;
  tls->offer_session(client, fd);
  return tls;
}

Result<std::unique_ptr<Tls>> Tls::make(const TlsServer& server, int fd, TlsVersions versions) {
  ERR_clear_error();
  SSL* const ssl = SSL_new(server.context_);
  if (ssl == nullptr) return fail(Code::kInternal, "TLS: {}", reason());
  std::unique_ptr<Tls> tls(new Tls(ssl, {}, server.policy_));
  SSL_set_accept_state(ssl);
  if (versions == TlsVersions::kFrom13) SSL_set_min_proto_version(ssl, TLS1_3_VERSION);
  KR_CHECK(tls->attach(fd));
  return tls;
}

Tls::Tls(SSL* ssl, std::string host, std::shared_ptr<const TlsPolicy> policy)
    : ssl_(ssl), host_(std::move(host)), policy_(std::move(policy)) {}

Tls::~Tls() { SSL_free(ssl_); }

Result<> Tls::attach(int fd) {
  socket_ = std::make_unique<TlsSocket>(fd);
  BIO* const bio = socket_->new_bio();
  if (bio == nullptr) return fail(Code::kInternal, "TLS: {}", reason());
  SSL_set_bio(ssl_, bio, bio);
  return {};
}

// Sessions are copied both ways, because OpenSSL invalidates that of a connection that closes without an alert.
void Tls::offer_session(const TlsClient& client, int fd) {
  sockaddr_storage storage{};
  socklen_t length = sizeof storage;
  auto* const remote = reinterpret_cast<sockaddr*>(&storage);
  std::array<char, NI_MAXHOST> address{};
  if (::getpeername(fd, remote, &length) == 0)
    ::getnameinfo(remote, length, address.data(), NI_MAXHOST, nullptr, 0, NI_NUMERICHOST);
  session_key_ += fmt::format(" {}", address.data());  // a node's ports share their ticket key
  sessions_ = client.sessions_;
  SSL_set_ex_data(ssl_, 0, this);
  const auto kept = sessions_->find(session_key_, system_clock().wall()).value_or(nullptr);
  if (!kept) return;
  const std::shared_ptr<SSL_SESSION> copy(SSL_SESSION_dup(kept.get()), SSL_SESSION_free);
  SSL_set_session(ssl_, copy.get());
}

int Tls::keep_session(SSL* ssl, SSL_SESSION* session) {
  constexpr std::size_t kSessionBytes = 4096;  // an estimate, with its ticket and the peer's certificate
  const Tls& tls = *static_cast<Tls*>(SSL_get_ex_data(ssl, 0));
  if (!tls.peer_) return 0;  // TLS 1.2 issues its ticket before the certificate has been accepted
  tls.sessions_->add(tls.session_key_, {SSL_SESSION_dup(session), SSL_SESSION_free}, kSessionBytes,
                     std::ranges::min(tls.peer_->chain, {}, &CertificateFacts::until).until, system_clock().wall());
  return 0;
}

void Tls::forget_session() { sessions_->remove(session_key_); }

bool Tls::is_resumed() const { return SSL_session_reused(ssl_) == 1; }

// OpenSSL's errors are a queue of the thread, so each call clears it first and is asked at once.
Result<Tls::Step> Tls::step(int result, const char* what) {
  const int error = errno;
  socket_->keep_unread();
  if (result > 0) return Step{.wants = Wants::kNothing, .bytes = static_cast<std::size_t>(result)};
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
  const bool is_plaintext = !host_.empty() && ERR_GET_REASON(last) == SSL_R_WRONG_VERSION_NUMBER;
  return fail(Code::kProtocol, "{}: {}{}", what, reason(), is_plaintext ? " (the server seems to use http://)" : "");
}

Result<Tls::Step> Tls::handshake() {
  ERR_clear_error();
  KR_TRY(const Step done, step(SSL_do_handshake(ssl_), "TLS handshake"));
  if (done.wants != Wants::kNothing) return done;
  const X509* const certificate = SSL_get0_peer_certificate(ssl_);
  if (certificate == nullptr) return done;
  // A resumed session has the verdict of its first handshake, so the expiry is checked again.
  const bool has_expired = X509_cmp_current_time(X509_get0_notAfter(certificate)) <= 0;
  if (const long verdict = has_expired ? X509_V_ERR_CERT_HAS_EXPIRED : SSL_get_verify_result(ssl_);
      verdict != X509_V_OK) {
    peer_error_ = X509_verify_cert_error_string(verdict);
    return done;
  }
  KR_TRY(peer_, parse_peer(shown()));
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
  if (after_read_) return *after_read_;
  ERR_clear_error();
  const int wanted = static_cast<int>(std::min<std::size_t>(bytes, INT_MAX));
  socket_->expect(bytes);
  int filled = 0;
  int count = 0;
  do {
    count = SSL_read(ssl_, into + filled, wanted - filled);
    filled += std::max(count, 0);
    socket_->expect(static_cast<std::size_t>(wanted - filled));
  } while (count > 0 && filled < wanted && socket_->has_unread());
  auto last = step(count, "TLS read");
  if (filled == 0) return last;
  if (!last || last->wants == Wants::kEnd) after_read_ = std::move(last);
  return Step{.wants = Wants::kNothing, .bytes = static_cast<std::size_t>(filled)};
}

Result<Tls::Step> Tls::peek() {
  KR_CHECK(check_peer());
  if (after_read_) return *after_read_;
  char byte = 0;
  ERR_clear_error();
  return step(SSL_peek(ssl_, &byte, 1), "TLS read");
}

Result<Tls::Step> Tls::write(const char* from, std::size_t bytes, bool more) {
  KR_CHECK(check_peer());
  Result<Step> encrypted = Step{.wants = Wants::kNothing, .bytes = std::exchange(encrypted_, 0)};
  if (encrypted->bytes == 0) {
    ERR_clear_error();
    encrypted = step(SSL_write(ssl_, from, static_cast<int>(socket_->gather(bytes))), "TLS write");
  }
  const int error = socket_->flush(more);
  if (!encrypted || error == 0) return encrypted;
  if (error != EAGAIN) return fail(Code::kClosed, "TLS write: {}", std::strerror(error));
  encrypted_ = encrypted->bytes;
  return Step{.wants = Wants::kWrite, .bytes = 0};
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

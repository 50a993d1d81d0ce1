#pragma once
// TLS: what each side shows and trusts, and one connection's state. Stream (stream.h) is what reads and writes.
// OpenSSL's part of it is seen in tls*.cc alone.
// Threads: TlsClient and TlsServer any, constant; Tls the loop of its socket.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/clock.h"
#include "src/base/error.h"
#include "src/base/ttl_cache.h"

struct ssl_st;
struct ssl_ctx_st;
struct ssl_session_st;

namespace kraken::net {

class Trust;
class TlsSocket;
struct PeerCertificate;

/// The most plaintext that one record holds.
inline constexpr std::size_t kTlsRecordBytes = 16 << 10;

struct TlsOptions {
  std::string ca_file;       // PEM; "": the system's authorities alone
  bool system_roots = true;  // besides those of ca_file
  std::string cert_file;     // ours, PEM with its chain; shown to a server that asks for one
  std::string key_file;      // PEM
  std::string name;          // what every server's certificate must name; "": the host that is dialled
};

/// A file in PEM, with what it had when it was read; no path: none.
struct PemFile {
  std::string path;
  std::string text;
  friend bool operator==(const PemFile&, const PemFile&) = default;
  static Result<PemFile> read(const std::string& path);
};

/// What one side of a connection shows and trusts.
struct TlsFiles {
  PemFile certificate;  // with its chain
  PemFile key;
  PemFile passphrase;  // of the key, in its first line
  std::vector<PemFile> authorities;
  friend bool operator==(const TlsFiles&, const TlsFiles&) = default;
};

/// Which servers a client accepts.
enum class Servers : std::uint8_t {
  kNamed,          // the certificate has the expected name, and is not an enrolled agent's
  kNamedOrAgents,  // also any agent, whatever address it is reached at
};

/// How a context verifies its peers.
struct TlsPolicy {
  std::shared_ptr<const Trust> trust = nullptr;  // null: the handshake's verdict is final
  std::vector<PemFile> authorities = {};
  bool system_roots = false;
  Servers servers = Servers::kNamed;
};

/// A client's resumable sessions, by server name and address.
using TlsSessions = TtlCache<std::shared_ptr<ssl_session_st>>;

class TlsClient {
 public:
  /// kInvalidArgument names the file that cannot be used, and why.
  static Result<std::shared_ptr<const TlsClient>> make(const TlsOptions& options);
  /// `name` as in TlsOptions.
  static Result<std::shared_ptr<const TlsClient>> make(const TlsFiles& files, bool system_roots, std::string name,
                                                       std::shared_ptr<const Trust> trust = nullptr,
                                                       Servers servers = Servers::kNamed);
  /// Takes any certificate: to look at what a server shows, and never to send it something.
  static Result<std::shared_ptr<const TlsClient>> make_onlooker();
  ~TlsClient();
  TlsClient(const TlsClient&) = delete;
  TlsClient& operator=(const TlsClient&) = delete;

 private:
  friend class Tls;
  TlsClient(ssl_ctx_st* context, std::string name, TlsPolicy policy)
      : context_(context), name_(std::move(name)), policy_(std::make_shared<const TlsPolicy>(std::move(policy))) {}
  ssl_ctx_st* const context_;
  const std::string name_;
  const std::shared_ptr<const TlsPolicy> policy_;
  const std::shared_ptr<TlsSessions> sessions_ = std::make_shared<TlsSessions>(CacheKind::kTlsSessions);
};

/// Clients are asked for a certificate and need none: what they showed is told by Tls::is_certified.
class TlsServer {
 public:
  /// `authorities` may sign clients' certificates. kInvalidArgument names the file that cannot be used, and why.
  /// `external` is an optional second certificate, for clients outside the cluster.
  static Result<std::shared_ptr<const TlsServer>> make(const TlsFiles& files,
                                                       std::shared_ptr<const Trust> trust = nullptr,
                                                       const TlsFiles& external = {});
  ~TlsServer();
  TlsServer(const TlsServer&) = delete;
  TlsServer& operator=(const TlsServer&) = delete;

 private:
  friend class Tls;
  TlsServer(ssl_ctx_st* context, ssl_ctx_st* external, TlsPolicy policy)
      : context_(context), external_(external), policy_(std::make_shared<const TlsPolicy>(std::move(policy))) {}

  ssl_ctx_st* const context_;
  ssl_ctx_st* const external_;  // holds the external certificate, or null; needed until a handshake ends
  const std::shared_ptr<const TlsPolicy> policy_;
};

/// Stock and old clients need 1.2; where only this program speaks, nobody does.
enum class TlsVersions { kFrom12, kFrom13 };

/// One connection, before and after its handshake.
class Tls {
 public:
  /// `fd` outlives it. kInvalidArgument: nothing could be called so.
  static Result<std::unique_ptr<Tls>> make(const TlsClient& client, int fd, const std::string& host);
  static Result<std::unique_ptr<Tls>> make(const TlsServer& server, int fd, TlsVersions versions);
  ~Tls();
  Tls(const Tls&) = delete;
  Tls& operator=(const Tls&) = delete;

  enum class Wants { kNothing, kRead, kWrite, kEnd };
  struct Step {
    Wants wants = Wants::kNothing;  // what to wait for before the same call is repeated; kEnd: the other side has ended
    std::size_t bytes = 0;          // that moved
  };
  // Each does what it can without waiting. kDenied: the certificate is not good.
  Result<Step> handshake();
  Result<Step> read(char* into, std::size_t bytes);
  /// What is repeated after a wait begins with the same bytes and is no shorter; it may lie elsewhere.
  /// `more`: further bytes follow at once.
  Result<Step> write(const char* from, std::size_t bytes, bool more = false);
  /// As `read`, of one byte that stays where it is.
  Result<Step> peek();
  /// Says that nothing more will be written.
  Result<Step> end();

  /// What the other side showed, with its chain.
  std::string shown() const;
  /// The other side showed a certificate that is valid now and signed by one whom we trust.
  bool is_certified() const;
  /// The certificate that the handshake verified. Null if there was none, or if it is no longer trusted (trust.h).
  const std::shared_ptr<const PeerCertificate>& peer() const;
  /// Whether reads and writes fail with kClosed once `peer` is null. On after a handshake that verified a certificate.
  void require_peer(bool required) { requires_peer_ = required; }
  /// Why the handshake did not accept the certificate that the other side showed. Empty if it did, or there was none.
  std::string_view peer_error() const { return peer_error_; }

  bool is_resumed() const;
  /// Of a client: the next connection to this server has a full handshake.
  void forget_session();

 private:
  friend class TlsClient;
  /// For SSL_CTX_sess_set_new_cb.
  static int keep_session(ssl_st* ssl, ssl_session_st* session);
  void offer_session(const TlsClient& client, int fd);
  Tls(ssl_st* ssl, std::string host, std::shared_ptr<const TlsPolicy> policy);
  Result<> attach(int fd);
  Result<> check_peer() const;
  Result<Step> step(int result, const char* what);
  ssl_st* const ssl_;
  std::unique_ptr<TlsSocket> socket_;
  std::size_t encrypted_ = 0;               // bytes of a write whose records wait for the socket
  std::optional<Result<Step>> after_read_;  // what ended the last read, which returned its bytes first
  const std::string host_;                  // who was dialled; "": nobody, we are the server
  const std::shared_ptr<const TlsPolicy> policy_;
  std::shared_ptr<TlsSessions> sessions_;  // of a client
  std::string session_key_;
  std::string_view peer_error_;
  bool requires_peer_ = false;
  mutable std::shared_ptr<const PeerCertificate> peer_;
  mutable std::uint64_t checked_generation_ = 0;
  mutable WallTime trusted_until_;
};

}  // namespace kraken::net

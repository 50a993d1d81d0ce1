#pragma once
// TLS: what each side shows and trusts, and one connection's state. Stream (stream.h) is what reads and writes.
// OpenSSL's part of it is seen in tls*.cc alone.
// Threads: TlsClient and TlsServer any, constant; Tls the loop of its socket.

#include <memory>
#include <string>
#include <vector>

#include "src/base/error.h"

struct ssl_st;
struct ssl_ctx_st;

namespace kraken::net {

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

class TlsClient {
 public:
  /// kInvalidArgument names the file that cannot be used, and why.
  static Result<std::shared_ptr<const TlsClient>> make(const TlsOptions& options);
  /// `name` as in TlsOptions.
  static Result<std::shared_ptr<const TlsClient>> make(const TlsFiles& files, bool system_roots, std::string name);
  /// Takes any certificate: to look at what a server shows, and never to send it something.
  static Result<std::shared_ptr<const TlsClient>> make_onlooker();
  ~TlsClient();
  TlsClient(const TlsClient&) = delete;
  TlsClient& operator=(const TlsClient&) = delete;

 private:
  friend class Tls;
  TlsClient(ssl_ctx_st* context, std::string name) : context_(context), name_(std::move(name)) {}
  ssl_ctx_st* const context_;
  const std::string name_;
};

/// Clients are asked for a certificate and need none: what they showed is told by Tls::is_certified.
class TlsServer {
 public:
  /// `authorities` may sign clients' certificates. kInvalidArgument names the file that cannot be used, and why.
  static Result<std::shared_ptr<const TlsServer>> make(const TlsFiles& files);
  ~TlsServer();
  TlsServer(const TlsServer&) = delete;
  TlsServer& operator=(const TlsServer&) = delete;

 private:
  friend class Tls;
  explicit TlsServer(ssl_ctx_st* context) : context_(context) {}
  ssl_ctx_st* const context_;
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
  Result<Step> write(const char* from, std::size_t bytes);
  /// As `read`, of one byte that stays where it is.
  Result<Step> peek();
  /// Says that nothing more will be written.
  Result<Step> end();

  /// What the other side showed, with its chain.
  std::string shown() const;
  /// The other side showed a certificate that is valid now and signed by one whom we trust.
  bool is_certified() const;

 private:
  Tls(ssl_st* ssl, std::string host) : ssl_(ssl), host_(std::move(host)) {}
  Result<Step> step(int result, const char* what);
  ssl_st* const ssl_;
  const std::string host_;  // who was dialled; "": nobody, we are the server
};

}  // namespace kraken::net

#pragma once
// One repository of a registry, for the CLI. backend::RegistryClient handles challenges, redirects and retries.
// Threads: tasks run on its own loop, through `run`.

#include "src/core/digest.h"
#include "src/core/names.h"
#include "src/net/event.h"
#include "src/net/loop.h"
#include "src/net/tls.h"
#include "storage/backend/registry/registry_client.h"
#include "storage/backend/registry/upload_session.h"
#include "tools/client/proxies.h"
#include "tools/client/target.h"

namespace kraken::client {

struct Credentials {
  net::Servers servers = net::Servers::kNamed;
  std::shared_ptr<const net::TlsClient> tls = nullptr;  // null: plain HTTP
  // A saved login, which is tried first, and sent only over its own TLS settings.
  std::shared_ptr<const net::TlsClient> login_tls = nullptr;
  backend::RegistryCredentials::Value login = {};  // with a password alone, that is a bearer token
  bool is_login_local = false;  // it was saved for this very port on loopback, so any connection may carry it
  // For a server that the other settings do not reach, such as a load balancer, and for those that a registry names.
  std::shared_ptr<const net::TlsClient> host_tls = nullptr;
  bool is_login_for_host = false;  // the login may also be sent over `host_tls`
};

class Registry {
 public:
  /// Finds out which of the credentials the server's TLS allows. Blocks.
  static Result<std::unique_ptr<Registry>> connect(const Target& target, Repository repository,
                                                   const Credentials& credentials, Duration timeout);

  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loop_.executor(), std::move(task));
  }
  net::FilePool& pool() { return pool_; }
  const Repository& repository() const { return repository_; }
  /// HOST:PORT/REPOSITORY.
  std::string name() const;

  /// Adds a header to all further requests.
  void set_header(std::string name, std::string value) { headers_.set(std::move(name), std::move(value)); }
  /// `path` follows /v2/REPOSITORY/, unless it is a URL or begins with a slash.
  http::ClientRequest request(http::Method method, const std::string& path) const;
  /// A 2xx response. Any other is an error about `what`.
  net::Task<http::ClientResponse> send(http::ClientRequest request, std::string what);
  /// The same, for a short body.
  net::Task<std::string> call(http::ClientRequest request, std::string what);

  /// Returns a session that has not started yet, or the one at `location`. Its errors are about `what`.
  backend::UploadSession upload_session(std::string what, std::string location = "");
  net::Task<> put_blob(std::string content);

  /// Verified, if the reference is a digest.
  net::Task<std::string> get_manifest(std::string reference);
  /// Returns what a tag names before a push. It asks with HEAD first, which works while a backend is down.
  net::Task<std::optional<std::string>> find_manifest(std::string tag);
  net::Task<> put_manifest(std::string reference, std::string media_type, std::string body);

 private:
  static constexpr std::size_t kWaitingMax = 1024;
  using Tls = std::shared_ptr<const net::TlsClient>;
  using Login = backend::RegistryCredentials::Value;

  Registry(Target target, Repository repository, Duration timeout, Tls host_tls)
      : target_(std::move(target)),
        repository_(std::move(repository)),
        timeout_(timeout),
        host_tls_(std::move(host_tls)) {}
  Result<> find_way(const Credentials& credentials);
  /// Tries `tls`, and then `host_tls_` if that may help.
  Result<> greet_or_balancer(const Tls& tls, const Login& login);
  /// Further requests go this way. Returns the status of /v2/.
  Result<int> greet(const Tls& tls, const Login& login);
  void use(const Tls& tls, const Login& login);
  net::Task<http::ClientResponse> exchange(http::ClientRequest request, std::string what);

  const Target target_;
  const Repository repository_;
  const Duration timeout_;  // until a response begins
  const Tls host_tls_;
  http::Headers headers_;
  net::Semaphore first_turn_{1, kWaitingMax};
  std::optional<Result<>> first_result_;  // whether the server took the login in the first request
  net::Loop loop_{"registry"};
  net::FilePool pool_{8, 256};
  http::Client http_{pool_, limits_for(target_)};
  std::optional<backend::RegistryClient> client_;
};

}  // namespace kraken::client

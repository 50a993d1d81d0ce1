#pragma once
// Requests to another registry, for upstreams and replication: logins, redirects, retries and Retry-After.
// Threads: any loop.

#include <atomic>
#include <map>
#include <mutex>
#include <string>

#include "http/client.h"
#include "http/url.h"
#include "src/base/ttl_cache.h"
#include "storage/backend/pauses.h"
#include "storage/backend/redirect.h"
#include "storage/backend/registry/challenge.h"
#include "storage/backend/registry/lent_secrets.h"
#include "storage/backend/registry/registry_credentials.h"

namespace kraken::backend {

/// All manifest types in one Accept line: some registries read only the first.
http::Headers accepting_manifests();
/// Whether a GET may succeed after HEAD has got this status. A proxy repository says 404 for what it has not fetched
/// yet, and filters or permissions may allow only GET.
bool refuses_head(int status);
/// Turns a HEAD into the GET that transfers least.
void replace_head(http::ClientRequest& request);

class RegistryClient {
 public:
  struct Options {
    http::Url address;  // its target is unused
    std::shared_ptr<const net::TlsClient> tls;
    RegistryCredentials::Source credentials = {};
    std::string prefix = {};                      // of every repository; empty, or ends in '/'
    config::HostList realms = {};                 // token servers in other domains that may get the credentials
    Duration timeout = std::chrono::seconds(30);  // until a response begins
    Duration dial_timeout = std::chrono::seconds(2);
    std::string actions = "pull";  // that every token is requested for
    Elsewhere elsewhere = {};
    Pauses pauses = {};
    bool pauses_logins = false;  // costs a second login after a 401, which tells whether the credentials are at fault
    bool is_mirror = false;      // private repositories are expected, and count as missing
    std::shared_ptr<LentSecrets> secrets = nullptr;  // set if pull secrets pass through
    bool plaintext = false;     // credentials may go to the token server of an http:// registry without TLS
    std::string api_path = {};  // precedes /v2/; empty, or like "/artifactory/api/docker/quay"
    /// Replaces `timeout` for a layer, which a cache or a scanner may hold back whole. containerd waits as long.
    Duration blob_timeout = std::chrono::minutes(5);
  };
  /// `client` and `files` outlive it.
  RegistryClient(http::Client& client, net::FilePool& files, Options options)
      : client_(client), options_(std::move(options)), credentials_(options_.credentials, files) {}

  const Options& options() const { return options_; }
  /// A request for what follows /v2/.
  http::ClientRequest request_for(http::Method method, std::string_view path) const;
  /// Returns any status. `repository` is without the prefix, and may be empty. The request's target is a path, or a
  /// URL that the registry named. A streamed body is sent once: after a 401, the next request has the new login.
  /// A 429 is kOverloaded, and pauses requests of its kind.
  net::Task<http::ClientResponse> send(http::ClientRequest request, std::string repository);
  /// A read with a client's Authorization header, or without any. Answers no challenge, and ignores pauses.
  net::Task<http::ClientResponse> send_as(http::ClientRequest request, std::string authorization);
  /// As LentSecrets names it.
  std::string full_name(const std::string& repository) const {
    return fmt::format("{}:{}{}/{}{}", options_.address.host, options_.address.port, options_.api_path, options_.prefix,
                       repository);
  }
  /// GET /v2/ without credentials. The body is discarded.
  net::Task<http::ClientResponse> greet();

 private:
  struct Authorization {
    std::string header;
    RegistryCredentials::Value credentials;  // that it was made from
    std::uint64_t serial = 0;                // tells two logins apart that gave the same header
    friend bool operator==(const Authorization&, const Authorization&) = default;
  };
  /// The answer to one challenge, shared by all requests that get it.
  using Login = Renewed<Authorization>;

  bool is_own(const std::string& host, std::uint16_t port) const {
    return host == options_.address.host && port == options_.address.port;
  }
  void address(http::ClientRequest& request) const;
  /// One attempt, with its redirects. `request` ends as the last one that was sent.
  net::Task<http::ClientResponse> exchange(http::ClientRequest& request);
  net::Task<http::ClientResponse> exchange_once(http::ClientRequest& request);
  /// kDenied if the storage behind a redirect refuses a blob, which says nothing about the registry's will.
  net::Task<http::ClientResponse> follow_redirects(http::ClientRequest& request, http::ClientResponse response);
  /// After a 401 for a password. Fails, and pauses logins, if the password does not work without a repository either.
  net::Task<void> check_password(Authorization used);

  std::shared_ptr<Login> last_login(const std::string& use);
  /// `use` is empty for a server that the registry redirected to.
  std::shared_ptr<Login> login_for(const http::ClientResponse& refusal, const http::ClientRequest& request,
                                   const std::string& repository, const std::string& use);
  /// REQUIRES: mutex_ is held.
  void keep_login(const std::string& key, std::shared_ptr<Login> login, std::size_t header_bytes);
  /// Runs `attempt`, and charges its result to the entry of logins_.
  net::Task<Lasting<Authorization>> counted(std::string key, net::Task<Lasting<Authorization>> attempt);
  net::Task<Lasting<Authorization>> log_in(Challenge challenge, std::vector<std::string> scopes, bool is_redirected);
  net::Task<Lasting<std::string>> fetch_token(http::Url realm, std::string service, std::vector<std::string> scopes,
                                              RegistryCredentials::Value credentials);

  http::Client& client_;
  const Options options_;
  RegistryCredentials credentials_;
  std::atomic<std::uint64_t> serial_ = 0;
  std::mutex mutex_;                                                     // held while logins_ is changed
  TtlCache<std::shared_ptr<Login>> logins_{CacheKind::kRegistryLogins};  // by server, realm, service and scopes
  TtlCache<std::string> last_{CacheKind::kLastLogins};  // keys of logins_, by repository and kind of request
};

}  // namespace kraken::backend

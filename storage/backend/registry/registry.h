#pragma once
// An upstream registry as a backend that is only read: what the cluster lacks comes from there. A tag is asked for by
// HEAD, which counts against nobody's limit; a login that the registry asks for is made once and kept.
//
// Keys are what follows /v2/: "library/app/blobs/sha256:..", "library/app/manifests/v1" (layout.h).

#include <map>
#include <mutex>
#include <string>

#include "http/client.h"
#include "http/url.h"
#include "storage/backend/backend.h"
#include "storage/backend/redirect.h"
#include "storage/backend/registry/challenge.h"

namespace kraken::backend {

class Registry final : public Backend {
 public:
  struct Options {
    http::Url address;                          // its path means nothing
    std::shared_ptr<const net::TlsClient> tls;  // for every https
    std::string username;                       // "": nobody; a token may be wanted all the same
    std::string password;
    Duration timeout = std::chrono::seconds(30);  // without an answer
    std::string actions = "pull";                 // that a token is asked for
    Elsewhere elsewhere = {};
  };
  struct Login {
    std::string authorization;  // the header's value
    MonotonicTime until{};
  };
  /// `client` outlives it.
  Registry(http::Client& client, Options options) : client_(client), options_(std::move(options)) {}

  net::Task<Object> stat(std::string key) override;
  /// Of a tag: its manifest's digest as text.
  net::Task<std::unique_ptr<Download>> open(std::string key, std::uint64_t offset) override;
  /// Of tags, or of referrers.
  net::Task<std::vector<std::string>> names(std::string prefix, std::string after, std::size_t limit) override;
  // kUnsupported.
  net::Task<std::vector<std::string>> list(std::string prefix, std::size_t limit) override;
  net::Task<void> write(std::string key, File file) override;
  net::Task<void> put(std::string key, std::string value) override;
  net::Task<void> remove(std::string key) override;

  /// For whoever writes there (src/remotes): what a 401 wants of a request on this repository.
  net::Task<Login> log_in(const http::ClientResponse& refused, std::string repository);

 private:
  /// An answer of 2xx; logins and redirects are made on the way.
  net::Task<http::ClientResponse> get(http::Method method, std::string key, http::Headers headers);
  net::Task<Login> ask_token(Challenge challenge, std::string repository);
  net::Task<Digest> tag(std::string key);
  net::Task<std::vector<std::string>> tags(std::string prefix, std::string after, std::size_t limit);
  net::Task<std::vector<std::string>> referrers(std::string key);
  http::ClientRequest request(http::Method method, const http::Url& url, http::Headers headers) const;

  http::Client& client_;
  const Options options_;
  std::mutex mutex_;
  std::map<std::string, Login> logins_;  // by repository; at most kLoginsMax
};

}  // namespace kraken::backend

#pragma once
// An upstream registry as a read-only backend. Tags are resolved by HEAD, which Docker Hub does not count as a pull.
//
// Keys are what follows /v2/: "library/app/blobs/sha256:..", "library/app/manifests/v1" (layout.h). The cluster stores
// a manifest as a blob, so one has a blob's key here too; see `expect_manifest`.

#include <atomic>
#include <set>
#include <string>

#include "src/base/ttl_cache.h"
#include "storage/backend/backend.h"
#include "storage/backend/listing_bounds.h"
#include "storage/backend/registry/registry_client.h"
#include "storage/backend/slots.h"

namespace kraken::backend {

class Registry final : public Backend {
 public:
  using Options = RegistryClient::Options;
  /// Follows the digest of a tag that another Kraken cluster has served with a warning.
  static constexpr std::string_view kUnconfirmed = " unconfirmed";

  /// `client` and `files` outlive it.
  Registry(http::Client& client, net::FilePool& files, Options options) : client_(client, files, std::move(options)) {}

  net::Task<Object> stat(std::string key) override;
  /// Of a tag: its manifest's digest as text.
  net::Task<std::unique_ptr<Download>> open(std::string key, std::uint64_t offset) override;
  net::Task<std::unique_ptr<Download>> open_range(std::string key, std::uint64_t offset, std::uint64_t length) override;
  /// Of tags, of referrers, or with the prefix "_catalog" of repositories. kUnsupported: it lacks or denies one of the
  /// last two APIs.
  net::Task<std::vector<std::string>> names(std::string prefix, std::string after, std::size_t limit) override;
  net::Task<void> ping(std::string absent_key) override;
  net::Task<void> check_login() override;
  // kUnsupported.
  net::Task<std::vector<std::string>> list(std::string prefix, std::size_t limit) override;
  net::Task<void> write(std::string key, File file) override;
  net::Task<void> put(std::string key, std::string value) override;
  net::Task<void> remove(std::string key) override;

  Registry* registry() override { return this; }

  RegistryClient& client() { return client_; }
  /// For a while, the blob with this key is requested as a manifest. So is one that a tag has just named.
  void expect_manifest(const std::string& key);

 private:
  struct NameList {
    std::set<std::string> names;
    std::string next;  // the key of the next page; empty once the list is complete
    ListingBounds bounds;
    auto owned() const { return std::tie(names, next); }
  };

  struct ExpectedManifest {
    std::string tag_key;  // that has named it, if any
    std::string body;     // if that request has brought it
    auto owned() const { return std::tie(tag_key, body); }
  };

  /// A 2xx response, which is that of a GET if HEAD was refused. A kNotFound that `is_refusal` is about something that
  /// may exist: it is denied, or no registry has answered.
  net::Task<http::ClientResponse> get(http::Method method, std::string key, http::Headers headers);
  /// The same, with each lent secret in turn, and last with its own account.
  net::Task<http::ClientResponse> get_with_secrets(http::ClientRequest request, std::string key);
  /// The same with one secret, or with its own account if that is empty.
  net::Task<http::ClientResponse> get_as(http::ClientRequest request, std::string key, std::string secret);
  net::Task<http::ClientResponse> send(http::ClientRequest request, std::string repository, std::string secret);
  /// These two fail with what the response means.
  net::Task<http::ClientResponse> explain(http::ClientResponse response, std::string key, std::string secret);
  net::Task<http::ClientResponse> explain_refusal(http::ClientResponse response, std::string key, std::string secret);
  Error explain_login(Error error, const std::string& key);
  Error hidden(const std::string& key) const;
  void note(const Error* error);

  net::Task<std::string> tag(std::string key);
  /// The body of a response, which is empty for HEAD. Schema 1 is withheld.
  net::Task<std::string> manifest_in(http::ClientResponse& response);
  net::Task<std::string> get_manifest(std::string key);
  /// `key` is the blob's.
  net::Task<std::string> manifest(std::string key, ExpectedManifest expected);
  net::Task<std::unique_ptr<Download>> open_manifest(std::string key, ExpectedManifest expected, std::uint64_t offset);
  net::Task<std::unique_ptr<Download>> open_blob(std::string key, std::uint64_t offset);

  net::Task<std::shared_ptr<const NameList>> whole_list(std::string prefix, std::shared_ptr<const NameList> begun);
  net::Task<void> complete(std::string prefix, NameList& list);
  net::Task<void> add_tags(NameList& list);
  net::Task<void> add_referrers(NameList& list);
  net::Task<void> add_repositories(NameList& list);

  RegistryClient client_;
  /// So many more pulls may be refused for lack of credentials before that is a problem. Each answer raises it.
  std::atomic<int> denials_left_ = 1;
  std::atomic<MonotonicTime> limited_until_{};  // a rate limit is a problem until then, or until the next answer
  TtlCache<ExpectedManifest> manifests_{CacheKind::kUpstreamManifests};  // by the blob's key
  Slots long_listings_{4};  // bounds the memory of those that are being read
  /// By prefix: lists that were interrupted, or that a caller has not read to their end.
  TtlCache<std::shared_ptr<const NameList>> lists_{CacheKind::kUnfinishedLists};
};

}  // namespace kraken::backend

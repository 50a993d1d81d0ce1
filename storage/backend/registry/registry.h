#pragma once
// An upstream registry as a read-only backend. Tags are resolved by HEAD, which Docker Hub does not count as a pull.
//
// Keys are what follows /v2/: "library/app/blobs/sha256:..", "library/app/manifests/v1" (layout.h).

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
  /// Of tags, or of referrers.
  net::Task<std::vector<std::string>> names(std::string prefix, std::string after, std::size_t limit) override;
  net::Task<void> ping(std::string absent_key) override;
  net::Task<void> check_login() override;
  // kUnsupported.
  net::Task<std::vector<std::string>> list(std::string prefix, std::size_t limit) override;
  net::Task<void> write(std::string key, File file) override;
  net::Task<void> put(std::string key, std::string value) override;
  net::Task<void> remove(std::string key) override;

  RegistryClient& client() { return client_; }

 private:
  struct NameList {
    std::set<std::string> names;
    std::string next;  // the key of the next page; empty once the list is complete
    ListingBounds bounds;
    auto owned() const { return std::tie(names, next); }
  };

  /// A 2xx response. `if_hidden` marks the kNotFound for something that may exist: it is denied, or no registry
  /// has answered.
  net::Task<http::ClientResponse> get(http::Method method, std::string key, http::Headers headers,
                                      Refused if_hidden = Refused::kNothing);
  /// The same, with each lent secret in turn, and last with its own account.
  net::Task<http::ClientResponse> get_with_secrets(http::ClientRequest request, std::string repository,
                                                   Refused if_hidden);
  net::Task<http::ClientResponse> accept(http::ClientResponse response, Refused if_hidden);
  net::Task<std::string> tag(std::string key);
  net::Task<std::shared_ptr<const NameList>> whole_list(std::string prefix, std::shared_ptr<const NameList> begun);
  net::Task<void> complete(std::string prefix, NameList& list);
  net::Task<void> add_tags(NameList& list);
  net::Task<void> add_referrers(NameList& list);

  RegistryClient client_;
  Slots long_listings_{4};  // bounds the memory of those that are being read
  /// By prefix: lists that were interrupted, or that a caller has not read to their end.
  TtlCache<std::shared_ptr<const NameList>> lists_{CacheKind::kUnfinishedLists};
};

}  // namespace kraken::backend

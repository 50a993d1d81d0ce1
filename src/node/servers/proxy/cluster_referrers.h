#pragma once
// Who refers to a manifest (distribution-spec "Listing Referrers"): from the rows that are written in each referrer's
// own entry, so that none is lost where many attach at once. What clients listed under the fallback tag
// (sha256-<hex of the subject>) and the repository has is merged in. A subject that is named by its SHA-512 has a list
// of its own. Threads: any. What is passed to the constructor outlives it.

#include "src/node/metadata/client.h"
#include "src/registry/oci/registry.h"

namespace kraken::proxy {

class ClusterReferrers final : public registry::Referrers {
 public:
  ClusterReferrers(metadata::Client& metadata, const content::Store& store, bool without_quorum = false)
      : metadata_(metadata), store_(store), without_quorum_(without_quorum) {}

  net::Task<registry::ReferrersPage> list(Repository repository, DigestName subject,
                                          std::optional<DigestName> after) override;

 private:
  net::Task<> describe(Repository repository, registry::Referrer& referrer);
  /// None: the cluster lacks the tag, and its backend cannot be asked. Sets `stale` if the tag is.
  net::Task<std::optional<std::vector<registry::Referrer>>> in_fallback_tag(Repository repository, DigestName subject,
                                                                            std::optional<registry::Staleness>& stale);
  /// How current the catalog's list is. `problem`: why the backend's is not all in it. kUnavailable: it may be a part.
  net::Task<std::optional<registry::Staleness>> judge(Repository repository, DigestName subject,
                                                      std::optional<Error> problem);

  metadata::Client& metadata_;
  const content::Store& store_;
  const bool without_quorum_;
};

}  // namespace kraken::proxy

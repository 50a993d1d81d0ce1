#pragma once
// Turns a commit of a hub, or a part of one, into a cached and tagged manifest. LFS files come with their SHA-256 and
// are not fetched. The others have to be, to learn it. Threads: any loop.

#include "src/base/ttl_cache.h"
#include "src/core/artifact/files.h"
#include "src/node/blobs/service.h"
#include "src/node/catalog/catalog.h"
#include "src/node/metadata/client.h"
#include "src/registry/hub/listing.h"
#include "storage/backend/huggingface/hub_client.h"
#include "storage/backend/slots.h"

namespace kraken::hub {

class Builder {
 public:
  /// The references outlive it.
  Builder(catalog::Catalog& catalog, blobs::Service& blobs, net::FilePool& pool)
      : catalog_(catalog), blobs_(blobs), pool_(pool) {}

  /// kTooLarge beyond `count_max`. Leaves out the paths that a manifest cannot have.
  net::Task<artifact::Files> list(backend::HubClient& hub, backend::HubRevision revision, std::size_t count_max);
  /// Of the files, or of their listing if `hub_part` says so. Every node builds the same manifest.
  net::Task<Digest> build(backend::HubClient& hub, QualifiedTag name, artifact::Files content);

 private:
  struct Job {
    backend::HubClient& hub;
    Repository repository;
    TagName tag;
    backend::HubRevision revision;
    Result<> result = {};  // the first failure ends the other downloads
  };

  net::Task<> fill_digest(Job& job, artifact::File& file);
  net::Task<Digest> fetch(Job& job, const artifact::File& file);
  net::Task<> store(Repository repository, Digest digest, std::string_view content);
  net::Task<Digest> commit(Job& job, artifact::Packed packed);

  catalog::Catalog& catalog_;
  metadata::Client& metadata_ = catalog_.metadata();
  blobs::Service& blobs_;
  net::FilePool& pool_;
  backend::Slots lists_{8};
  backend::Slots builds_{16};
  backend::Slots downloads_{8};  // each holds a file in memory
  /// By git hash and repository: for the next attempt, and the next commit.
  TtlCache<Digest> stored_{CacheKind::kHubStoredFiles};
};

}  // namespace kraken::hub

#pragma once
// Turns a commit of a hub into a cached manifest, tagged with the commit. LFS files come with their SHA-256 and are not
// fetched. The others have to be, to learn it. Threads: any loop.

#include "src/artifact/files.h"
#include "src/base/ttl_cache.h"
#include "src/blobs/service.h"
#include "src/metadata/client.h"
#include "storage/backend/huggingface/hub_client.h"
#include "storage/backend/slots.h"

namespace kraken::hub {

class Builder {
 public:
  /// The references outlive it.
  Builder(metadata::Client& metadata, blobs::Service& blobs, net::FilePool& pool)
      : metadata_(metadata), blobs_(blobs), pool_(pool) {}

  /// Every node builds the same manifest.
  net::Task<Digest> build(backend::HubClient& hub, Repository repository, backend::HubRevision revision);

 private:
  struct Job {
    backend::HubClient& hub;
    Repository repository;
    backend::HubRevision revision;
    Result<> result = {};  // the first failure ends the other downloads
  };

  net::Task<> fill_digest(Job& job, backend::HubFile file, Digest& digest);
  net::Task<Digest> fetch(Job& job, backend::HubFile file);
  net::Task<> store(Repository repository, Digest digest, std::string_view content);
  net::Task<Digest> commit(Job& job, artifact::Packed packed);

  metadata::Client& metadata_;
  blobs::Service& blobs_;
  net::FilePool& pool_;
  backend::Slots builds_{8};
  backend::Slots downloads_{8};      // each holds a file in memory
  TtlCache<Digest> stored_{50'000};  // by git hash and repository: for the next attempt, and the next commit
};

}  // namespace kraken::hub

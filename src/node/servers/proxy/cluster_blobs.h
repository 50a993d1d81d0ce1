#pragma once
// The registry's uploads, mounts and deletes of blobs, over the cluster's blob service.
// Threads: any. What is passed to the constructor outlives it.

#include <string>
#include <utility>

#include "src/node/metadata/client.h"
#include "src/registry/oci/registry.h"
#include "src/core/ring/current.h"

namespace kraken::blobs {
class Service;
}
namespace kraken::http {
class Client;
}

namespace kraken::proxy {

class ClusterBlobs final : public registry::BlobWriter {
 public:
  /// `addresses`: of the nodes' proxies, for requests about uploads that live there.
  ClusterBlobs(blobs::Service& blobs, metadata::Client& metadata, http::Client& client, std::string self, ring::Addresses addresses)
      : blobs_(blobs), metadata_(metadata), client_(client), self_(std::move(self)), addresses_(std::move(addresses)) {}


  net::Task<UploadId> start(Repository repository, std::string user) override;
  net::Task<UploadId> start_manifest(Repository repository) override;
  net::Task<UploadId> start_sha512(Repository repository, std::string user) override;
  net::Task<> start_elsewhere(http::Exchange& exchange) override;
  bool has_failed() const override;
  net::Task<std::uint64_t> status(Repository repository, UploadId id) override;
  net::Task<std::uint64_t> append(Repository repository, UploadId id, std::optional<std::uint64_t> offset,
                                  std::optional<std::uint64_t> length, http::BodyReader body) override;
  net::Task<> append_last(Repository repository, UploadId id, DigestName digest, std::optional<std::uint64_t> offset,
                          std::optional<std::uint64_t> length, http::BodyReader body) override;
  net::Task<> finish(Repository repository, UploadId id, DigestName digest) override;
  net::Task<> cancel(Repository repository, UploadId id) override;
  net::Task<bool> mount(Repository repository, Digest digest, std::optional<Repository> from) override;
  net::Task<std::vector<Repository>> members(Digest digest) override;
  net::Task<> remove(Repository repository, Digest digest) override;
  bool is_local(UploadId id) const override;
  net::Task<> forward(http::Exchange& exchange, UploadId id) override;

 private:
  /// kNotFound: the upload is another repository's, which is told where that makes a difference.
  Result<> check(const Repository& repository, const UploadId& id) const;

  blobs::Service& blobs_;
  metadata::Client& metadata_;
  http::Client& client_;
  const std::string self_;
  const ring::Addresses addresses_;
};

}  // namespace kraken::proxy

#pragma once
// The blobs of a node's content::Store. Their providers are, in order: this node's file, the other holders, and a
// backend, through the growing upload of the node that fetches the blob. Threads: any loop.

#include "src/node/blobs/backends/backend_cache.h"
#include "src/registry/content/store.h"

namespace kraken::blobs {

class Reader final : public Component, public content::Blobs {
 public:
  Reader(Resources& resources, ReplicaReader& stored, BackendCache& cache)
      : Component(resources), stored_(stored), cache_(cache) {}

  /// `renew`, or else the size in the repository's backend.
  net::Task<std::uint64_t> stat(content::Checked blob) override;
  net::Task<content::SourcePtr> open(content::Checked blob, content::ReadOptions options) override;

  /// kNotFound: there is none within the permit's scope. A stale read confirms that with a linearizable one.
  net::Task<metadata::BlobRow> record(content::Checked blob,
                                      content::Consistency consistency = content::Consistency::kConfigured);
  /// The size. A condemned record lives again, so that a push can rely on the blob for a while.
  net::Task<std::uint64_t> renew(content::Checked blob);
  /// `record` for those that need only its verdict. It costs nothing if the permit covers all blobs.
  net::Task<> check_member(content::Checked blob);
  /// The same, but the repository's backend may vouch for the blob. False: no node has it, so it may come from there.
  net::Task<bool> admit(content::Checked blob);
  /// After a read has failed with `missing`: brings the blob from a backend, or fails with `missing` if none has it.
  net::Task<> fetch(content::Checked blob, Error missing, Duration patience);

 private:
  /// The repository that has to have the blob; none if the permit covers all.
  Result<std::optional<Repository>> member(const content::Permit& permit) const;
  net::Task<bool> may_be_in_backend(content::Checked blob, Code missing);
  /// The last provider: `from_backend`, or else straight from the backend if no node has room for the blob.
  net::Task<content::SourcePtr> fetched_or_passed(content::Checked blob, content::ReadOptions options,
                                                  std::optional<Error> missing, const content::Attempt& attempt);
  /// `missing`: why there is no record; none if its holders have passed.
  net::Task<content::SourcePtr> from_backend(content::Checked blob, content::ReadOptions options,
                                             std::optional<Error> missing, const content::Attempt& attempt);

  ReplicaReader& stored_;
  BackendCache& cache_;
};

}  // namespace kraken::blobs

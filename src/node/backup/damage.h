#pragma once
// Unusable blobs, and the images that they break. Threads: the job's loop.

#include "src/node/backup/digest_set.h"
#include "src/node/backup/job.h"

namespace kraken::backup {

class Damage {
 public:
  /// `what` completes "blob sha256:... ".
  void add(const Digest& blob, std::string_view what);
  std::uint64_t blobs() const { return blobs_; }

  /// Finds the manifests that need these blobs, also through indexes, and emits an "affected" event for each of their
  /// tags, or for the manifest if it has none. Returns a sentence that names the first blobs and images.
  net::Task<std::string> report(Job& job, Parts repositories);
  /// Whether a blob or manifest is affected, as of the last report().
  bool affects(const Digest& digest) const { return affected_.contains(digest); }

 private:
  net::Task<> emit(Job& job, std::vector<std::string> images);

  DigestSet affected_;
  std::uint64_t blobs_ = 0, images_ = 0;
  std::vector<std::string> first_blobs_, first_images_;
};

}  // namespace kraken::backup

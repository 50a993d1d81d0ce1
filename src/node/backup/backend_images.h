#pragma once
// Makes adopted manifests independent of their backend. Their layers may have no record, and their references grant no
// access. Once each reference is shown to belong to the repository, the manifest is saved like a pushed one.
// Threads: the job's loop.

#include <map>

#include "src/node/backup/backend_survey.h"

namespace kraken::backup {

class BackendImages {
 public:
  BackendImages(Job& job, bool reads_backends, BackendGaps& gaps)
      : job_(job), reads_backends_(reads_backends), gaps_(gaps) {}

  /// Returns the repositories' part with those manifests changed. Adds to `layers` what only a backend may have.
  net::Task<Part> resolve(Part repositories, PartWriter& layers);
  /// Whether the backup is meant to lack some of its blobs. An image that a client has tagged here is always saved.
  bool is_left_out(const ManifestRecord& manifest) const {
    return manifest.imported && (manifest.cached || (!reads_backends_ && manifest.time_ms == 0));
  }

 private:
  net::Task<> resolve_batch(Records& records, PartWriter& out, PartWriter& layers);
  net::Task<> resolve_manifest(ManifestRecord& manifest, std::vector<BlobRecord>& layers);
  /// The blob's size in the repository's backend. kNotFound.
  net::Task<std::uint64_t> find_in_backend(Repository repository, Digest digest);

  Job& job_;
  const bool reads_backends_;
  BackendGaps& gaps_;
  std::map<std::string, int> failures_in_row_;  // by backend
};

}  // namespace kraken::backup

#pragma once
// Writes a backup's manifests and tags through the log, in the order of a push. Sends no webhooks.
// Threads: the job's loop.

#include "src/backup/job.h"

namespace kraken::backup {

class CatalogWriter {
 public:
  /// A full restore also brings back tombstones and replication versions, and leaves backends and remotes to `resume`.
  /// Any other counts as a new push with the old age.
  CatalogWriter(Job& job, bool is_full) : job_(job), is_full_(is_full) {}

  /// REQUIRES: their blobs are in the cluster.
  net::Task<> write(Records& records);

  std::uint64_t manifests = 0, tags = 0, overwritten = 0, conflicts = 0;

 private:
  net::Task<> write_manifest(const ManifestRecord& record);
  net::Task<> put_manifest(const ManifestRecord& record);
  net::Task<> put_tombstone(const ManifestRecord& record);
  net::Task<> write_tag(const TagRecord& record);
  net::Task<> put_tag(const TagRecord& record, std::optional<metadata::TagRow> current);
  net::Task<> put_tombstone(const TagRecord& record);
  net::Task<> put_name(Repository repository, Digest manifest, std::vector<TagName> named, std::string sha512);
  net::Task<> report_conflict(const TagRecord& record, std::string why);
  metadata::TagTasks tasks_for(metadata::Change change, std::vector<TagName> named, bool is_cached) const;

  Job& job_;
  const bool is_full_;
};

}  // namespace kraken::backup

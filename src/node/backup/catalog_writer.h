#pragma once
// Writes a backup's manifests and tags through the log, in the order of a push. It skips quotas, write-through and
// webhooks, and takes protection, write-back and remotes from the catalog.
// Threads: the job's loop.

#include "src/node/backup/job.h"
#include "src/node/catalog/policy.h"

namespace kraken::backup {

class CatalogWriter {
 public:
  /// Given the time of the lost cluster's last backup, this is a recovery. It also brings back history, tombstones and
  /// replication versions, replaces what was read from backends, and leaves backends and remotes to `resume`. Later
  /// deletes were made in this cluster, and stand. Any other restore counts as a new push with the old age.
  CatalogWriter(Job& job, std::optional<std::uint64_t> lost_ms)
      : job_(job), is_recovery_(lost_ms), lost_ms_(lost_ms.value_or(0)) {}

  /// REQUIRES: their blobs are in the cluster.
  net::Task<> write(Records& records);
  /// After the last write().
  net::Task<> finish();

  std::uint64_t manifests = 0, tags = 0, overwritten = 0, conflicts = 0;

 private:
  net::Task<> write_manifest(const ManifestRecord& record);
  net::Task<> put_manifest(const ManifestRecord& record);
  net::Task<> put_tombstone(const ManifestRecord& record);
  net::Task<> write_tag(const TagRecord& record);
  net::Task<> recover_tag(const TagRecord& record);
  net::Task<> write_value(const TagRecord& record, std::optional<metadata::TagRow> current);
  net::Task<> put_tag(const TagRecord& record, std::optional<metadata::TagRow> current);
  net::Task<> put_history(const TagRecord& record);
  bool is_deleted_here(std::uint64_t deleted_ms) const {
    return is_recovery_ && deleted_ms > lost_ms_ && !job_.request.overwrite;
  }
  net::Task<> put_tombstone(const TagRecord& record);
  net::Task<> put_name(Repository repository, Digest manifest, std::vector<TagName> named, std::string sha512);
  net::Task<> report_conflict(const TagRecord& record, std::string why);
  metadata::TagTasks tasks_for(catalog::Change change, std::vector<TagName> named, bool is_upstreams) const;

  Job& job_;
  const bool is_recovery_;
  const std::uint64_t lost_ms_;
  std::vector<ManifestRecord> listed_;  // deleted in the backup, but an imported index lists them
};

}  // namespace kraken::backup

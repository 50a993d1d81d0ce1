// The rules that depend on where and when a tag or manifest originated (docs/design/content-model.md).

#include "src/core/manifest.h"
#include "src/node/metadata/state/applier.h"
#include "src/node/metadata/state/mutants.h"

namespace kraken::metadata::state {

bool Applier::may_import(const Repository& repository, const std::vector<TagName>& tags) {
  for (const TagName& tag : tags) {
    const auto row = get(kTags, {repository, tag});
    if (!row || (!row->tombstone && row->provenance.is_imported()) || mutant(Mutant::kImportReplaces)) continue;
    refuse(Refusal::kExists);
    return false;
  }
  return true;
}

void Applier::renew_manifest(const Retag& command, ManifestRow row) {
  // A burst of tags for one image rewrites its row once.
  const std::uint64_t resolution_ms = command.tags.empty() ? 0 : 1000;
  if (command.provenance.time_ms <= row.provenance.time_ms + resolution_ms) return;
  row.provenance = command.provenance;
  row.time = at_.now;
  put(kManifests, {command.repository, command.manifest}, row);
  if (command.tags.empty()) add_manifest_tasks(command.repository, command.manifest, command.tasks);
}

void Applier::plan_manifest_write_back(const Repository& repository, const Digest& manifest, Duration delay) {
  TaskRow task;
  task.kind = TaskKind::kWriteBackTag;
  task.repository = repository;
  task.manifest = manifest;
  add_task(std::move(task), delay);
}

void Applier::retire_manifest(const DeleteManifest& command, ManifestRow row) {
  const Key key{command.repository, command.manifest};
  const auto has_attachments = [&] {
    auto tags = range(kTags, command.repository);
    tags.narrow_to("sha256-" + command.manifest.hex());
    return any(tags) || any(range(kReferrers, command.repository, command.manifest));
  };
  // Replication, retention and undelete must be able to tell a deleted manifest from one that was never pushed.
  const bool is_dated = command.provenance.is_recorded();
  const bool is_remembered =
      is_dated && (told_ != nullptr || row.subject || Manifest::is_index_type(row.media_type) || has_attachments());
  if (!command.tombstone && !is_remembered) return erase(kManifests, key);

  row.references.clear();
  row.revision = at_.index;
  row.time = at_.now;
  row.tombstone = true;
  row.provenance.time_ms = is_dated ? std::max(command.provenance.time_ms, row.provenance.time_ms) : 0;
  put(kManifests, key, row);
  if (!is_dated || row.provenance.is_cached()) return;
  if (command.tombstone) return plan_manifest_write_back(command.repository, command.manifest, Duration::zero());

  TaskRow expiry;
  expiry.kind = TaskKind::kForgetVersion;
  expiry.repository = command.repository;
  expiry.manifest = command.manifest;
  expiry.tag_revision = at_.index;
  add_task(std::move(expiry), kDeletedVersionKeep);
}

}  // namespace kraken::metadata::state

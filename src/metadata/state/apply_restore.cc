// The two steps of a restore that ordinary pushes and deletes cannot express (docs/design/backup.md).

#include "src/metadata/state/applier.h"

namespace kraken::metadata::state {

using kv::Family;

void Applier::on(const RaiseRevisions& command) {
  if (command.base > kRevisionBaseMax) return malformed("the revision base is too large");
  const std::string key = keys::revision_base(at_.shard);
  if (command.base > read<RevisionBaseRow>(Family::kTag, key).value_or(RevisionBaseRow{}).base)
    rows_.put(Family::kTag, key, encode(RevisionBaseRow{command.base}));
}

void Applier::on(const PutTombstone& command) {
  if (command.tag) {
    if (!check_tags({*command.tag}, {})) return;
    const std::string key = keys::tag(at_.shard, command.repository, *command.tag);
    if (has(Family::kTag, key)) return refuse(Refusal::kExists);
    return rows_.put(Family::kTag, key,
                     encode(TagRow{.digest = command.manifest,
                                   .revision = at_.index,
                                   .time = at_.now,
                                   .tombstone = true,
                                   .provenance = command.provenance}));
  }
  const std::string key = keys::manifest(at_.shard, command.repository, command.manifest);
  if (has(Family::kManifest, key)) return refuse(Refusal::kExists);
  ManifestRow row;
  row.media_type = command.media_type;
  row.subject = command.subject;
  row.revision = at_.index;
  row.time = at_.now;
  row.tombstone = true;
  row.provenance = command.provenance;
  rows_.put(Family::kManifest, key, encode(row));
}

}  // namespace kraken::metadata::state

// The two steps of a restore that ordinary pushes and deletes cannot express (docs/design/backup.md).

#include "src/node/metadata/state/applier.h"

namespace kraken::metadata::state {

void Applier::on(const RaiseRevisions& command) {
  if (command.base > kRevisionBaseMax) return malformed("the revision base is too large");
  if (command.base > get(kRevisionBase).value_or(RevisionBaseRow{}).base) put(kRevisionBase, {}, {command.base});
}

void Applier::on(const PutTombstone& command) {
  if (command.tag) {
    if (!check_tags({*command.tag}, {})) return;
    const Key key{command.repository, *command.tag};
    if (has(kTags, key)) return refuse(Refusal::kExists);
    return put(kTags, key,
               TagRow{.digest = command.manifest,
                      .revision = at_.index,
                      .time = at_.now,
                      .tombstone = true,
                      .provenance = command.provenance});
  }
  const Key key{command.repository, command.manifest};
  if (has(kManifests, key)) return refuse(Refusal::kExists);
  ManifestRow row;
  row.media_type = command.media_type;
  row.subject = command.subject;
  row.revision = at_.index;
  row.time = at_.now;
  row.tombstone = true;
  row.provenance = command.provenance;
  put(kManifests, key, row);
}

}  // namespace kraken::metadata::state

// The end of cached images, and of rows that have outlived their content.

#include "src/metadata/state/applier.h"
#include "src/metadata/state/upkeep_reads.h"

namespace kraken::metadata::state {

using kv::Family;

void Applier::note_manifest_pulled(const NamedManifest& name) {
  const auto row = read<ManifestRow>(Family::kManifest, keys::manifest(at_.shard, name.repository, name.manifest));
  if (row && !row->tombstone && row->provenance.is_cached())
    rows_.put(Family::kManifest, keys::manifest_pulled(at_.shard, name.repository, name.manifest),
              encode(PulledRow{at_.now}));
}

void Applier::on(const NoteManifestsPulled& command) {
  if (command.manifests.size() > kPulledMax) return malformed("too many manifests");
  for (const NamedManifest& name : command.manifests) note_manifest_pulled(name);
}

void Applier::on(const ForgetCached& command) {
  const std::string key = keys::manifest(at_.shard, command.repository, command.manifest);
  const auto row = read<ManifestRow>(Family::kManifest, key);
  if (!row || row->tombstone) return refuse(Refusal::kNoManifest);
  const auto use = UpkeepReads(at_.shard, rows_, at_.now).cached_use({command.repository, command.manifest}, *row);
  if (!use) unreadable(Family::kManifest, key, use.error());
  if (!*use) return refuse(Refusal::kReferenced);
  if ((*use)->idle < command.idle) return refuse(Refusal::kGraceNotOver);
  on(DeleteManifest{.repository = command.repository, .manifest = command.manifest});
  for (const TagName& tag : (*use)->tags)
    for (const std::string& entry : keys_in(Family::kTag, keys::tag_history(at_.shard, command.repository, tag)))
      rows_.erase(Family::kTag, entry);
}

void Applier::on(const RemoveLeftovers& command) {
  if (command.keys.size() > kPageMax) return malformed("too many rows");
  const UpkeepReads reads(at_.shard, rows_, at_.now);
  const auto [family, range] = reads.location_of(command.kind);
  for (const std::string& key : command.keys) {
    if (key < range.from || key >= range.to) continue;
    const auto value = rows_.get(family, key);
    if (!value) unreadable(family, key, value.error());
    const auto is_leftover = *value ? reads.is_leftover(command.kind, command.keep, key, **value) : false;
    if (!is_leftover) unreadable(family, key, is_leftover.error());
    if (!*is_leftover) continue;

    // These two go in two steps. A push in between erases the notice, and so keeps the row.
    std::string notice;
    if (command.kind == Leftover::kAlias) notice = keys::unused_alias(at_.shard, *keys::parse_alias(key));
    if (const auto member = command.kind == Leftover::kMember ? keys::parse_member(key) : std::nullopt)
      notice = keys::gone(at_.shard, member->digest, member->repository);
    if (!notice.empty() && has(family, notice)) {
      rows_.erase(family, notice);
    } else if (!notice.empty() && (command.hides_first || command.kind == Leftover::kAlias)) {
      rows_.put(family, notice, encode(GoneRow{at_.now}));
      continue;
    }
    rows_.erase(family, key);
    ++out_.removed;
  }
}

}  // namespace kraken::metadata::state

// The end of cached images, and of rows that have outlived their content.

#include "src/node/metadata/state/applier.h"
#include "src/node/metadata/state/upkeep_reads.h"

namespace kraken::metadata::state {

void Applier::note_manifest_pulled(const NamedManifest& name) {
  const auto row = get(kManifests, {name.repository, name.manifest});
  if (row && !row->tombstone && row->provenance.is_cached())
    put(kManifestPulls, {name.repository, name.manifest}, PulledRow{at_.now});
}

void Applier::on(const NoteManifestsPulled& command) {
  if (command.manifests.size() > kPulledMax) return malformed("too many manifests");
  for (const NamedManifest& name : command.manifests) note_manifest_pulled(name);
}

void Applier::on(const NoteReferrersCached& command) {
  const auto row = get(kManifests, {command.repository, command.subject});
  if (!row || row->tombstone || !row->provenance.is_cached()) return refuse(Refusal::kNoManifest);
  put(kReferrersCached, {command.repository, command.subject}, NoValue());
}

void Applier::on(const ForgetCached& command) {
  const auto row = get(kManifests, {command.repository, command.manifest});
  if (!row || row->tombstone) return refuse(Refusal::kNoManifest);
  const auto use = readable(UpkeepReads(rows_, at_.now).cached_use({command.repository, command.manifest}, *row));
  if (!use) return refuse(Refusal::kReferenced);
  if (use->idle < command.idle) return refuse(Refusal::kGraceNotOver);
  on(DeleteManifest{.repository = command.repository, .manifest = command.manifest});
  for (const TagName& tag : use->tags) erase_all(range(kTagHistory, command.repository, tag));
}

void Applier::on(const RemoveLeftovers& command) {
  if (command.keys.size() > kPageMax) return malformed("too many rows");
  const UpkeepReads reads(rows_, at_.now);
  const KeyRange candidates = reads.range_of(command.kind);
  // Aliases and members go in two steps. A push in between erases the notice, and so keeps the row.
  const auto gives_notice = [&]<class T>(const T& notices, const T::Key& key, bool is_needed) {
    if (has(notices, key)) {
      erase(notices, key);
      return false;
    }
    if (is_needed) put(notices, key, GoneRow{at_.now});
    return is_needed;
  };
  for (const std::string& key : command.keys) {
    if (!candidates.contains(key)) continue;
    const auto value = readable(rows_.bytes_at(candidates.family, key));
    if (!value || !readable(reads.is_leftover(command.kind, command.keep, key, *value))) continue;
    if (command.kind == Leftover::kAlias) {
      const auto [name] = *kAliases.parse(key);
      if (gives_notice(kUnusedAliases, {name}, true)) continue;
    } else if (command.kind == Leftover::kMember) {
      const auto [digest, repository] = *kMembers.parse(key);
      if (gives_notice(kGone, {digest, repository}, command.hides_first)) continue;
    }
    writes_.erase(candidates.family, key);
    ++out_.removed;
  }
}

}  // namespace kraken::metadata::state

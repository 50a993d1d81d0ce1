// Each repository's manifests and bytes, counted in the entry that stores or deletes a manifest.

#include "src/node/metadata/state/applier.h"

namespace kraken::metadata::state {

bool Applier::is_counted(const NamedManifest& name) const {
  const auto share = get(kShares, {name.repository, name.manifest});
  return share && share->is_counted_manifest;
}

std::uint64_t Applier::count(const NamedManifest& name, const ManifestRow& row,
                             const std::vector<std::uint64_t>& sizes) {
  if (sizes.size() != row.references.size() + 1) {
    if (const auto state = get(kUpkeep)) put(kUpkeep, {}, UpkeepRow{state->since, at_.index});
    return 0;
  }
  std::uint64_t added = 0;
  update_count(kShares, {name.repository, name.manifest}, [](ShareRow& share) { share.is_counted_manifest = true; });
  update_count(kUsages, {name.repository}, [&](UsageRow& usage) {
    ++usage.manifests;
    if (row.push.is_import()) {
      ++usage.imported;
      return;
    }
    for (std::size_t i = 0; i < sizes.size(); ++i) {
      update_count(kShares, {name.repository, i < row.references.size() ? row.references[i] : name.manifest},
                   [&](ShareRow& share) {
                     if (share.uses++ == 0) added += share.bytes = sizes[i];
                   });
    }
    usage.bytes += added;
  });
  return added;
}

/// Erases only what exists, so that an entry for a manifest without such rows writes what it always did.
void Applier::uncount(const NamedManifest& name, const ManifestRow& row) {
  if (row.provenance.is_cached()) {
    erase_if_present(kManifestPulls, {name.repository, name.manifest});
    erase_if_present(kReferrersCached, {name.repository, name.manifest});
    if (row.subject) erase_if_present(kReferrersCached, {name.repository, *row.subject});
  }
  if (!is_counted(name)) return;
  update_count(kShares, {name.repository, name.manifest}, [](ShareRow& share) { share.is_counted_manifest = false; });
  update_count(kUsages, {name.repository}, [&](UsageRow& usage) {
    if (--usage.manifests == 0) erase_if_present(kAllowances, {name.repository});
    if (row.push.is_import()) {
      --usage.imported;
      return;
    }
    const auto release = [&](ShareRow& share) {
      if (--share.uses == 0) usage.bytes -= std::exchange(share.bytes, 0);
    };
    for (const Digest& digest : row.references) update_count(kShares, {name.repository, digest}, release);
    update_count(kShares, {name.repository, name.manifest}, release);
  });
}

void Applier::on(const CountManifests& command) {
  if (command.manifests.size() > kPageMax) return malformed("too many manifests");
  const bool has_manifests = any(range(kManifests));
  UpkeepRow state = get(kUpkeep).value_or(UpkeepRow{at_.now, has_manifests ? at_.index : 0});
  if (state.uncounted_at == command.completes) state.uncounted_at = 0;
  put(kUpkeep, {}, state);
  for (const auto& [name, push, sizes] : command.manifests) {
    const auto row = get(kManifests, {name.repository, name.manifest});
    if (row && !row->tombstone && row->push == push && !is_counted(name)) count(name, *row, sizes);
  }
}

}  // namespace kraken::metadata::state

// Each repository's manifests and bytes, counted in the entry that stores or deletes a manifest.

#include "src/metadata/state/applier.h"

namespace kraken::metadata::state {

using kv::Family;

std::optional<UpkeepRow> Applier::upkeep() const { return read<UpkeepRow>(Family::kManifest, keys::upkeep(at_.shard)); }

template <class Row>
void Applier::update_count(const std::string& key, auto change) {
  Row row = read<Row>(Family::kManifest, key).value_or(Row());
  change(row);
  row == Row() ? rows_.erase(Family::kManifest, key) : rows_.put(Family::kManifest, key, encode(row));
}

bool Applier::is_counted(const NamedManifest& name) const {
  const auto share = read<ShareRow>(Family::kManifest, keys::share(at_.shard, name.repository, name.manifest));
  return share && share->is_counted_manifest;
}

void Applier::count(const NamedManifest& name, const ManifestRow& row, const std::vector<std::uint64_t>& sizes) {
  if (sizes.size() != row.references.size() + 1) {
    if (const auto state = upkeep())
      rows_.put(Family::kManifest, keys::upkeep(at_.shard), encode(UpkeepRow{state->since, at_.index}));
    return;
  }
  const auto key = [&](const Digest& digest) { return keys::share(at_.shard, name.repository, digest); };
  update_count<ShareRow>(key(name.manifest), [](ShareRow& share) { share.is_counted_manifest = true; });
  update_count<UsageRow>(keys::usage(at_.shard, name.repository), [&](UsageRow& usage) {
    ++usage.manifests;
    if (row.push.is_import()) {
      ++usage.imported;
      return;
    }
    for (std::size_t i = 0; i < sizes.size(); ++i) {
      update_count<ShareRow>(key(i < row.references.size() ? row.references[i] : name.manifest), [&](ShareRow& share) {
        if (share.uses++ == 0) usage.bytes += share.bytes = sizes[i];
      });
    }
  });
}

/// Erases only what exists, so that an entry of an earlier version has the same effect on every node.
void Applier::uncount(const NamedManifest& name, const ManifestRow& row) {
  const std::string pulled = keys::manifest_pulled(at_.shard, name.repository, name.manifest);
  if (row.provenance.is_cached() && has(Family::kManifest, pulled)) rows_.erase(Family::kManifest, pulled);
  if (!is_counted(name)) return;
  const auto key = [&](const Digest& digest) { return keys::share(at_.shard, name.repository, digest); };
  update_count<ShareRow>(key(name.manifest), [](ShareRow& share) { share.is_counted_manifest = false; });
  update_count<UsageRow>(keys::usage(at_.shard, name.repository), [&](UsageRow& usage) {
    --usage.manifests;
    if (row.push.is_import()) {
      --usage.imported;
      return;
    }
    const auto release = [&](ShareRow& share) {
      if (--share.uses == 0) usage.bytes -= std::exchange(share.bytes, 0);
    };
    for (const Digest& digest : row.references) update_count<ShareRow>(key(digest), release);
    update_count<ShareRow>(key(name.manifest), release);
  });
}

void Applier::on(const CountManifests& command) {
  if (command.manifests.size() > kPageMax) return malformed("too many manifests");
  const bool has_manifests = any(Family::kManifest, keys::manifests(at_.shard));
  UpkeepRow state = upkeep().value_or(UpkeepRow{at_.now, has_manifests ? at_.index : 0});
  if (state.uncounted_at == command.completes) state.uncounted_at = 0;
  rows_.put(Family::kManifest, keys::upkeep(at_.shard), encode(state));
  for (const auto& [name, push, sizes] : command.manifests) {
    const auto row = read<ManifestRow>(Family::kManifest, keys::manifest(at_.shard, name.repository, name.manifest));
    if (row && !row->tombstone && row->push == push && !is_counted(name)) count(name, *row, sizes);
  }
}

}  // namespace kraken::metadata::state

#include "src/node/offline/records.h"

#include <algorithm>

#include "consensus/group/identity.h"
#include "consensus/group/log_store.h"
#include "src/node/metadata/state/shard_rows.h"
#include "storage/blob/layout.h"
#include "storage/kv/rocksdb/open.h"

namespace kraken::offline {
namespace {

namespace state = metadata::state;

Result<Records::Rows> scan(const kv::View& view, kv::ShardId shard) {
  const state::ShardRows stored(view, shard);
  Records::Rows rows;
  KR_CHECK(stored.scan(stored.range(state::kBlobs), [&](Digest digest, state::BlobRow row) {
    rows.emplace(digest, std::move(row));
    return true;
  }));
  return rows;
}

}  // namespace

void Records::warn(const std::string& label, const Error& error) {
  if (!warned_.insert(label).second) return;
  listener_.warn(fmt::format("cannot read the metadata of {}, and continuing without it: {}", label, error.detail));
}

Result<> Records::add(const StoppedNode& node) {
  if (node.metadata.empty()) return {};
  auto store = kv::open_rocksdb(node.metadata, {.read_only = true});
  const auto loaded = store ? group::load_identity(**store) : std::unexpected(store.error());
  if (!loaded) warn(node.label, loaded.error());
  if (!loaded || !loaded->identity) return {};
  if (loaded->identity->label != node.label)
    return fail(Code::kInvalidArgument, "{} belongs to {}, not to {}", node.metadata.string(), loaded->identity->label,
                node.label);
  if (!loaded->system) return {};
  if (const std::string other = std::exchange(cluster_, loaded->system->cluster_id.hex());
      !other.empty() && other != cluster_)
    return fail(Code::kInvalidArgument, "{} and {} belong to different clusters", stores_.begin()->first, node.label);
  for (const group::RingNode& member : loaded->system->nodes) members_.insert(member.label);
  shards_ = loaded->identity->shards;
  stores_.emplace(node.label, *std::move(store));
  return {};
}

Result<> Records::check_labels(const std::vector<StoppedNode>& nodes, const ring::Ring& ring) {
  std::map<StoreId, std::set<std::string>> labels_of;
  KR_TRY(const metadata::Shards all, shards());
  for (std::uint32_t i = 0; i < all.count(); ++i)
    for (const auto& [digest, row] : read(all.at(i)).value_or(Rows()))
      for (const state::Holder& holder : row.holders) labels_of[holder.store].insert(holder.label);
  std::set<std::string> in_ring;
  for (const ring::Member& member : ring.members()) in_ring.insert(member.label);
  const auto given = std::ranges::count_if(nodes, [&](const auto& node) { return in_ring.contains(node.label); });
  for (const StoppedNode& node : nodes) {
    if (!in_ring.contains(node.label)) {
      // With the whole ring given, a further label is no typing error. It names a spare disk to copy from.
      if (given == std::ssize(in_ring) || (given > 0 && members_.contains(node.label))) continue;
      return fail(Code::kInvalidArgument, "the hashstate has no node {}; its labels are {}", node.label,
                  fmt::join(in_ring, ", "));
    }
    const auto store = blob::read_store_id(node.blobs);
    if (store && labels_of.contains(*store) && !labels_of[*store].contains(node.label))
      return fail(Code::kInvalidArgument, "{} belongs to {}, not to {}", node.blobs.string(),
                  *labels_of[*store].begin(), node.label);
  }
  return {};
}

std::optional<Records::Rows> Records::read(kv::ShardId shard) {
  std::multimap<std::uint64_t, std::string, std::greater<>> replicas;
  for (const auto& [label, store] : stores_) {
    const auto applied = group::load_applied(*store, shard);
    if (!applied) warn(label, applied.error());
    if (applied && raw(applied->index) > 0) replicas.emplace(raw(applied->index), label);
  }
  for (const auto& [index, label] : replicas) {
    auto rows = scan(*stores_.at(label), shard);
    if (rows) return *std::move(rows);
    warn(label, rows.error());
  }
  return std::nullopt;
}

}  // namespace kraken::offline

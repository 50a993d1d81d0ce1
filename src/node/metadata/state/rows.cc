#include "src/node/metadata/state/rows.h"

#include <algorithm>

#include "src/base/codec.h"
#include "src/base/hex.h"

namespace kraken::metadata::state {

std::string PushId::str() const {
  Writer out;
  out.i64(time.count()).u64(random);
  return to_hex(out.str());
}

std::string TaskKey::id() const { return fmt::format("{}.{}", index, ordinal); }

bool BlobRow::has_durable_backend() const {
  return std::ranges::any_of(backends, [](const std::string& name) { return !name.starts_with('~'); });
}

bool BlobRow::is_cached() const { return std::ranges::find(backends, kCacheMarker) != backends.end(); }

std::string_view name(Origin origin) {
  constexpr std::string_view kNames[] = {"pushed", "replicated", "adopted", "cached", "restored", "loaded"};
  return kNames[static_cast<std::size_t>(origin)];
}

const Holder* BlobRow::holder(const StoreId& store) const {
  const auto at = std::ranges::find(holders, store, &Holder::store);
  return at == holders.end() ? nullptr : &*at;
}

MetainfoRow MetainfoRow::of(const MetaInfo& metainfo) {
  return {metainfo.infohash(), metainfo.length, metainfo.piece_length, metainfo.piece_sums};
}

MetaInfo MetainfoRow::metainfo(const Digest& digest) const {
  MetaInfo metainfo;
  metainfo.digest = digest;
  metainfo.length = length;
  metainfo.piece_length = piece_length;
  metainfo.piece_sums = piece_sums;
  return metainfo;
}

std::string_view name(BlobState state) {
  switch (state) {
    case BlobState::kArriving:
      return "arriving";
    case BlobState::kLive:
      return "live";
    case BlobState::kCondemned:
      return "condemned";
  }
  return "?";
}

std::string_view name(TagAction action) {
  switch (action) {
    case TagAction::kUnknown:
      return "unknown";
    case TagAction::kPush:
      return "push";
    case TagAction::kDelete:
      return "delete";
    case TagAction::kSet:
      return "set";
    case TagAction::kRevert:
      return "revert";
    case TagAction::kUndelete:
      return "undelete";
    case TagAction::kRetention:
      return "retention";
    case TagAction::kReplication:
      return "replication";
    case TagAction::kImport:
      return "import";
    case TagAction::kRestore:
      return "restore";
  }
  return "?";
}

TagMove TagRow::last_move() const {
  return move.is_recorded() ? move : TagMove{.change = {.time_ms = provenance.time_ms}, .revision = revision};
}

std::string_view name(TaskKind kind) {
  switch (kind) {
    case TaskKind::kCopy:
      return "copy";
    case TaskKind::kVerifyRef:
      return "verify_ref";
    case TaskKind::kWriteBackBlob:
      return "write_back_blob";
    case TaskKind::kCollect:
      return "collect";
    case TaskKind::kPurge:
      return "delete_backend_blob";
    case TaskKind::kRemoveRefs:
      return "remove_refs";
    case TaskKind::kWriteBackTag:
      return "write_back_tag";
    case TaskKind::kReplicateTag:
      return "replicate_tag";
    case TaskKind::kDeleteBackendTag:
      return "delete_backend_tag";
    case TaskKind::kForgetVersion:
      return "forget_version";
    case TaskKind::kForgetTag:
      return "forget_tag";
    case TaskKind::kNotify:
      return "notify";
  }
  return "?";
}

}  // namespace kraken::metadata::state

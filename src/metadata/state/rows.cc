#include "src/metadata/state/rows.h"

#include <algorithm>

#include "src/base/codec.h"
#include "src/base/hex.h"
#include "src/metadata/state/codec.h"

namespace kraken::metadata::state {
namespace {

// Instead of codec::kVersion: the name it was pushed by follows.
constexpr std::uint8_t kNamedReferrer = 2;

}  // namespace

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
  constexpr std::string_view kNames[] = {"pushed", "replicated", "adopted", "cached", "restored"};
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

std::string encode(const BlobRow& row) { return codec::encode_struct(row); }
std::string encode(const MarkRow& row) { return codec::encode_struct(row); }
std::string encode(const GoneRow& row) { return codec::encode_struct(row); }
std::string encode(const MemberRow& row) { return codec::encode_struct(row); }
std::string encode(const CollectionRow& row) { return codec::encode_struct(row); }
std::string encode(const PurgeRow& row) { return codec::encode_struct(row); }
std::string encode(const TagRow& row) { return codec::encode_struct(row); }
std::string encode(const ManifestRow& row) { return codec::encode_struct(row); }
std::string encode(const ReferrerRow& row) {
  if (row.pushed_as.empty()) return codec::encode_struct(row);
  Writer out(codec::kUsualBytes);
  out.u8(kNamedReferrer);
  codec::Put(out).put(row);
  codec::Put(out).put(row.pushed_as);
  return std::move(out).take();
}
std::string encode(const ReferrersIndexed& row) { return codec::encode_struct(row); }
std::string encode(const PushedAs& row) { return codec::encode_struct(row); }
std::string encode(const TagVersionRow& row) { return codec::encode_struct(row); }
std::string encode(const RevisionBaseRow& row) { return codec::encode_struct(row); }
std::string encode(const UsageRow& row) { return codec::encode_struct(row); }
std::string encode(const ShareRow& row) { return codec::encode_struct(row); }
std::string encode(const UpkeepRow& row) { return codec::encode_struct(row); }
std::string encode(const WalkRow& row) { return codec::encode_struct(row); }
std::string encode(const DeletedTagRow& row) { return codec::encode_struct(row); }
std::string encode(const TagHistoryRow& row) { return codec::encode_struct(row); }
std::string encode(const PulledRow& row) { return codec::encode_struct(row); }
std::string encode(const SettingRow& row) { return codec::encode_struct(row); }
std::string encode(const AliasRow& row) { return codec::encode_struct(row); }
std::string encode(const ElsewhereRow& row) { return codec::encode_struct(row); }
std::string encode(const MetainfoRow& row) { return codec::encode_struct(row); }
std::string encode(const RefRow& row) { return codec::encode_struct(row); }
std::string encode(const TaskRow& row) { return codec::encode_struct(row); }
std::string encode(const PeerRow& row) { return codec::encode_struct(row); }

template <>
Result<BlobRow> decode<BlobRow>(std::string_view bytes) {
  return codec::decode_struct<BlobRow>(bytes, "blob row");
}
template <>
Result<MarkRow> decode<MarkRow>(std::string_view bytes) {
  return codec::decode_struct<MarkRow>(bytes, "mark row");
}
template <>
Result<GoneRow> decode<GoneRow>(std::string_view bytes) {
  return codec::decode_struct<GoneRow>(bytes, "gone row");
}
template <>
Result<MemberRow> decode<MemberRow>(std::string_view bytes) {
  return codec::decode_struct<MemberRow>(bytes, "member row");
}
template <>
Result<CollectionRow> decode<CollectionRow>(std::string_view bytes) {
  return codec::decode_struct<CollectionRow>(bytes, "collection row");
}
template <>
Result<PurgeRow> decode<PurgeRow>(std::string_view bytes) {
  return codec::decode_struct<PurgeRow>(bytes, "purge row");
}
template <>
Result<TagRow> decode<TagRow>(std::string_view bytes) {
  return codec::decode_struct<TagRow>(bytes, "tag row");
}
template <>
Result<ManifestRow> decode<ManifestRow>(std::string_view bytes) {
  return codec::decode_struct<ManifestRow>(bytes, "manifest row");
}
template <>
Result<ReferrerRow> decode<ReferrerRow>(std::string_view bytes) {
  if (bytes.empty() || static_cast<std::uint8_t>(bytes[0]) != kNamedReferrer) return codec::decode_struct<ReferrerRow>(bytes, "referrer row");
  Reader in(bytes.substr(1));
  ReferrerRow row;
  codec::Get(in).get(row);
  codec::Get(in).get(row.pushed_as);
  KR_CHECK(in.finish("referrer row"));
  return row;
}
template <>
Result<ReferrersIndexed> decode<ReferrersIndexed>(std::string_view bytes) {
  return codec::decode_struct<ReferrersIndexed>(bytes, "row of indexed referrers");
}
template <>
Result<PushedAs> decode<PushedAs>(std::string_view bytes) {
  return codec::decode_struct<PushedAs>(bytes, "name of a pushed manifest");
}
template <>
Result<ElsewhereRow> decode<ElsewhereRow>(std::string_view bytes) {
  return codec::decode_struct<ElsewhereRow>(bytes, "row of a backend's tag");
}
template <>
Result<TagVersionRow> decode<TagVersionRow>(std::string_view bytes) {
  return codec::decode_struct<TagVersionRow>(bytes, "row of a tag's version");
}
template <>
Result<RevisionBaseRow> decode<RevisionBaseRow>(std::string_view bytes) {
  return codec::decode_struct<RevisionBaseRow>(bytes, "revision base row");
}
template <>
Result<UpkeepRow> decode<UpkeepRow>(std::string_view bytes) {
  return codec::decode_struct<UpkeepRow>(bytes, "upkeep row");
}
template <>
Result<ShareRow> decode<ShareRow>(std::string_view bytes) {
  return codec::decode_struct<ShareRow>(bytes, "share row");
}
template <>
Result<UsageRow> decode<UsageRow>(std::string_view bytes) {
  return codec::decode_struct<UsageRow>(bytes, "usage row");
}
template <>
Result<WalkRow> decode<WalkRow>(std::string_view bytes) {
  return codec::decode_struct<WalkRow>(bytes, "row of a walk");
}
template <>
Result<DeletedTagRow> decode<DeletedTagRow>(std::string_view bytes) {
  return codec::decode_struct<DeletedTagRow>(bytes, "row of a deleted tag");
}
template <>
Result<TagHistoryRow> decode<TagHistoryRow>(std::string_view bytes) {
  return codec::decode_struct<TagHistoryRow>(bytes, "tag history row");
}
template <>
Result<PulledRow> decode<PulledRow>(std::string_view bytes) {
  return codec::decode_struct<PulledRow>(bytes, "row of a tag's last pull");
}
template <>
Result<SettingRow> decode<SettingRow>(std::string_view bytes) {
  return codec::decode_struct<SettingRow>(bytes, "row of a setting");
}
template <>
Result<AliasRow> decode<AliasRow>(std::string_view bytes) {
  return codec::decode_struct<AliasRow>(bytes, "alias row");
}
template <>
Result<MetainfoRow> decode<MetainfoRow>(std::string_view bytes) {
  return codec::decode_struct<MetainfoRow>(bytes, "metainfo row");
}
template <>
Result<RefRow> decode<RefRow>(std::string_view bytes) {
  return codec::decode_struct<RefRow>(bytes, "ref row");
}
template <>
Result<TaskRow> decode<TaskRow>(std::string_view bytes) {
  return codec::decode_struct<TaskRow>(bytes, "task row");
}
template <>
Result<PeerRow> decode<PeerRow>(std::string_view bytes) {
  return codec::decode_struct<PeerRow>(bytes, "peer row");
}

}  // namespace kraken::metadata::state

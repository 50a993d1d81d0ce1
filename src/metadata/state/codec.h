#pragma once
// How the structs of this folder become bytes: one list of fields per struct, used in both directions, so that encoder
// and decoder cannot part ways. Internal to the folder; the formats are in docs/formats/metadata.md.
//
// integers big-endian; times and durations 64-bit nanoseconds, never negative; digests, ids and push ids raw; strings
// and names with a 32-bit length; lists with a 32-bit count; optionals with a byte 0 or 1; enums one byte, checked.
// Threads: pure functions.

#include <array>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "src/base/codec.h"
#include "src/metadata/state/commands.h"
#include "src/metadata/state/outcome.h"
#include "src/metadata/state/queries.h"
#include "src/metadata/state/rows.h"

namespace kraken::metadata::state::codec {

/// Of every format here. A reader of version 2 must still read 1.
inline constexpr std::uint8_t kVersion = 1;
/// Of a command with its later field.
inline constexpr std::uint8_t kExtended = 2;
inline constexpr std::size_t kUsualBytes = 128;  // most rows, commands and outcomes take less

/// No time or duration is longer: 100 years, so that the sum of two still fits.
inline constexpr Duration kDurationMax = std::chrono::hours(24 * 365 * 100);

bool valid(BlobState state);
bool valid(TaskKind kind);
bool valid(WalkStage stage);
bool valid(Expectation::Kind kind);
bool valid(Refusal refusal);

template <class T, class U>
concept Is = std::same_as<std::remove_const_t<T>, U>;

// ---- parts
auto fields(Is<PushId> auto& s) { return std::tie(s.time, s.random); }
auto fields(Is<Holder> auto& s) { return std::tie(s.store, s.label, s.suspect); }
auto fields(Is<TaskKey> auto& s) { return std::tie(s.due, s.index, s.ordinal); }
auto fields(Is<RefName> auto& s) { return std::tie(s.repository, s.manifest, s.push); }
auto fields(Is<Claim> auto& s) { return std::tie(s.claimant, s.until); }
auto fields(Is<PushStamp> auto& s) { return std::tie(s.time_ms, s.cluster); }
auto fields(Is<TagVersion> auto& s) { return std::tie(s.push, s.seen); }
auto fields(Is<MetaInfo> auto& s) { return std::tie(s.digest, s.length, s.piece_length, s.piece_sums); }
auto fields(Is<Expectation> auto& s) { return std::tie(s.kind, s.revision, s.digest); }
auto fields(Is<TagTasks> auto& s) { return std::tie(s.write_back, s.replicate_to); }

// ---- rows
auto fields(Is<BlobRow> auto& s) {
  return std::tie(s.state, s.size, s.generation, s.holders, s.backends, s.condemned_at);
}
auto fields(Is<MarkRow> auto& s) { return std::tie(s.deadline); }
auto fields(Is<GoneRow> auto& s) { return std::tie(s.time); }
auto fields(Is<MemberRow> auto& s) { return std::tie(s.time); }
auto fields(Is<CollectionRow> auto& s) { return std::tie(s.task, s.is_kept); }
auto fields(Is<PurgeRow> auto& s) { return std::tie(s.task); }
auto fields(Is<TagRow> auto& s) { return std::tie(s.digest, s.revision, s.time, s.tombstone); }
auto fields(Is<ManifestRow> auto& s) {
  return std::tie(s.media_type, s.size, s.references, s.subject, s.push, s.revision, s.time, s.tombstone);
}
auto fields(Is<ReferrerRow> auto& s) { return std::tie(s.media_type, s.size, s.described, s.artifact_type, s.annotations); }
auto fields(Is<PushedAs> auto& s) { return std::tie(s.digest); }
auto fields(Is<TagVersionRow> auto& s) { return std::tie(s.version, s.revision, s.deleted); }
auto fields(Is<WalkRow> auto& s) { return std::tie(s.stage, s.repository, s.last); }
auto fields(Is<DeletedTagRow> auto& s) { return std::tie(s.digest, s.revision, s.time, s.with_manifest); }
auto fields(Is<PulledRow> auto& s) { return std::tie(s.time); }
auto fields(Is<SettingRow> auto& s) { return std::tie(s.value, s.revision); }
auto fields(Is<AliasRow> auto& s) { return std::tie(s.content); }
auto fields(Is<ElsewhereRow> auto& s) { return std::tie(s.digest); }
auto fields(Is<ReferrersIndexed> auto& s) { return std::tie(s.after); }
auto fields(Is<MetainfoRow> auto& s) { return std::tie(s.infohash, s.length, s.piece_length, s.piece_sums); }
auto fields(Is<RefRow> auto& s) { return std::tie(s.verify); }
auto fields(Is<TaskRow> auto& s) {
  return std::tie(s.kind, s.digest, s.digests, s.repository, s.tag, s.manifest, s.push, s.target, s.tag_revision,
                  s.created, s.revision, s.failures, s.error, s.claim);
}
auto fields(Is<PeerRow> auto& s) { return std::tie(s.ip, s.port, s.complete, s.expires); }

// ---- commands
auto fields(Is<Arrive> auto& s) { return std::tie(s.digest, s.push, s.mark_for); }
auto fields(Is<Commit> auto& s) {
  return std::tie(s.digest, s.push, s.generation, s.holders, s.metainfo, s.owners, s.write_back, s.mark_for);
}
auto fields(Is<Renew> auto& s) { return std::tie(s.digest); }
auto fields(Is<Expire> auto& s) { return std::tie(s.digest, s.push); }
auto fields(Is<AddRef> auto& s) { return std::tie(s.digest, s.ref); }
auto fields(Is<RemoveRef> auto& s) { return std::tie(s.digest, s.ref); }
auto fields(Is<Verified> auto& s) { return std::tie(s.digest, s.ref); }
auto fields(Is<Condemn> auto& s) { return std::tie(s.digest); }
auto fields(Is<Delete> auto& s) { return std::tie(s.digest, s.grace); }
auto fields(Is<DeleteBlob> auto& s) { return std::tie(s.digest); }
auto fields(Is<ArriveIn> auto& s) { return std::tie(s.digest, s.push, s.mark_for, s.repository, s.is_kept); }
auto fields(Is<Mount> auto& s) { return std::tie(s.digest, s.repository); }
auto fields(Is<DeleteIn> auto& s) { return std::tie(s.digest, s.repository, s.grace, s.members_only); }
auto fields(Is<Collect> auto& s) { return std::tie(s.digest, s.task, s.revision, s.grace); }
auto fields(Is<Unref> auto& s) { return std::tie(s.digest, s.ref, s.hold); }
auto fields(Is<Enlist> auto& s) { return std::tie(s.digests, s.hold, s.walked); }
auto fields(Is<Enter> auto& s) { return std::tie(s.digest, s.holder, s.generation); }
auto fields(Is<Leave> auto& s) { return std::tie(s.digest, s.store, s.generation, s.owners); }
auto fields(Is<Lost> auto& s) { return std::tie(s.digest, s.store, s.owners); }
auto fields(Is<Suspect> auto& s) { return std::tie(s.digest, s.store); }
auto fields(Is<Backed> auto& s) { return std::tie(s.digest, s.backend); }
auto fields(Is<PutManifest> auto& s) {
  return std::tie(s.repository, s.manifest, s.push, s.media_type, s.size, s.references, s.subject, s.tags, s.expect,
                  s.tasks);
}
auto fields(Is<PutReferrer> auto& s) {
  return std::tie(s.repository, s.manifest, s.push, s.media_type, s.size, s.references, s.subject, s.tags, s.expect,
                  s.tasks, s.described, s.artifact_type, s.annotations);
}
auto fields(Is<IndexReferrers> auto& s) { return std::tie(s.repository); }
auto fields(Is<NamedPush> auto& s) { return std::tie(s.repository, s.tags, s.name); }
auto fields(Is<Unbacked> auto& s) { return std::tie(s.digest, s.backend); }
auto fields(Is<NoteElsewhere> auto& s) { return std::tie(s.repository, s.tag, s.names); }
auto fields(Is<PutAlias> auto& s) { return std::tie(s.digest, s.content, s.pushed); }
auto fields(Is<Retag> auto& s) { return std::tie(s.repository, s.tags, s.manifest, s.expect, s.tasks, s.opaque); }
auto fields(Is<DeleteLimits> auto& s) { return std::tie(s.tags, s.is_detached, s.remember); }
auto fields(Is<DeleteManifest> auto& s) { return std::tie(s.repository, s.manifest, s.only_untagged, s.tombstone); }
auto fields(Is<DeleteTag> auto& s) { return std::tie(s.repository, s.tag, s.expect, s.tombstone); }
auto fields(Is<ClearTombstone> auto& s) { return std::tie(s.repository, s.tag, s.manifest, s.revision); }
auto fields(Is<StampTag> auto& s) { return std::tie(s.repository, s.tag, s.revision, s.here); }
auto fields(Is<TakeTag> auto& s) {
  return std::tie(s.repository, s.tag, s.manifest, s.version, s.here, s.tombstone, s.tasks);
}
auto fields(Is<ToldDelete> auto& s) { return std::tie(s.here, s.remotes); }
auto fields(Is<DeleteTagTold> auto& s) { return std::tie(s.repository, s.tag, s.expect, s.tombstone, s.told); }
auto fields(Is<DeleteManifestTold> auto& s) {
  return std::tie(s.repository, s.manifest, s.only_untagged, s.tombstone, s.told);
}
auto fields(Is<ForgetVersion> auto& s) { return std::tie(s.repository, s.tag, s.revision); }
auto fields(Is<PulledTag> auto& s) { return std::tie(s.repository, s.tag); }
auto fields(Is<NotePulled> auto& s) { return std::tie(s.tags); }
auto fields(Is<PutSetting> auto& s) { return std::tie(s.name, s.value, s.revision); }
auto fields(Is<Tick> auto&) { return std::tie(); }
auto fields(Is<PeerRecord> auto& s) { return std::tie(s.infohash, s.peer_id, s.ip, s.port, s.complete, s.lasts); }
auto fields(Is<PeerBatch> auto& s) { return std::tie(s.records); }
auto fields(Is<AddTask> auto& s) { return std::tie(s.task, s.delay); }
auto fields(Is<ClaimTask> auto& s) { return std::tie(s.task, s.revision, s.claimant, s.lasts); }
auto fields(Is<FinishTask> auto& s) { return std::tie(s.task, s.revision); }
auto fields(Is<PostponeTask> auto& s) { return std::tie(s.task, s.revision, s.delay, s.error); }

auto fields(Is<Outcome> auto& s) {
  return std::tie(s.refusal, s.detail, s.index, s.now, s.blob, s.metainfo_differs, s.tag, s.task_key, s.task,
                  s.removed);
}

// ---- queries and answers
auto fields(Is<GetTag> auto& s) { return std::tie(s.repository, s.tag); }
auto fields(Is<ListTags> auto& s) { return std::tie(s.repository, s.after, s.limit); }
auto fields(Is<ListRepositories> auto& s) { return std::tie(s.after, s.limit); }
auto fields(Is<GetManifest> auto& s) { return std::tie(s.repository, s.manifest); }
auto fields(Is<GetBlob> auto& s) { return std::tie(s.digest, s.with_metainfo); }
auto fields(Is<GetBlobIn> auto& s) { return std::tie(s.digest, s.repository, s.members_only); }
auto fields(Is<GetMembers> auto& s) { return std::tie(s.digest); }
auto fields(Is<MembersAnswer> auto& s) { return std::tie(s.now, s.repositories); }
auto fields(Is<GetMetainfo> auto& s) { return std::tie(s.digest); }
auto fields(Is<ListBlobs> auto& s) { return std::tie(s.after, s.limit); }
auto fields(Is<ListTasks> auto& s) { return std::tie(s.runnable, s.kind, s.after, s.limit); }
auto fields(Is<ListPeers> auto& s) { return std::tie(s.infohash, s.after_infohash, s.after_peer, s.limit); }
auto fields(Is<GetTime> auto&) { return std::tie(); }

auto fields(Is<ListReferrers> auto& s) { return std::tie(s.repository, s.subject, s.after, s.limit); }

auto fields(Is<GetAlias> auto& s) { return std::tie(s.digest); }
auto fields(Is<ListTombstones> auto& s) { return std::tie(s.repository, s.after, s.until); }
auto fields(Is<GetElsewhere> auto& s) { return std::tie(s.repository, s.tag); }
auto fields(Is<ElsewhereAnswer> auto& s) { return std::tie(s.now, s.row); }
auto fields(Is<GetPushedTag> auto& s) { return std::tie(s.repository, s.tag); }
auto fields(Is<GetTagVersion> auto& s) { return std::tie(s.repository, s.tag); }
auto fields(Is<ListUntagged> auto& s) { return std::tie(s.after, s.limit, s.with_opaque); }
auto fields(Is<ListUnneeded> auto& s) { return std::tie(s.enlisted, s.after, s.limit); }
auto fields(Is<ListSettings> auto& s) { return std::tie(s.prefix, s.after); }
auto fields(Is<ListPulled> auto& s) { return std::tie(s.repository, s.after); }
auto fields(Is<GetWalk> auto&) { return std::tie(); }
auto fields(Is<ListIndexes> auto& s) { return std::tie(s.after, s.limit); }
auto fields(Is<ListDeletedTags> auto& s) { return std::tie(s.repository, s.only, s.after); }
auto fields(Is<GetPurge> auto& s) { return std::tie(s.digest, s.backend); }
auto fields(Is<GetNeeds> auto& s) { return std::tie(s.digest); }
auto fields(Is<GetNames> auto& s) { return std::tie(s.repository, s.manifest); }
auto fields(Is<NamedManifest> auto& s) { return std::tie(s.repository, s.manifest); }
auto fields(Is<TagVersionAnswer> auto& s) { return std::tie(s.now, s.row, s.version); }
auto fields(Is<UntaggedManifest> auto& s) { return std::tie(s.repository, s.manifest, s.time, s.size, s.is_attached); }
auto fields(Is<UntaggedAnswer> auto& s) { return std::tie(s.now, s.manifests, s.last); }
auto fields(Is<UnneededBlob> auto& s) { return std::tie(s.digest, s.state, s.size, s.task, s.revision, s.condemned_at); }
auto fields(Is<UnneededAnswer> auto& s) { return std::tie(s.now, s.blobs, s.last); }
auto fields(Is<NamedSetting> auto& s) { return std::tie(s.name, s.row); }
auto fields(Is<SettingsAnswer> auto& s) { return std::tie(s.now, s.settings, s.more); }
auto fields(Is<TagPulled> auto& s) { return std::tie(s.tag, s.row); }
auto fields(Is<PulledAnswer> auto& s) { return std::tie(s.now, s.tags, s.more); }
auto fields(Is<WalkAnswer> auto& s) { return std::tie(s.now, s.row); }
auto fields(Is<IndexesAnswer> auto& s) { return std::tie(s.now, s.indexes, s.last); }
auto fields(Is<DeletedTag> auto& s) { return std::tie(s.tag, s.row); }
auto fields(Is<DeletedTagsAnswer> auto& s) { return std::tie(s.now, s.tags, s.more); }
auto fields(Is<PurgeAnswer> auto& s) { return std::tie(s.now, s.row); }
auto fields(Is<NeedsAnswer> auto& s) { return std::tie(s.now, s.row, s.refs, s.marks, s.gone, s.collection); }
auto fields(Is<NamesAnswer> auto& s) { return std::tie(s.now, s.tags, s.indexes); }
auto fields(Is<AliasAnswer> auto& s) { return std::tie(s.now, s.row); }
auto fields(Is<PushedTagAnswer> auto& s) { return std::tie(s.now, s.row, s.pushed_as); }

auto fields(Is<NamedReferrer> auto& s) { return std::tie(s.manifest, s.row, s.row.pushed_as); }
auto fields(Is<ReferrersAnswer> auto& s) { return std::tie(s.now, s.referrers, s.more, s.indexed); }
auto fields(Is<NamedTag> auto& s) { return std::tie(s.tag, s.row); }
auto fields(Is<NamedMark> auto& s) { return std::tie(s.push, s.row); }
auto fields(Is<NamedBlob> auto& s) { return std::tie(s.digest, s.row); }
auto fields(Is<Task> auto& s) { return std::tie(s.key, s.row); }
auto fields(Is<NamedPeer> auto& s) { return std::tie(s.infohash, s.peer_id, s.row); }
auto fields(Is<TagAnswer> auto& s) { return std::tie(s.now, s.row); }
auto fields(Is<TagsAnswer> auto& s) { return std::tie(s.now, s.repository_known, s.tags, s.more); }
auto fields(Is<RepositoriesAnswer> auto& s) { return std::tie(s.now, s.repositories, s.more); }
auto fields(Is<ManifestAnswer> auto& s) { return std::tie(s.now, s.row); }
auto fields(Is<BlobAnswer> auto& s) { return std::tie(s.now, s.row, s.metainfo, s.marks, s.referenced); }
auto fields(Is<MetainfoAnswer> auto& s) { return std::tie(s.now, s.row); }
auto fields(Is<BlobsAnswer> auto& s) { return std::tie(s.now, s.blobs, s.more); }
auto fields(Is<TasksAnswer> auto& s) { return std::tie(s.now, s.tasks, s.more, s.next_due); }
auto fields(Is<PeersAnswer> auto& s) { return std::tie(s.now, s.peers, s.more); }
auto fields(Is<TimeAnswer> auto& s) { return std::tie(s.now); }
auto fields(Is<ErrorAnswer> auto& s) { return std::tie(s.now, s.code, s.detail); }

/// A command's field that came after its first release: the last of its bytes, and only there if it is not empty. So a command without it
/// keeps its bytes, which nodes of version 1 read too; and one with it they do not take for the other.
auto& later_field(Is<AddRef> auto& s) { return s.members_only; }
auto& later_field(Is<Collect> auto& s) { return s.purge; }
auto& later_field(Is<PutManifest> auto& s) { return s.keep; }
auto& later_field(Is<PutReferrer> auto& s) { return s.keep; }
auto& later_field(Is<Retag> auto& s) { return s.keep; }
auto& later_field(Is<TakeTag> auto& s) { return s.keep; }
auto& later_field(Is<DeleteManifest> auto& s) { return s.only; }
auto& later_field(Is<DeleteManifestTold> auto& s) { return s.only; }
auto& later_field(Is<DeleteTag> auto& s) { return s.remember; }
auto& later_field(Is<DeleteTagTold> auto& s) { return s.remember; }

template <class T>
concept Struct = requires(T& value) { fields(value); };
template <class T>
concept Extended = requires(T& value) { later_field(value); };
template <class T>
concept Enum = std::is_enum_v<T>;

class Put {
 public:
  explicit Put(Writer& out) : out_(out) {}
  void put(bool value) { out_.boolean(value); }
  void put(std::uint8_t value) { out_.u8(value); }
  void put(std::uint16_t value) { out_.u16(value); }
  void put(std::uint32_t value) { out_.u32(value); }
  void put(std::uint64_t value) { out_.u64(value); }
  void put(Duration value) { out_.i64(value.count()); }
  void put(const std::string& value) { out_.bytes(value); }
  void put(const Digest& value) { out_.raw(value.raw()); }
  void put(const StoreId& value) { out_.raw(value.raw()); }
  void put(const Repository& value) { out_.bytes(value.str()); }
  void put(const TagName& value) { out_.bytes(value.str()); }
  template <class Tag>
  void put(const Bytes20<Tag>& value) {
    out_.raw(value.raw());
  }
  template <Enum E>
  void put(E value) {
    out_.u8(static_cast<std::uint8_t>(value));
  }
  template <class T>
  void put(const std::optional<T>& value) {
    out_.boolean(value.has_value());
    if (value) put(*value);
  }
  template <class T>
  void put(const std::vector<T>& values) {
    out_.u32(static_cast<std::uint32_t>(values.size()));
    for (const T& value : values) put(value);
  }
  template <Struct S>
  void put(const S& value) {
    std::apply([this](const auto&... field) { (this->put(field), ...); }, fields(value));
  }

 private:
  Writer& out_;
};

/// The least bytes that an item of a list takes, so that a false count cannot reserve memory.
template <class T>
constexpr std::size_t least_bytes() {
  if constexpr (std::same_as<T, Digest>)
    return 32;
  else if constexpr (std::same_as<T, StoreId>)
    return 16;
  else if constexpr (std::same_as<T, std::uint32_t>)
    return 4;
  else if constexpr (std::same_as<T, std::string> || std::same_as<T, TagName> || std::same_as<T, Repository>)
    return 4;
  else if constexpr (std::same_as<T, PulledTag>)
    return 8;
  else if constexpr (std::same_as<T, PushStamp> || std::same_as<T, TagPulled>)
    return 12;
  else if constexpr (std::same_as<T, PeerRecord> || std::same_as<T, NamedPeer>)
    return 50;
  else
    return 16;
}

/// After the first bad field the reader is rejected and every further field keeps its default.
class Get {
 public:
  explicit Get(Reader& in) : in_(in) {}
  void get(bool& value) { value = in_.boolean(); }
  void get(std::uint8_t& value) { value = in_.u8(); }
  void get(std::uint16_t& value) { value = in_.u16(); }
  void get(std::uint32_t& value) { value = in_.u32(); }
  void get(std::uint64_t& value) { value = in_.u64(); }
  void get(Duration& value);
  void get(std::string& value) { value = in_.bytes(); }
  void get(Digest& value);
  void get(StoreId& value);
  void get(Repository& value);
  void get(TagName& value);
  template <class Tag>
  void get(Bytes20<Tag>& value) {
    const std::string_view raw = in_.raw(20);
    if (!in_.ok()) return;
    if (auto parsed = Bytes20<Tag>::from_raw(raw))
      value = *parsed;
    else
      in_.reject();
  }
  template <Enum E>
  void get(E& value) {
    const E read = static_cast<E>(in_.u8());
    if (!in_.ok()) return;
    if (valid(read))
      value = read;
    else
      in_.reject();
  }
  template <class T>
  void get(std::optional<T>& value) {
    if (in_.boolean())
      get(value.emplace());
    else
      value.reset();
  }
  template <class T>
  void get(std::vector<T>& values) {
    const std::uint32_t items = in_.count(least_bytes<T>());
    values.clear();
    values.reserve(items);
    for (std::uint32_t i = 0; i < items && in_.ok(); ++i) get(values.emplace_back());
  }
  template <Struct S>
  void get(S& value) {
    std::apply([this](auto&... field) { (this->get(field), ...); }, fields(value));
  }

 private:
  Reader& in_;
};

/// One alternative of a variant on disk and on the wire.
struct Type {
  std::uint8_t number;  // persisted: do not renumber
  std::string_view name;
};

/// The newest version of each alternative's encoding.
template <class Variant>
constexpr auto versions_of() {
  return []<std::size_t... I>(std::index_sequence<I...>) {
    return std::array{(Extended<std::variant_alternative_t<I, Variant>> ? kExtended : kVersion)...};
  }(std::make_index_sequence<std::variant_size_v<Variant>>());
}

template <class Variant, std::size_t N>
std::string encode_variant(const Variant& value, const std::array<Type, N>& types) {
  static_assert(N == std::variant_size_v<Variant>);
  Writer out(kUsualBytes);
  std::visit(
      [&]<class S>(const S& alternative) {
        const std::uint8_t number = types[value.index()].number;
        if constexpr (Extended<S>) {
          const auto& later = later_field(alternative);
          if (later != std::remove_cvref_t<decltype(later)>{}) {
            out.u8(kExtended).u8(number);
            Put(out).put(alternative);
            return Put(out).put(later);
          }
        }
        out.u8(kVersion).u8(number);
        Put(out).put(alternative);
      },
      value);
  return std::move(out).take();
}

template <class Variant, std::size_t I = 0>
Variant nth_alternative(std::size_t index) {
  if constexpr (I + 1 < std::variant_size_v<Variant>) {
    if (index != I) return nth_alternative<Variant, I + 1>(index);
  }
  return Variant(std::in_place_index<I>);
}

template <class Variant, std::size_t N>
Result<Variant> decode_variant(std::string_view bytes, const std::array<Type, N>& types, std::string_view what) {
  static_assert(N == std::variant_size_v<Variant>);
  Reader in(bytes);
  const std::uint8_t version = in.u8();
  const std::uint8_t number = in.u8();
  if (!in.ok()) return fail(Code::kCorrupt, "{}: {} bytes are too few", what, bytes.size());
  std::size_t index = 0;
  while (index < N && types[index].number != number) ++index;
  if (index == N) return fail(Code::kUnsupported, "{}: type {} is not known here", what, number);
  if (version < kVersion || version > versions_of<Variant>()[index]) return fail(Code::kUnsupported, "{}: version {} is not known here", what, version);
  Variant value = nth_alternative<Variant>(index);
  std::visit(
      [&]<class S>(S& alternative) {
        Get(in).get(alternative);
        if constexpr (Extended<S>) {
          if (version == kExtended) Get(in).get(later_field(alternative));
        }
      },
      value);
  KR_CHECK(in.finish(what));
  return value;
}

template <class S>
std::string encode_struct(const S& value) {
  Writer out(kUsualBytes);
  out.u8(kVersion);
  Put(out).put(value);
  return std::move(out).take();
}

template <class S>
Result<S> decode_struct(std::string_view bytes, std::string_view what) {
  Reader in(bytes);
  const std::uint8_t version = in.u8();
  if (!in.ok()) return fail(Code::kCorrupt, "{}: empty", what);
  if (version != kVersion) return fail(Code::kUnsupported, "{}: version {} is not known here", what, version);
  S value;
  Get(in).get(value);
  KR_CHECK(in.finish(what));
  return value;
}

}  // namespace kraken::metadata::state::codec

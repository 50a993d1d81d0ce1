#pragma once
// Queries of the metadata and their answers: pure reads of one shard. Whether an answer is linearizable is decided by
// how the query is sent (client.h). Encoded as version, type, fields; decoding is total. Threads: plain values.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <variant>
#include <vector>

#include "src/node/metadata/state/commands.h"
#include "src/node/metadata/state/rows.h"

namespace kraken::metadata::state {

/// A page has at most this many items, whatever was asked for.
inline constexpr std::uint32_t kPageMax = 1000;

/// In every answer.
struct AnswerBase {
  Duration now{};  // the shard's replicated time as applied by the replica that answered
  friend bool operator==(const AnswerBase&, const AnswerBase&) = default;
};

struct TagAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 1, .name = "tag"};
  std::optional<TagRow> row;  // may be a tombstone
  auto fields(this auto& s) { return std::tie(s.now, s.row); }
  friend bool operator==(const TagAnswer&, const TagAnswer&) = default;
};
struct GetTag {
  static constexpr Wire kWire{.type = 1, .name = "get_tag"};
  using Answer = TagAnswer;
  Repository repository;
  TagName tag;
  auto fields(this auto& s) { return std::tie(s.repository, s.tag); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const GetTag&, const GetTag&) = default;
};

struct NamedTag {
  TagName tag;
  TagRow row;
  auto fields(this auto& s) { return std::tie(s.tag, s.row); }
  friend bool operator==(const NamedTag&, const NamedTag&) = default;
};
struct TagsAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 2, .name = "tags"};
  bool repository_known = false;  // it has at least one tag or manifest
  std::vector<NamedTag> tags;     // in byte order of the name, without tombstones
  bool more = false;
  auto fields(this auto& s) { return std::tie(s.now, s.repository_known, s.tags, s.more); }
  friend bool operator==(const TagsAnswer&, const TagsAnswer&) = default;
};
/// Tags of a repository that come after `after` ("" for the first) in byte order.
struct ListTags {
  static constexpr Wire kWire{.type = 2, .name = "list_tags"};
  using Answer = TagsAnswer;
  Repository repository;
  std::string after;
  std::uint32_t limit = kPageMax;
  auto fields(this auto& s) { return std::tie(s.repository, s.after, s.limit); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const ListTags&, const ListTags&) = default;
};

/// The tags after `after`, up to `until` and at most kPageMax of them, that are deleted while a backend may have them.
struct ListTombstones {
  static constexpr Wire kWire{.type = 23, .name = "list_tombstones"};
  using Answer = TagsAnswer;
  Repository repository;
  std::string after;
  std::string until;
  auto fields(this auto& s) { return std::tie(s.repository, s.after, s.until); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const ListTombstones&, const ListTombstones&) = default;
};

struct RepositoriesAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 3, .name = "repositories"};
  std::vector<Repository> repositories;  // in byte order
  bool more = false;
  auto fields(this auto& s) { return std::tie(s.now, s.repositories, s.more); }
  friend bool operator==(const RepositoriesAnswer&, const RepositoriesAnswer&) = default;
};
/// Repositories of this shard that have a tag.
struct ListRepositories {
  static constexpr Wire kWire{.type = 3, .name = "list_repositories"};
  using Answer = RepositoriesAnswer;
  std::string after;
  std::uint32_t limit = kPageMax;
  auto fields(this auto& s) { return std::tie(s.after, s.limit); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const ListRepositories&, const ListRepositories&) = default;
};

struct ManifestAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 4, .name = "manifest"};
  std::optional<ManifestRow> row;  // may be a tombstone
  auto fields(this auto& s) { return std::tie(s.now, s.row); }
  friend bool operator==(const ManifestAnswer&, const ManifestAnswer&) = default;
};
struct GetManifest {
  static constexpr Wire kWire{.type = 4, .name = "get_manifest"};
  using Answer = ManifestAnswer;
  Repository repository;
  Digest manifest;
  auto fields(this auto& s) { return std::tie(s.repository, s.manifest); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const GetManifest&, const GetManifest&) = default;
};

struct NamedReferrer {
  Digest manifest;
  ReferrerRow row;
  auto fields(this auto& s) { return std::tie(s.manifest, s.row, s.row.pushed_as); }
  friend bool operator==(const NamedReferrer&, const NamedReferrer&) = default;
};
struct ReferrersAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 11, .name = "referrers"};
  std::vector<NamedReferrer> referrers;  // in order of digest
  bool more = false;
  bool indexed = false;  // else all manifests were looked at, since some may have no row as referrers yet: IndexReferrers mends that
  auto fields(this auto& s) { return std::tie(s.now, s.referrers, s.more, s.indexed); }
  friend bool operator==(const ReferrersAnswer&, const ReferrersAnswer&) = default;
};
/// Manifests of the repository that name this one as their subject, which needs not exist.
struct ListReferrers {
  static constexpr Wire kWire{.type = 11, .name = "list_referrers"};
  using Answer = ReferrersAnswer;
  Repository repository;
  Digest subject;
  std::optional<Digest> after;
  std::uint32_t limit = kPageMax;
  auto fields(this auto& s) { return std::tie(s.repository, s.subject, s.after, s.limit); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const ListReferrers&, const ListReferrers&) = default;
};

struct AliasAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 20, .name = "alias"};
  std::optional<AliasRow> row;
  auto fields(this auto& s) { return std::tie(s.now, s.row); }
  friend bool operator==(const AliasAnswer&, const AliasAnswer&) = default;
};
/// What a digest that is no SHA-256 stands for.
struct GetAlias {
  static constexpr Wire kWire{.type = 20, .name = "get_alias"};
  using Answer = AliasAnswer;
  Digest digest;  // the name's key
  auto fields(this auto& s) { return std::tie(s.digest); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const GetAlias&, const GetAlias&) = default;
};

struct PushedTagAnswer : TagAnswer {
  static constexpr Wire kWire{.type = 21, .name = "pushed_tag"};
  std::string pushed_as;  // as PushedAs has it; "": by its SHA-256
  auto fields(this auto& s) { return std::tie(s.now, s.row, s.pushed_as); }
  friend bool operator==(const PushedTagAnswer&, const PushedTagAnswer&) = default;
};
/// GetTag, with the name that the manifest was pushed by.
struct GetPushedTag {
  static constexpr Wire kWire{.type = 21, .name = "get_pushed_tag"};
  using Answer = PushedTagAnswer;
  Repository repository;
  TagName tag;
  auto fields(this auto& s) { return std::tie(s.repository, s.tag); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const GetPushedTag&, const GetPushedTag&) = default;
};

struct ElsewhereAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 22, .name = "elsewhere"};
  std::optional<ElsewhereRow> row;
  auto fields(this auto& s) { return std::tie(s.now, s.row); }
  friend bool operator==(const ElsewhereAnswer&, const ElsewhereAnswer&) = default;
};
/// What a backend last said of a tag.
struct GetElsewhere {
  static constexpr Wire kWire{.type = 22, .name = "get_elsewhere"};
  using Answer = ElsewhereAnswer;
  Repository repository;
  TagName tag;
  auto fields(this auto& s) { return std::tie(s.repository, s.tag); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const GetElsewhere&, const GetElsewhere&) = default;
};

struct TagVersionAnswer : TagAnswer {
  static constexpr Wire kWire{.type = 24, .name = "tag_version"};
  std::optional<TagVersionRow> version;  // may be of an earlier revision
  auto fields(this auto& s) { return std::tie(s.now, s.row, s.version); }
  friend bool operator==(const TagVersionAnswer&, const TagVersionAnswer&) = default;
};
/// GetTag, with what other clusters know of it.
struct GetTagVersion {
  static constexpr Wire kWire{.type = 24, .name = "get_tag_version"};
  using Answer = TagVersionAnswer;
  Repository repository;
  TagName tag;
  auto fields(this auto& s) { return std::tie(s.repository, s.tag); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const GetTagVersion&, const GetTagVersion&) = default;
};

struct UntaggedManifest : NamedManifest {
  Duration time{};  // when it was pushed
  std::uint64_t size = 0;
  bool is_attached = false;  // to a subject that is there
  auto fields(this auto& s) { return std::tie(s.repository, s.manifest, s.time, s.size, s.is_attached); }
  friend bool operator==(const UntaggedManifest&, const UntaggedManifest&) = default;
};
struct UntaggedAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 25, .name = "untagged"};
  std::vector<UntaggedManifest> manifests;  // in order
  std::optional<NamedManifest> last;     // that was looked at; none: there are no further ones
  auto fields(this auto& s) { return std::tie(s.now, s.manifests, s.last); }
  friend bool operator==(const UntaggedAnswer&, const UntaggedAnswer&) = default;
};
/// Of the next `limit` manifests of this shard those that no tag names and no index lists.
struct ListUntagged {
  static constexpr Wire kWire{.type = 25, .name = "list_untagged"};
  using Answer = UntaggedAnswer;
  std::optional<NamedManifest> after;
  std::uint32_t limit = kPageMax;
  bool with_opaque = false;  // also what a tag named that was no manifest
  auto fields(this auto& s) { return std::tie(s.after, s.limit, s.with_opaque); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const ListUntagged&, const ListUntagged&) = default;
};

struct NamedMark {
  PushId push;
  MarkRow row;
  auto fields(this auto& s) { return std::tie(s.push, s.row); }
  friend bool operator==(const NamedMark&, const NamedMark&) = default;
};
struct BlobAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 5, .name = "blob"};
  std::optional<BlobRow> row;
  std::optional<MetainfoRow> metainfo;  // where it was asked for
  std::vector<NamedMark> marks;         // the first kMarksShown
  bool referenced = false;
  auto fields(this auto& s) { return std::tie(s.now, s.row, s.metainfo, s.marks, s.referenced); }
  friend bool operator==(const BlobAnswer&, const BlobAnswer&) = default;
};
inline constexpr std::uint32_t kMarksShown = 16;
struct GetBlob {
  static constexpr Wire kWire{.type = 5, .name = "get_blob"};
  using Answer = BlobAnswer;
  Digest digest;
  bool with_metainfo = false;
  auto fields(this auto& s) { return std::tie(s.digest, s.with_metainfo); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const GetBlob&, const GetBlob&) = default;
};

/// As a reader of this repository finds it: no row if the repository has deleted it. Neither marks nor references are looked at.
struct GetBlobIn {
  static constexpr Wire kWire{.type = 12, .name = "get_blob_in"};
  using Answer = BlobAnswer;
  Digest digest;
  Repository repository;
  bool members_only = false;  // nor a row if the repository never had it
  auto fields(this auto& s) { return std::tie(s.digest, s.repository, s.members_only); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const GetBlobIn&, const GetBlobIn&) = default;
};

struct MembersAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 32, .name = "members"};
  std::vector<Repository> repositories;  // in byte order, the first kMembersShown
  auto fields(this auto& s) { return std::tie(s.now, s.repositories); }
  friend bool operator==(const MembersAnswer&, const MembersAnswer&) = default;
};
inline constexpr std::size_t kMembersShown = 16;
/// Which repositories have a blob, as far as somebody wrote it down.
struct GetMembers {
  static constexpr Wire kWire{.type = 32, .name = "get_members"};
  using Answer = MembersAnswer;
  Digest digest;
  auto fields(this auto& s) { return std::tie(s.digest); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const GetMembers&, const GetMembers&) = default;
};

struct MetainfoAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 6, .name = "metainfo"};
  std::optional<MetainfoRow> row;
  auto fields(this auto& s) { return std::tie(s.now, s.row); }
  friend bool operator==(const MetainfoAnswer&, const MetainfoAnswer&) = default;
};
/// Found anywhere is right for ever, so a local read will do; not found needs a linearizable one.
struct GetMetainfo {
  static constexpr Wire kWire{.type = 6, .name = "get_metainfo"};
  using Answer = MetainfoAnswer;
  Digest digest;
  auto fields(this auto& s) { return std::tie(s.digest); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const GetMetainfo&, const GetMetainfo&) = default;
};

struct NamedBlob {
  Digest digest;
  BlobRow row;
  auto fields(this auto& s) { return std::tie(s.digest, s.row); }
  friend bool operator==(const NamedBlob&, const NamedBlob&) = default;
};
struct BlobsAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 7, .name = "blobs"};
  std::vector<NamedBlob> blobs;  // in order of digest
  bool more = false;
  auto fields(this auto& s) { return std::tie(s.now, s.blobs, s.more); }
  friend bool operator==(const BlobsAnswer&, const BlobsAnswer&) = default;
};
/// Records of this shard after `after`; for repair, collection and the scrub.
struct ListBlobs {
  static constexpr Wire kWire{.type = 7, .name = "list_blobs"};
  using Answer = BlobsAnswer;
  std::optional<Digest> after;
  std::uint32_t limit = kPageMax;
  auto fields(this auto& s) { return std::tie(s.after, s.limit); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const ListBlobs&, const ListBlobs&) = default;
};

struct UnneededBlob {
  Digest digest;
  BlobState state = BlobState::kArriving;
  std::uint64_t size = 0;
  std::optional<TaskKey> task = {};  // that looks at it again
  std::uint64_t revision = 0;        // of the task
  std::optional<Duration> condemned_at = {};
  auto fields(this auto& s) { return std::tie(s.digest, s.state, s.size, s.task, s.revision, s.condemned_at); }
  friend bool operator==(const UnneededBlob&, const UnneededBlob&) = default;
};
struct UnneededAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 26, .name = "unneeded"};
  std::vector<UnneededBlob> blobs;  // in order of digest
  std::optional<Digest> last;       // that was looked at; none: there are no further ones
  auto fields(this auto& s) { return std::tie(s.now, s.blobs, s.last); }
  friend bool operator==(const UnneededAnswer&, const UnneededAnswer&) = default;
};
/// Blobs of this shard that nothing refers to: `enlisted`, those that a task will collect, from the task queue; else those that no task looks at,
/// from all records. Looks at the next `limit`.
struct ListUnneeded {
  static constexpr Wire kWire{.type = 26, .name = "list_unneeded"};
  using Answer = UnneededAnswer;
  bool enlisted = true;
  std::optional<Digest> after;
  std::uint32_t limit = kPageMax;
  auto fields(this auto& s) { return std::tie(s.enlisted, s.after, s.limit); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const ListUnneeded&, const ListUnneeded&) = default;
};

struct WalkAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 29, .name = "walk"};
  std::optional<WalkRow> row;
  auto fields(this auto& s) { return std::tie(s.now, s.row); }
  friend bool operator==(const WalkAnswer&, const WalkAnswer&) = default;
};
/// How far the walk (WalkRow) has come in this shard.
struct GetWalk {
  static constexpr Wire kWire{.type = 29, .name = "get_walk"};
  using Answer = WalkAnswer;
  auto fields(this auto&) { return std::tie(); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const GetWalk&, const GetWalk&) = default;
};

struct IndexesAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 30, .name = "indexes"};
  std::vector<NamedManifest> indexes;  // in order
  std::optional<NamedManifest> last;   // that was looked at; none: there are no further ones
  auto fields(this auto& s) { return std::tie(s.now, s.indexes, s.last); }
  friend bool operator==(const IndexesAnswer&, const IndexesAnswer&) = default;
};
/// Of the next `limit` manifests of this shard the indexes.
struct ListIndexes {
  static constexpr Wire kWire{.type = 30, .name = "list_indexes"};
  using Answer = IndexesAnswer;
  std::optional<NamedManifest> after;
  std::uint32_t limit = kPageMax;
  auto fields(this auto& s) { return std::tie(s.after, s.limit); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const ListIndexes&, const ListIndexes&) = default;
};

struct DeletedTag {
  TagName tag;
  DeletedTagRow row;
  auto fields(this auto& s) { return std::tie(s.tag, s.row); }
  friend bool operator==(const DeletedTag&, const DeletedTag&) = default;
};
struct DeletedTagsAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 31, .name = "deleted_tags"};
  std::vector<DeletedTag> tags;  // in byte order of the name
  bool more = false;
  auto fields(this auto& s) { return std::tie(s.now, s.tags, s.more); }
  friend bool operator==(const DeletedTagsAnswer&, const DeletedTagsAnswer&) = default;
};
/// What the repository's tags named when they were deleted, as long as that is remembered; also of those that have been pushed again. At most
/// kPageMax.
struct ListDeletedTags {
  static constexpr Wire kWire{.type = 31, .name = "list_deleted_tags"};
  using Answer = DeletedTagsAnswer;
  Repository repository;
  std::optional<TagName> only;  // this one
  std::string after;            // else all behind it
  auto fields(this auto& s) { return std::tie(s.repository, s.only, s.after); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const ListDeletedTags&, const ListDeletedTags&) = default;
};

struct TagPulled {
  TagName tag;
  PulledRow row;
  auto fields(this auto& s) { return std::tie(s.tag, s.row); }
  friend bool operator==(const TagPulled&, const TagPulled&) = default;
};
struct PulledAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 34, .name = "pulled"};
  std::vector<TagPulled> tags;  // in byte order of the name
  bool more = false;
  auto fields(this auto& s) { return std::tie(s.now, s.tags, s.more); }
  friend bool operator==(const PulledAnswer&, const PulledAnswer&) = default;
};
/// When the repository's tags behind `after` were last pulled; those that never were are left out. At most kPageMax.
struct ListPulled {
  static constexpr Wire kWire{.type = 34, .name = "list_pulled"};
  using Answer = PulledAnswer;
  Repository repository;
  std::string after;
  auto fields(this auto& s) { return std::tie(s.repository, s.after); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const ListPulled&, const ListPulled&) = default;
};

struct NamedSetting {
  std::string name;
  SettingRow row;
  auto fields(this auto& s) { return std::tie(s.name, s.row); }
  friend bool operator==(const NamedSetting&, const NamedSetting&) = default;
};
struct SettingsAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 33, .name = "settings"};
  std::vector<NamedSetting> settings;  // in byte order of the name
  bool more = false;
  auto fields(this auto& s) { return std::tie(s.now, s.settings, s.more); }
  friend bool operator==(const SettingsAnswer&, const SettingsAnswer&) = default;
};
/// Of shard 0: the settings whose names begin with `prefix`, behind `after`. At most kPageMax.
struct ListSettings {
  static constexpr Wire kWire{.type = 33, .name = "list_settings"};
  using Answer = SettingsAnswer;
  std::string prefix;
  std::string after;
  auto fields(this auto& s) { return std::tie(s.prefix, s.after); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const ListSettings&, const ListSettings&) = default;
};

struct NeedsAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 27, .name = "needs"};
  std::optional<BlobRow> row;
  std::vector<RefName> refs;         // the first kNeedsShown
  std::vector<NamedMark> marks;      // the first kMarksShown
  std::vector<Repository> gone;      // that have deleted it; the first kNeedsShown
  std::optional<CollectionRow> collection;
  auto fields(this auto& s) { return std::tie(s.now, s.row, s.refs, s.marks, s.gone, s.collection); }
  friend bool operator==(const NeedsAnswer&, const NeedsAnswer&) = default;
};
inline constexpr std::uint32_t kNeedsShown = 100;
/// What keeps a blob, and until when.
struct GetNeeds {
  static constexpr Wire kWire{.type = 27, .name = "get_needs"};
  using Answer = NeedsAnswer;
  Digest digest;
  auto fields(this auto& s) { return std::tie(s.digest); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const GetNeeds&, const GetNeeds&) = default;
};

struct PurgeAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 35, .name = "purge"};
  std::optional<PurgeRow> row;
  auto fields(this auto& s) { return std::tie(s.now, s.row); }
  friend bool operator==(const PurgeAnswer&, const PurgeAnswer&) = default;
};
/// Whether the blob is being deleted from that backend.
struct GetPurge {
  static constexpr Wire kWire{.type = 35, .name = "get_purge"};
  using Answer = PurgeAnswer;
  Digest digest;
  std::string backend;
  auto fields(this auto& s) { return std::tie(s.digest, s.backend); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const GetPurge&, const GetPurge&) = default;
};

struct NamesAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 28, .name = "names"};
  std::vector<TagName> tags;     // the first kNeedsShown, as of the others
  std::vector<Digest> indexes;
  auto fields(this auto& s) { return std::tie(s.now, s.tags, s.indexes); }
  friend bool operator==(const NamesAnswer&, const NamesAnswer&) = default;
};
/// Which tags name a manifest, and which indexes of the repository list it.
struct GetNames {
  static constexpr Wire kWire{.type = 28, .name = "get_names"};
  using Answer = NamesAnswer;
  Repository repository;
  Digest manifest;
  auto fields(this auto& s) { return std::tie(s.repository, s.manifest); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const GetNames&, const GetNames&) = default;
};

struct Task {
  TaskKey key;
  TaskRow row;
  auto fields(this auto& s) { return std::tie(s.key, s.row); }
  friend bool operator==(const Task&, const Task&) = default;
};
struct TasksAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 8, .name = "tasks"};
  std::vector<Task> tasks;  // in order of key
  bool more = false;
  /// When the first task that was left out is due, or free of its claim: nothing before then. Replicated time stands
  /// still in a quiet shard, so whoever waits for it proposes a Tick.
  std::optional<Duration> next_due;
  auto fields(this auto& s) { return std::tie(s.now, s.tasks, s.more, s.next_due); }
  friend bool operator==(const TasksAnswer&, const TasksAnswer&) = default;
};
/// Tasks of this shard, first due first. `runnable`: only those that are due at the shard's time and not claimed.
struct ListTasks {
  static constexpr Wire kWire{.type = 8, .name = "list_tasks"};
  using Answer = TasksAnswer;
  bool runnable = true;
  std::optional<TaskKind> kind;  // only these
  std::optional<TaskKey> after;
  std::uint32_t limit = 100;
  auto fields(this auto& s) { return std::tie(s.runnable, s.kind, s.after, s.limit); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const ListTasks&, const ListTasks&) = default;
};

struct NamedPeer {
  InfoHash infohash;
  PeerId peer_id;
  PeerRow row;
  auto fields(this auto& s) { return std::tie(s.infohash, s.peer_id, s.row); }
  friend bool operator==(const NamedPeer&, const NamedPeer&) = default;
};
struct PeersAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 9, .name = "peers"};
  std::vector<NamedPeer> peers;  // not expired, in order of infohash and peer id
  bool more = false;
  auto fields(this auto& s) { return std::tie(s.now, s.peers, s.more); }
  friend bool operator==(const PeersAnswer&, const PeersAnswer&) = default;
};
/// Peers of this shard, or of one infohash of it.
struct ListPeers {
  static constexpr Wire kWire{.type = 9, .name = "list_peers"};
  using Answer = PeersAnswer;
  std::optional<InfoHash> infohash;
  std::optional<InfoHash> after_infohash;  // go on after this peer of this infohash
  std::optional<PeerId> after_peer;
  std::uint32_t limit = kPageMax;
  auto fields(this auto& s) { return std::tie(s.infohash, s.after_infohash, s.after_peer, s.limit); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const ListPeers&, const ListPeers&) = default;
};

/// The shard's replicated time and nothing else.
struct TimeAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 10, .name = "time"};
  auto fields(this auto& s) { return std::tie(s.now); }
  friend bool operator==(const TimeAnswer&, const TimeAnswer&) = default;
};
struct GetTime {
  static constexpr Wire kWire{.type = 10, .name = "get_time"};
  using Answer = TimeAnswer;
  auto fields(this auto&) { return std::tie(); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const GetTime&, const GetTime&) = default;
};

struct BlobUsersAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 36, .name = "blob_users"};
  std::vector<BlobUser> users;  // in byte order, at most kBlobUsersMax
  auto fields(this auto& s) { return std::tie(s.now, s.users); }
  friend bool operator==(const BlobUsersAnswer&, const BlobUsersAnswer&) = default;
};
/// The repositories that have a blob or reference it. The blob needs no record.
struct GetBlobUsers {
  static constexpr Wire kWire{.type = 36, .name = "get_blob_users"};
  using Answer = BlobUsersAnswer;
  Digest digest;
  Repository from;  // the first to consider; empty: all
  bool first_only = false;
  auto fields(this auto& s) { return std::tie(s.digest, s.from); }
  auto extensions(this auto& s) { return std::tuple(Extension{.field = s.first_only}); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const GetBlobUsers&, const GetBlobUsers&) = default;
};

struct ElsewhereTagsAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 37, .name = "elsewhere_tags"};
  std::vector<PulledTag> tags;  // in order; empty after the last
  auto fields(this auto& s) { return std::tie(s.now, s.tags); }
  friend bool operator==(const ElsewhereTagsAnswer&, const ElsewhereTagsAnswer&) = default;
};
/// The tags of this shard that have an elsewhere row: they were read from a backend, and have not been imported yet.
struct ListElsewhere {
  static constexpr Wire kWire{.type = 37, .name = "list_elsewhere"};
  using Answer = ElsewhereTagsAnswer;
  std::optional<PulledTag> after;
  auto fields(this auto& s) { return std::tie(s.after); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const ListElsewhere&, const ListElsewhere&) = default;
};

struct DeletedReferrersAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 38, .name = "deleted_referrers"};
  std::vector<Digest> manifests;
  std::optional<Digest> last;  // where the next page starts; none: this is the last
  auto fields(this auto& s) { return std::tie(s.now, s.manifests, s.last); }
  friend bool operator==(const DeletedReferrersAnswer&, const DeletedReferrersAnswer&) = default;
};
/// Of the repository's next kPageMax manifests, the referrers of `subject` that were deleted at `since` (Unix ms) or later.
struct ListDeletedReferrers {
  static constexpr Wire kWire{.type = 38, .name = "list_deleted_referrers"};
  using Answer = DeletedReferrersAnswer;
  Repository repository;
  Digest subject;
  std::uint64_t since = 0;
  std::optional<Digest> after;
  auto fields(this auto& s) { return std::tie(s.repository, s.subject, s.since, s.after); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const ListDeletedReferrers&, const ListDeletedReferrers&) = default;
};

struct TagHistoryAnswer : TagAnswer {
  static constexpr Wire kWire{.type = 39, .name = "tag_history"};
  std::vector<TagHistoryRow> history;  // newest first
  auto fields(this auto& s) { return std::tie(s.now, s.row, s.history); }
  friend bool operator==(const TagHistoryAnswer&, const TagHistoryAnswer&) = default;
};
/// GetTag, with the tag's earlier values.
struct GetTagHistory {
  static constexpr Wire kWire{.type = 39, .name = "get_tag_history"};
  using Answer = TagHistoryAnswer;
  Repository repository;
  TagName tag;
  auto fields(this auto& s) { return std::tie(s.repository, s.tag); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const GetTagHistory&, const GetTagHistory&) = default;
};

struct UsageAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 40, .name = "usage"};
  UsageRow usage;
  std::optional<UpkeepRow> upkeep;
  auto fields(this auto& s) { return std::tie(s.now, s.usage, s.upkeep); }
  friend bool operator==(const UsageAnswer&, const UsageAnswer&) = default;
};
/// The repository's counts, and whether those of its shard are complete.
struct GetUsage {
  static constexpr Wire kWire{.type = 40, .name = "get_usage"};
  using Answer = UsageAnswer;
  Repository repository;
  auto fields(this auto& s) { return std::tie(s.repository); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const GetUsage&, const GetUsage&) = default;
};

struct NamedUsage {
  Repository repository;
  UsageRow row;
  auto fields(this auto& s) { return std::tie(s.repository, s.row); }
  friend bool operator==(const NamedUsage&, const NamedUsage&) = default;
};
struct UsagesAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 43, .name = "usages"};
  std::vector<NamedUsage> usages;  // in byte order; the last page has fewer than kPageMax
  auto fields(this auto& s) { return std::tie(s.now, s.usages); }
  friend bool operator==(const UsagesAnswer&, const UsagesAnswer&) = default;
};
/// The counts of the shard's repositories whose names start with `prefix`.
struct ListUsages {
  static constexpr Wire kWire{.type = 43, .name = "list_usages"};
  using Answer = UsagesAnswer;
  std::string prefix;
  Repository after = {};
  auto fields(this auto& s) { return std::tie(s.prefix, s.after); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const ListUsages&, const ListUsages&) = default;
};

struct NamedGarbage {
  Repository repository;
  GarbageSumRow row;
  auto fields(this auto& s) { return std::tie(s.repository, s.row); }
  friend bool operator==(const NamedGarbage&, const NamedGarbage&) = default;
};
struct GarbageAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 45, .name = "garbage"};
  std::vector<NamedGarbage> sums;  // in byte order; the last page has fewer than kPageMax
  auto fields(this auto& s) { return std::tie(s.now, s.sums); }
  friend bool operator==(const GarbageAnswer&, const GarbageAnswer&) = default;
};
/// The shard's unreferenced blobs, by the repositories whose names start with `prefix`.
struct ListGarbage {
  static constexpr Wire kWire{.type = 45, .name = "list_garbage"};
  using Answer = GarbageAnswer;
  std::string prefix;
  Repository after = {};
  auto fields(this auto& s) { return std::tie(s.prefix, s.after); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const ListGarbage&, const ListGarbage&) = default;
};

struct SharesAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 46, .name = "shares"};
  std::vector<ShareRow> shares;  // one for each digest
  std::uint64_t open_bytes = 0;  // of the AllowanceRow's parts that still wait for an index
  std::uint64_t excess_bytes = 0;
  auto fields(this auto& s) { return std::tie(s.now, s.shares, s.open_bytes, s.excess_bytes); }
  friend bool operator==(const SharesAnswer&, const SharesAnswer&) = default;
};
/// What these digests contribute to the repository's usage, and its allowance.
struct GetShares {
  static constexpr Wire kWire{.type = 46, .name = "get_shares"};
  using Answer = SharesAnswer;
  Repository repository;
  std::vector<Digest> digests = {};  // at most kPageMax
  auto fields(this auto& s) { return std::tie(s.repository, s.digests); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const GetShares&, const GetShares&) = default;
};

struct ReferrersCachedAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 47, .name = "referrers_cached"};
  bool is_cached = false;
  auto fields(this auto& s) { return std::tie(s.now, s.is_cached); }
  friend bool operator==(const ReferrersCachedAnswer&, const ReferrersCachedAnswer&) = default;
};
/// See NoteReferrersCached.
struct GetReferrersCached {
  static constexpr Wire kWire{.type = 47, .name = "get_referrers_cached"};
  using Answer = ReferrersCachedAnswer;
  Repository repository;
  Digest subject;
  auto fields(this auto& s) { return std::tie(s.repository, s.subject); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const GetReferrersCached&, const GetReferrersCached&) = default;
};

struct KeptUpload {
  Digest digest;
  Repository repository;  // that is charged for it
  auto fields(this auto& s) { return std::tie(s.digest, s.repository); }
  friend bool operator==(const KeptUpload&, const KeptUpload&) = default;
};
struct KeptUploadsAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 48, .name = "kept_uploads"};
  std::vector<KeptUpload> uploads;
  std::optional<Digest> last;  // that was looked at; none: there are no further ones
  auto fields(this auto& s) { return std::tie(s.now, s.uploads, s.last); }
  friend bool operator==(const KeptUploadsAnswer&, const KeptUploadsAnswer&) = default;
};
/// The blobs that ReleaseUpload would accept. Looks at the next kPageMax garbage rows.
struct ListKeptUploads {
  static constexpr Wire kWire{.type = 48, .name = "list_kept_uploads"};
  using Answer = KeptUploadsAnswer;
  std::optional<Digest> after = {};
  auto fields(this auto& s) { return std::tie(s.after); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const ListKeptUploads&, const ListKeptUploads&) = default;
};

struct HostPullsAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 49, .name = "host_pulls"};
  std::vector<HostPull> pulls;  // by repository and host; fewer than kPageMax on the last page
  std::uint64_t cut_ms = 0;     // of the shard's PullRecordRow
  auto fields(this auto& s) { return std::tie(s.now, s.pulls, s.cut_ms); }
  friend bool operator==(const HostPullsAnswer&, const HostPullsAnswer&) = default;
};
struct ListHostPulls {
  static constexpr Wire kWire{.type = 49, .name = "list_host_pulls"};
  using Answer = HostPullsAnswer;
  Digest manifest;
  Repository after_repository = {};
  std::string after_host = {};
  auto fields(this auto& s) { return std::tie(s.manifest, s.after_repository, s.after_host); }
  ShardKey shard_key() const { return manifest; }
  friend bool operator==(const ListHostPulls&, const ListHostPulls&) = default;
};

struct LastPullsAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 50, .name = "last_pulls"};
  std::vector<std::uint64_t> times_ms;  // in the order of the query; 0: none is recorded
  auto fields(this auto& s) { return std::tie(s.now, s.times_ms); }
  friend bool operator==(const LastPullsAnswer&, const LastPullsAnswer&) = default;
};
struct GetLastPulls {
  static constexpr Wire kWire{.type = 50, .name = "get_last_pulls"};
  using Answer = LastPullsAnswer;
  Repository repository;
  std::vector<Digest> manifests = {};  // at most kPageMax
  auto fields(this auto& s) { return std::tie(s.repository, s.manifests); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const GetLastPulls&, const GetLastPulls&) = default;
};

struct ManifestUse {
  NamedManifest name;
  ManifestRow row;
  Duration idle{};  // of a cached one
  std::vector<TagName> tags;  // of a cached one
  auto fields(this auto& s) { return std::tie(s.name, s.row, s.idle, s.tags); }
  friend bool operator==(const ManifestUse&, const ManifestUse&) = default;
};
struct ManifestsAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 41, .name = "manifests"};
  std::vector<ManifestUse> manifests;
  std::optional<NamedManifest> last;  // where the next page starts; none: this is the last
  auto fields(this auto& s) { return std::tie(s.now, s.manifests, s.last); }
  friend bool operator==(const ManifestsAnswer&, const ManifestsAnswer&) = default;
};
/// Selects from the shard's next kPageMax manifests.
struct ListManifests {
  static constexpr Wire kWire{.type = 41, .name = "list_manifests"};
  using Answer = ManifestsAnswer;
  bool uncounted = false;  // otherwise those that are cached, and that no index lists
  std::optional<NamedManifest> after = {};
  auto fields(this auto& s) { return std::tie(s.uncounted, s.after); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const ListManifests&, const ListManifests&) = default;
};

/// The repository's first manifest from this digest on, if it is not deleted.
struct SeekManifest {
  static constexpr Wire kWire{.type = 44, .name = "seek_manifest"};
  using Answer = ManifestsAnswer;
  NamedManifest from;
  auto fields(this auto& s) { return std::tie(s.from); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const SeekManifest&, const SeekManifest&) = default;
};

struct RawRow {
  std::string key;
  std::string value;
  auto fields(this auto& s) { return std::tie(s.key, s.value); }
  friend bool operator==(const RawRow&, const RawRow&) = default;
};
struct LeftoversAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 42, .name = "leftovers"};
  std::vector<RawRow> rows;  // only aliases have their value
  std::string next;  // empty after the last page
  auto fields(this auto& s) { return std::tie(s.now, s.rows, s.next); }
  friend bool operator==(const LeftoversAnswer&, const LeftoversAnswer&) = default;
};
/// Of the shard's next kPageMax rows of that kind, those that is_leftover() accepts.
struct ListLeftovers {
  static constexpr Wire kWire{.type = 42, .name = "list_leftovers"};
  using Answer = LeftoversAnswer;
  Leftover kind = Leftover::kMetainfo;
  Duration keep{};
  std::string from = {};
  auto fields(this auto& s) { return std::tie(s.kind, s.keep, s.from); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const ListLeftovers&, const ListLeftovers&) = default;
};

/// The query was malformed or belongs to another shard, or a row could not be read.
struct ErrorAnswer : AnswerBase {
  static constexpr Wire kWire{.type = 255, .name = "error"};
  std::uint8_t code = 0;  // kraken::Code
  std::string detail;
  auto fields(this auto& s) { return std::tie(s.now, s.code, s.detail); }
  friend bool operator==(const ErrorAnswer&, const ErrorAnswer&) = default;
};

using Query = std::variant<GetTag, ListTags, ListRepositories, GetManifest, GetBlob, GetMetainfo, ListBlobs, ListTasks,
                           ListPeers, GetTime, ListReferrers, GetBlobIn, GetAlias, GetPushedTag, GetElsewhere,
                           ListTombstones, GetTagVersion, ListUntagged, ListUnneeded, GetNeeds, GetNames, GetWalk,
                           ListIndexes, ListDeletedTags, GetMembers, ListSettings, ListPulled, GetPurge, GetBlobUsers,
                           ListElsewhere, ListDeletedReferrers, GetTagHistory, GetUsage, ListManifests, ListLeftovers, ListUsages,
                           SeekManifest, ListGarbage, GetShares, GetReferrersCached, ListKeptUploads, ListHostPulls,
                           GetLastPulls>;
using Answer = std::variant<TagAnswer, TagsAnswer, RepositoriesAnswer, ManifestAnswer, BlobAnswer, MetainfoAnswer,
                            BlobsAnswer, TasksAnswer, PeersAnswer, TimeAnswer, ErrorAnswer, ReferrersAnswer, AliasAnswer,
                            PushedTagAnswer, ElsewhereAnswer, TagVersionAnswer, UntaggedAnswer, UnneededAnswer, NeedsAnswer,
                            NamesAnswer, WalkAnswer, IndexesAnswer, DeletedTagsAnswer, MembersAnswer,
                            SettingsAnswer, PulledAnswer, PurgeAnswer, BlobUsersAnswer, ElsewhereTagsAnswer,
                            DeletedReferrersAnswer, TagHistoryAnswer, UsageAnswer, ManifestsAnswer, LeftoversAnswer, UsagesAnswer,
                            GarbageAnswer, SharesAnswer, ReferrersCachedAnswer, KeptUploadsAnswer, HostPullsAnswer,
                            LastPullsAnswer>;

std::string encode(const Query& query);
Result<Query> decode_query(std::string_view bytes);
std::string encode(const Answer& answer);
/// kCorrupt for anything that is not an answer. An ErrorAnswer comes back as a value.
Result<Answer> decode_answer(std::string_view bytes);
/// Why the bytes are not the expected answer: an ErrorAnswer's own error, or a decoding error.
Error unexpected_answer(std::string_view bytes);

}  // namespace kraken::metadata::state

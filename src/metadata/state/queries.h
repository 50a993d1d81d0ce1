#pragma once
// Queries of the metadata and their answers: pure reads of one shard. Whether an answer is linearizable is decided by
// how the query is sent (client.h). Encoded as version, type, fields; decoding is total. Threads: plain values.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "src/metadata/state/commands.h"
#include "src/metadata/state/rows.h"

namespace kraken::metadata::state {

/// A page has at most this many items, whatever was asked for.
inline constexpr std::uint32_t kPageMax = 1000;

/// In every answer.
struct AnswerBase {
  Duration now{};  // the shard's replicated time as applied by the replica that answered
  friend bool operator==(const AnswerBase&, const AnswerBase&) = default;
};

struct TagAnswer : AnswerBase {
  std::optional<TagRow> row;  // may be a tombstone
  friend bool operator==(const TagAnswer&, const TagAnswer&) = default;
};
struct GetTag {
  using Answer = TagAnswer;
  Repository repository;
  TagName tag;
  friend bool operator==(const GetTag&, const GetTag&) = default;
};

struct NamedTag {
  TagName tag;
  TagRow row;
  friend bool operator==(const NamedTag&, const NamedTag&) = default;
};
struct TagsAnswer : AnswerBase {
  bool repository_known = false;  // it has at least one tag or manifest
  std::vector<NamedTag> tags;     // in byte order of the name, without tombstones
  bool more = false;
  friend bool operator==(const TagsAnswer&, const TagsAnswer&) = default;
};
/// Tags of a repository that come after `after` ("" for the first) in byte order.
struct ListTags {
  using Answer = TagsAnswer;
  Repository repository;
  std::string after;
  std::uint32_t limit = kPageMax;
  friend bool operator==(const ListTags&, const ListTags&) = default;
};

/// The tags after `after`, up to `until` and at most kPageMax of them, that are deleted while a backend may have them. Since version 2.
struct ListTombstones {
  using Answer = TagsAnswer;
  Repository repository;
  std::string after;
  std::string until;
  friend bool operator==(const ListTombstones&, const ListTombstones&) = default;
};

struct RepositoriesAnswer : AnswerBase {
  std::vector<Repository> repositories;  // in byte order
  bool more = false;
  friend bool operator==(const RepositoriesAnswer&, const RepositoriesAnswer&) = default;
};
/// Repositories of this shard that have a tag.
struct ListRepositories {
  using Answer = RepositoriesAnswer;
  std::string after;
  std::uint32_t limit = kPageMax;
  friend bool operator==(const ListRepositories&, const ListRepositories&) = default;
};

struct ManifestAnswer : AnswerBase {
  std::optional<ManifestRow> row;  // may be a tombstone
  friend bool operator==(const ManifestAnswer&, const ManifestAnswer&) = default;
};
struct GetManifest {
  using Answer = ManifestAnswer;
  Repository repository;
  Digest manifest;
  friend bool operator==(const GetManifest&, const GetManifest&) = default;
};

struct NamedReferrer {
  Digest manifest;
  ReferrerRow row;
  friend bool operator==(const NamedReferrer&, const NamedReferrer&) = default;
};
struct ReferrersAnswer : AnswerBase {
  std::vector<NamedReferrer> referrers;  // in order of digest
  bool more = false;
  bool indexed = false;  // else all manifests were looked at, since some may have no row as referrers yet: IndexReferrers mends that
  friend bool operator==(const ReferrersAnswer&, const ReferrersAnswer&) = default;
};
/// Manifests of the repository that name this one as their subject, which needs not exist. Since version 2 of the cluster.
struct ListReferrers {
  using Answer = ReferrersAnswer;
  Repository repository;
  Digest subject;
  std::optional<Digest> after;
  std::uint32_t limit = kPageMax;
  friend bool operator==(const ListReferrers&, const ListReferrers&) = default;
};

struct AliasAnswer : AnswerBase {
  std::optional<AliasRow> row;
  friend bool operator==(const AliasAnswer&, const AliasAnswer&) = default;
};
/// What a digest that is no SHA-256 stands for. Since version 2 of the cluster.
struct GetAlias {
  using Answer = AliasAnswer;
  Digest digest;  // the name's key
  friend bool operator==(const GetAlias&, const GetAlias&) = default;
};

struct PushedTagAnswer : TagAnswer {
  std::string pushed_as;  // as PushedAs has it; "": by its SHA-256
  friend bool operator==(const PushedTagAnswer&, const PushedTagAnswer&) = default;
};
/// GetTag, with the name that the manifest was pushed by. Since version 2.
struct GetPushedTag {
  using Answer = PushedTagAnswer;
  Repository repository;
  TagName tag;
  friend bool operator==(const GetPushedTag&, const GetPushedTag&) = default;
};

struct ElsewhereAnswer : AnswerBase {
  std::optional<ElsewhereRow> row;
  friend bool operator==(const ElsewhereAnswer&, const ElsewhereAnswer&) = default;
};
/// What a backend last said of a tag. Since version 2.
struct GetElsewhere {
  using Answer = ElsewhereAnswer;
  Repository repository;
  TagName tag;
  friend bool operator==(const GetElsewhere&, const GetElsewhere&) = default;
};

struct TagVersionAnswer : TagAnswer {
  std::optional<TagVersionRow> version;  // may be of an earlier revision
  friend bool operator==(const TagVersionAnswer&, const TagVersionAnswer&) = default;
};
/// GetTag, with what other clusters know of it. Since version 2.
struct GetTagVersion {
  using Answer = TagVersionAnswer;
  Repository repository;
  TagName tag;
  friend bool operator==(const GetTagVersion&, const GetTagVersion&) = default;
};

struct NamedManifest {
  Repository repository;
  Digest manifest;
  friend bool operator==(const NamedManifest&, const NamedManifest&) = default;
};
struct UntaggedManifest : NamedManifest {
  Duration time{};  // when it was pushed
  std::uint64_t size = 0;
  bool is_attached = false;  // to a subject that is there
  friend bool operator==(const UntaggedManifest&, const UntaggedManifest&) = default;
};
struct UntaggedAnswer : AnswerBase {
  std::vector<UntaggedManifest> manifests;  // in order
  std::optional<NamedManifest> last;     // that was looked at; none: there are no further ones
  friend bool operator==(const UntaggedAnswer&, const UntaggedAnswer&) = default;
};
/// Of the next `limit` manifests of this shard those that no tag names and no index lists. Since version 2.
struct ListUntagged {
  using Answer = UntaggedAnswer;
  std::optional<NamedManifest> after;
  std::uint32_t limit = kPageMax;
  bool with_opaque = false;  // also what a tag named that was no manifest
  friend bool operator==(const ListUntagged&, const ListUntagged&) = default;
};

struct NamedMark {
  PushId push;
  MarkRow row;
  friend bool operator==(const NamedMark&, const NamedMark&) = default;
};
struct BlobAnswer : AnswerBase {
  std::optional<BlobRow> row;
  std::optional<MetainfoRow> metainfo;  // where it was asked for
  std::vector<NamedMark> marks;         // the first kMarksShown
  bool referenced = false;
  friend bool operator==(const BlobAnswer&, const BlobAnswer&) = default;
};
inline constexpr std::uint32_t kMarksShown = 16;
struct GetBlob {
  using Answer = BlobAnswer;
  Digest digest;
  bool with_metainfo = false;
  friend bool operator==(const GetBlob&, const GetBlob&) = default;
};

/// As a reader of this repository finds it: no row if the repository has deleted it. Neither marks nor references are looked at. Since version
/// 2 of the cluster.
struct GetBlobIn {
  using Answer = BlobAnswer;
  Digest digest;
  Repository repository;
  bool members_only = false;  // nor a row if the repository never had it
  friend bool operator==(const GetBlobIn&, const GetBlobIn&) = default;
};

struct MembersAnswer : AnswerBase {
  std::vector<Repository> repositories;  // in byte order, the first kMembersShown
  friend bool operator==(const MembersAnswer&, const MembersAnswer&) = default;
};
inline constexpr std::size_t kMembersShown = 16;
/// Which repositories have a blob, as far as somebody wrote it down. Since version 2.
struct GetMembers {
  using Answer = MembersAnswer;
  Digest digest;
  friend bool operator==(const GetMembers&, const GetMembers&) = default;
};

struct MetainfoAnswer : AnswerBase {
  std::optional<MetainfoRow> row;
  friend bool operator==(const MetainfoAnswer&, const MetainfoAnswer&) = default;
};
/// Found anywhere is right for ever, so a local read will do; not found needs a linearizable one.
struct GetMetainfo {
  using Answer = MetainfoAnswer;
  Digest digest;
  friend bool operator==(const GetMetainfo&, const GetMetainfo&) = default;
};

struct NamedBlob {
  Digest digest;
  BlobRow row;
  friend bool operator==(const NamedBlob&, const NamedBlob&) = default;
};
struct BlobsAnswer : AnswerBase {
  std::vector<NamedBlob> blobs;  // in order of digest
  bool more = false;
  friend bool operator==(const BlobsAnswer&, const BlobsAnswer&) = default;
};
/// Records of this shard after `after`; for repair, collection and the scrub.
struct ListBlobs {
  using Answer = BlobsAnswer;
  std::optional<Digest> after;
  std::uint32_t limit = kPageMax;
  friend bool operator==(const ListBlobs&, const ListBlobs&) = default;
};

struct UnneededBlob {
  Digest digest;
  BlobState state = BlobState::kArriving;
  std::uint64_t size = 0;
  std::optional<TaskKey> task = {};  // that looks at it again
  std::uint64_t revision = 0;        // of the task
  std::optional<Duration> condemned_at = {};
  friend bool operator==(const UnneededBlob&, const UnneededBlob&) = default;
};
struct UnneededAnswer : AnswerBase {
  std::vector<UnneededBlob> blobs;  // in order of digest
  std::optional<Digest> last;       // that was looked at; none: there are no further ones
  friend bool operator==(const UnneededAnswer&, const UnneededAnswer&) = default;
};
/// Blobs of this shard that nothing refers to: `enlisted`, those that a task will collect, from its rows alone; else those that no task looks at,
/// from all records. Looks at the next `limit`. Since version 2.
struct ListUnneeded {
  using Answer = UnneededAnswer;
  bool enlisted = true;
  std::optional<Digest> after;
  std::uint32_t limit = kPageMax;
  friend bool operator==(const ListUnneeded&, const ListUnneeded&) = default;
};

struct WalkAnswer : AnswerBase {
  std::optional<WalkRow> row;
  friend bool operator==(const WalkAnswer&, const WalkAnswer&) = default;
};
/// How far the walk for what version 1 left behind has come in this shard. Since version 2.
struct GetWalk {
  using Answer = WalkAnswer;
  friend bool operator==(const GetWalk&, const GetWalk&) = default;
};

struct IndexesAnswer : AnswerBase {
  std::vector<NamedManifest> indexes;  // in order
  std::optional<NamedManifest> last;   // that was looked at; none: there are no further ones
  friend bool operator==(const IndexesAnswer&, const IndexesAnswer&) = default;
};
/// Of the next `limit` manifests of this shard the indexes. Since version 2.
struct ListIndexes {
  using Answer = IndexesAnswer;
  std::optional<NamedManifest> after;
  std::uint32_t limit = kPageMax;
  friend bool operator==(const ListIndexes&, const ListIndexes&) = default;
};

struct DeletedTag {
  TagName tag;
  DeletedTagRow row;
  friend bool operator==(const DeletedTag&, const DeletedTag&) = default;
};
struct DeletedTagsAnswer : AnswerBase {
  std::vector<DeletedTag> tags;  // in byte order of the name
  bool more = false;
  friend bool operator==(const DeletedTagsAnswer&, const DeletedTagsAnswer&) = default;
};
/// What the repository's tags named when they were deleted, as long as that is remembered; also of those that have been pushed again. At most
/// kPageMax. Since version 2.
struct ListDeletedTags {
  using Answer = DeletedTagsAnswer;
  Repository repository;
  std::optional<TagName> only;  // this one
  std::string after;            // else all behind it
  friend bool operator==(const ListDeletedTags&, const ListDeletedTags&) = default;
};

struct TagPulled {
  TagName tag;
  PulledRow row;
  friend bool operator==(const TagPulled&, const TagPulled&) = default;
};
struct PulledAnswer : AnswerBase {
  std::vector<TagPulled> tags;  // in byte order of the name
  bool more = false;
  friend bool operator==(const PulledAnswer&, const PulledAnswer&) = default;
};
/// When the repository's tags behind `after` were last pulled; those that never were are left out. At most kPageMax. Since version 2.
struct ListPulled {
  using Answer = PulledAnswer;
  Repository repository;
  std::string after;
  friend bool operator==(const ListPulled&, const ListPulled&) = default;
};

struct NamedSetting {
  std::string name;
  SettingRow row;
  friend bool operator==(const NamedSetting&, const NamedSetting&) = default;
};
struct SettingsAnswer : AnswerBase {
  std::vector<NamedSetting> settings;  // in byte order of the name
  bool more = false;
  friend bool operator==(const SettingsAnswer&, const SettingsAnswer&) = default;
};
/// Of shard 0: the settings whose names begin with `prefix`, behind `after`. At most kPageMax. Since version 2.
struct ListSettings {
  using Answer = SettingsAnswer;
  std::string prefix;
  std::string after;
  friend bool operator==(const ListSettings&, const ListSettings&) = default;
};

struct NeedsAnswer : AnswerBase {
  std::optional<BlobRow> row;
  std::vector<RefName> refs;         // the first kNeedsShown
  std::vector<NamedMark> marks;      // the first kMarksShown
  std::vector<Repository> gone;      // that have deleted it; the first kNeedsShown
  std::optional<CollectionRow> collection;
  friend bool operator==(const NeedsAnswer&, const NeedsAnswer&) = default;
};
inline constexpr std::uint32_t kNeedsShown = 100;
/// What keeps a blob, and until when. Since version 2.
struct GetNeeds {
  using Answer = NeedsAnswer;
  Digest digest;
  friend bool operator==(const GetNeeds&, const GetNeeds&) = default;
};

struct PurgeAnswer : AnswerBase {
  std::optional<PurgeRow> row;
  friend bool operator==(const PurgeAnswer&, const PurgeAnswer&) = default;
};
/// Whether the blob is being deleted from that backend. Since version 2.
struct GetPurge {
  using Answer = PurgeAnswer;
  Digest digest;
  std::string backend;
  friend bool operator==(const GetPurge&, const GetPurge&) = default;
};

struct NamesAnswer : AnswerBase {
  std::vector<TagName> tags;     // the first kNeedsShown, as of the others
  std::vector<Digest> indexes;
  friend bool operator==(const NamesAnswer&, const NamesAnswer&) = default;
};
/// Which tags name a manifest, and which indexes of the repository list it. Since version 2.
struct GetNames {
  using Answer = NamesAnswer;
  Repository repository;
  Digest manifest;
  friend bool operator==(const GetNames&, const GetNames&) = default;
};

struct Task {
  TaskKey key;
  TaskRow row;
  friend bool operator==(const Task&, const Task&) = default;
};
struct TasksAnswer : AnswerBase {
  std::vector<Task> tasks;  // in order of key
  bool more = false;
  /// When the first task that was left out is due, or free of its claim: nothing before then. Replicated time stands
  /// still in a quiet shard, so whoever waits for it proposes a Tick.
  std::optional<Duration> next_due;
  friend bool operator==(const TasksAnswer&, const TasksAnswer&) = default;
};
/// Tasks of this shard, first due first. `runnable`: only those that are due at the shard's time and not claimed.
struct ListTasks {
  using Answer = TasksAnswer;
  bool runnable = true;
  std::optional<TaskKind> kind;  // only these
  std::optional<TaskKey> after;
  std::uint32_t limit = 100;
  friend bool operator==(const ListTasks&, const ListTasks&) = default;
};

struct NamedPeer {
  InfoHash infohash;
  PeerId peer_id;
  PeerRow row;
  friend bool operator==(const NamedPeer&, const NamedPeer&) = default;
};
struct PeersAnswer : AnswerBase {
  std::vector<NamedPeer> peers;  // not expired, in order of infohash and peer id
  bool more = false;
  friend bool operator==(const PeersAnswer&, const PeersAnswer&) = default;
};
/// Peers of this shard, or of one infohash of it.
struct ListPeers {
  using Answer = PeersAnswer;
  std::optional<InfoHash> infohash;
  std::optional<InfoHash> after_infohash;  // go on after this peer of this infohash
  std::optional<PeerId> after_peer;
  std::uint32_t limit = kPageMax;
  friend bool operator==(const ListPeers&, const ListPeers&) = default;
};

/// The shard's replicated time and nothing else.
struct TimeAnswer : AnswerBase {
  friend bool operator==(const TimeAnswer&, const TimeAnswer&) = default;
};
struct GetTime {
  using Answer = TimeAnswer;
  friend bool operator==(const GetTime&, const GetTime&) = default;
};

/// The query was malformed or belongs to another shard, or a row could not be read.
struct ErrorAnswer : AnswerBase {
  std::uint8_t code = 0;  // kraken::Code
  std::string detail;
  friend bool operator==(const ErrorAnswer&, const ErrorAnswer&) = default;
};

using Query = std::variant<GetTag, ListTags, ListRepositories, GetManifest, GetBlob, GetMetainfo, ListBlobs, ListTasks,
                           ListPeers, GetTime, ListReferrers, GetBlobIn, GetAlias, GetPushedTag, GetElsewhere,
                           ListTombstones, GetTagVersion, ListUntagged, ListUnneeded, GetNeeds, GetNames, GetWalk,
                           ListIndexes, ListDeletedTags, GetMembers, ListSettings, ListPulled, GetPurge>;
using Answer = std::variant<TagAnswer, TagsAnswer, RepositoriesAnswer, ManifestAnswer, BlobAnswer, MetainfoAnswer,
                            BlobsAnswer, TasksAnswer, PeersAnswer, TimeAnswer, ErrorAnswer, ReferrersAnswer, AliasAnswer,
                            PushedTagAnswer, ElsewhereAnswer, TagVersionAnswer, UntaggedAnswer, UnneededAnswer, NeedsAnswer,
                            NamesAnswer, WalkAnswer, IndexesAnswer, DeletedTagsAnswer, MembersAnswer,
                            SettingsAnswer, PulledAnswer, PurgeAnswer>;

std::string encode(const Query& query);
Result<Query> decode_query(std::string_view bytes);
std::string encode(const Answer& answer);
/// kCorrupt for anything that is not an answer. An ErrorAnswer comes back as a value.
Result<Answer> decode_answer(std::string_view bytes);

}  // namespace kraken::metadata::state

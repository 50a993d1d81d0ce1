#pragma once
// The values of the rows that tables.h declares. docs/formats/metadata.md has their bytes.
//
// Each encoding starts with a version byte. Decoding is total: any bytes give a row or kCorrupt. Times are the shard's
// replicated time (nanoseconds since the shard began; no wall clock). Threads: plain values.

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "src/base/clock.h"
#include "src/base/error.h"
#include "src/core/digest.h"
#include "src/core/metainfo.h"
#include "src/core/names.h"
#include "src/core/peer.h"
#include "src/core/request_info.h"
#include "src/core/store_id.h"
#include "src/core/tag_version.h"

namespace kraken::metadata::state {

/// Names one push of one client: the repository shard's replicated time when it began, and random bits. It names both
/// an upload's mark and the references of a manifest's push. May be too old, which is safe (lifecycle §1).
struct PushId {
  Duration time{};
  std::uint64_t random = 0;
  /// A reserved `random` marks the import of a manifest from a backend. Its references protect blobs
  /// from collection, but need no blob record and grant no access: an upstream's manifest can list any digest.
  static PushId for_import(Duration time) { return {time, UINT64_MAX}; }
  bool is_import() const { return random == UINT64_MAX; }

  /// 32 hex digits.
  std::string str() const;
  auto fields(this auto& s) { return std::tie(s.time, s.random); }
  friend auto operator<=>(const PushId&, const PushId&) = default;
};

/// Persisted: do not renumber.
enum class BlobState : std::uint8_t {
  kArriving = 1,  // a push has begun; nothing is promised; not readable
  kLive = 2,
  kCondemned = 3,  // still readable; its row goes after a second grace unless something revives it
};
std::string_view name(BlobState state);

/// A blob store that has the bytes, synced.
struct Holder {
  StoreId store;
  std::string label;     // of the node when it entered: where to ask first, nothing is decided by it
  bool suspect = false;  // its file was found missing or damaged and it was the last holder
  auto fields(this auto& s) { return std::tie(s.store, s.label, s.suspect); }
  friend bool operator==(const Holder&, const Holder&) = default;
};

/// In BlobRow::backends: an upstream supplied the blob, and no pushed manifest references it.
inline constexpr std::string_view kCacheMarker = "~";

/// Family `blob`. No row: deleted, or never there.
struct BlobRow {
  BlobState state = BlobState::kArriving;
  std::uint64_t size = 0;                // bytes; 0 while arriving
  std::uint64_t generation = 0;          // log index of the entry that made the row or last removed a holder
  std::vector<Holder> holders;           // in order of store id, each store once
  std::vector<std::string> backends;     // names of backends that have it, sorted; one that may lose it begins with '~'
  std::optional<Duration> condemned_at;  // exactly while condemned
  const Holder* holder(const StoreId& store) const;
  /// Only then may the last holder go.
  bool has_durable_backend() const;
  bool is_cached() const;
  bool readable() const { return state != BlobState::kArriving; }
  auto fields(this auto& s) { return std::tie(s.state, s.size, s.generation, s.holders, s.backends, s.condemned_at); }
  friend bool operator==(const BlobRow&, const BlobRow&) = default;
};

/// Family `blob`, beside the blob's row: an upload that must be able to end. Until it is expired by an entry the blob
/// is not condemned.
struct MarkRow {
  Duration deadline{};
  auto fields(this auto& s) { return std::tie(s.deadline); }
  friend bool operator==(const MarkRow&, const MarkRow&) = default;
};

/// Family `blob`, beside the blob's row: this repository has deleted the blob, so for its readers there is none until the repository pushes,
/// mounts or names it again. Goes with the blob's row.
struct GoneRow {
  Duration time{};
  auto fields(this auto& s) { return std::tie(s.time); }
  friend bool operator==(const GoneRow&, const GoneRow&) = default;
};

/// Family `blob`, beside the blob's row: this repository has the blob, whether one of its manifests names it or not, since it was uploaded or
/// mounted there. Under the name "": every repository has it. Goes with the blob's row, or when the repository deletes the blob (members.h).
struct MemberRow {
  Duration time{};
  auto fields(this auto& s) { return std::tie(s.time); }
  friend bool operator==(const MemberRow&, const MemberRow&) = default;
};

/// When a task is due, and which: the log index of the entry that added it and a number within that entry.
struct TaskKey {
  Duration due{};
  std::uint64_t index = 0;
  std::uint32_t ordinal = 0;
  /// "<index>.<ordinal>": stays the same when the task is postponed.
  std::string id() const;
  auto fields(this auto& s) { return std::tie(s.due, s.index, s.ordinal); }
  friend auto operator<=>(const TaskKey&, const TaskKey&) = default;
};

/// Family `blob`, beside the blob's row: what becomes of the blob if nothing needs it.
struct CollectionRow {
  std::optional<TaskKey> task;  // which will look whether anything does
  /// It is kept all the same, as it came without a repository: from a backend, or by the origins' API.
  bool is_kept = false;
  auto fields(this auto& s) { return std::tie(s.task, s.is_kept); }
  friend bool operator==(const CollectionRow&, const CollectionRow&) = default;
};

/// Family `blob`: the blob was collected, and its object in this backend is being deleted. While the row stands the object counts for nothing, since
/// a delete may still take it. Goes with its task.
struct PurgeRow {
  TaskKey task;
  auto fields(this auto& s) { return std::tie(s.task); }
  friend bool operator==(const PurgeRow&, const PurgeRow&) = default;
};

/// Where a shard's walk is. Persisted: do not renumber.
enum class WalkStage : std::uint8_t {
  kIndexes = 1,  // the images that indexes name only as blobs become manifests of their repository
  kIndexed = 2,  // waits for the other shards, whose indexes may need blobs of this one
  kBlobs = 3,    // what nothing refers to gets its task
  kDone = 4,
};

/// Family `blob`, one a shard: how far its leader's walk has come, which prepares blobs without a collection row for garbage collection
/// (src/node/migrations/walk.h). No row: it has not begun. A later place compares greater.
struct WalkRow {
  WalkStage stage = WalkStage::kIndexes;
  Repository repository = {};       // of `last`, where that is an index
  std::optional<Digest> last = {};  // that was looked at; none: the stage begins
  /// Every index has references to all that it reaches.
  bool may_collect() const { return stage >= WalkStage::kBlobs; }
  auto fields(this auto& s) { return std::tie(s.stage, s.repository, s.last); }
  friend auto operator<=>(const WalkRow&, const WalkRow&) = default;
};

/// Family `tag`, one per shard of a restored cluster. Apply adds it to every log index, so that no revision equals
/// one of the cluster that was backed up.
struct RevisionBaseRow {
  std::uint64_t base = 0;
  auto fields(this auto& s) { return std::tie(s.base); }
  friend bool operator==(const RevisionBaseRow&, const RevisionBaseRow&) = default;
};

/// How a tag or manifest entered the catalog. Persisted: do not renumber.
enum class Origin : std::uint8_t {
  kPushed = 0,
  kReplicated = 1,
  kAdopted = 2,  // from a backend that the cluster writes to
  kCached = 3,   // from an upstream
  kRestored = 4,  // from a backup
  kLoaded = 5,    // pushed by an administrator, in place of an upstream's image
};
std::string_view name(Origin origin);

/// A row that was stored without one has the default value.
struct Provenance {
  Origin origin = Origin::kPushed;
  std::uint64_t time_ms = 0;  // Unix time of the original push, or in a manifest's tombstone of the delete; 0: unknown

  bool is_recorded() const { return *this != Provenance{}; }
  bool is_cached() const { return origin == Origin::kCached; }
  bool is_loaded() const { return origin == Origin::kLoaded; }
  /// Each cluster gets such content for itself, so it is never replicated.
  bool is_upstreams() const { return is_cached() || is_loaded(); }
  bool is_imported() const { return origin == Origin::kAdopted || is_cached(); }
  auto fields(this auto& s) { return std::tie(s.origin, s.time_ms); }
  friend bool operator==(const Provenance&, const Provenance&) = default;
};

std::string_view name(TagAction action);

/// Who changed a tag, when and why. Empty where the entry did not say.
struct TagChange {
  TagAction action = TagAction::kUnknown;
  std::uint64_t time_ms = 0;  // Unix time on the node that proposed it
  std::string actor = {};     // a user, or the id of a replicating cluster; empty: anonymous, or this cluster

  bool is_recorded() const { return action != TagAction::kUnknown; }
  auto fields(this auto& s) { return std::tie(s.action, s.time_ms, s.actor); }
  friend bool operator==(const TagChange&, const TagChange&) = default;
};

/// The change that gave a tag its digest. Pushing the same digest again leaves it as it is.
struct TagMove {
  TagChange change = {};
  std::uint64_t revision = 0;
  std::uint64_t archived = 0;  // sequence of the tag's newest history row; 0: not looked up yet

  bool is_recorded() const { return revision != 0; }
  auto fields(this auto& s) { return std::tie(s.change, s.revision, s.archived); }
  friend bool operator==(const TagMove&, const TagMove&) = default;
};

/// Encodes a row's tombstone flag (bit 0), and whether its provenance (bit 1) and a tag's move (bit 2) follow. A row
/// with neither has only the byte 0 or 1 there, also inside answers and outcomes.
template <class Row>
struct RowFlags {
  Row& row;
};

/// Family `tag`.
struct TagRow {
  Digest digest;
  std::uint64_t revision = 0;  // log index of the entry that wrote it: what compare-and-swap compares
  Duration time{};
  bool tombstone = false;  // deleted, and a backend may still have it: 404, and never read through
  Provenance provenance = {};
  TagMove move = {};
  /// `move`, or what is known about a row that has none.
  TagMove last_move() const;
  auto fields(this auto& s) { return std::tuple_cat(std::tie(s.digest, s.revision, s.time), std::tuple(RowFlags{s})); }
  friend bool operator==(const TagRow&, const TagRow&) = default;
};

/// Family `tag`: a value that a tag had until it was moved or deleted. Does not keep the manifest.
struct TagHistoryRow {
  std::uint64_t sequence = 0;  // from 1, per tag; selects one of kTagHistoryMax slots
  Digest digest;
  std::uint64_t revision = 0;
  TagChange change;
  Duration ended{};
  std::uint64_t end_revision = 0;
  std::optional<TagChange> deletion;  // none: the tag was moved
  auto fields(this auto& s) { return std::tie(s.sequence, s.digest, s.revision, s.change, s.ended, s.end_revision, s.deletion); }
  friend bool operator==(const TagHistoryRow&, const TagHistoryRow&) = default;
};
/// Part of the key format.
inline constexpr std::uint64_t kTagHistoryMax = 100;

/// Family `manifest`. A tag of stock's build-index may name any blob: then the row is `opaque`, media_type is empty and
/// nothing is referenced but the blob itself.
struct ManifestRow {
  std::string media_type;
  std::uint64_t size = 0;          // bytes of the manifest
  std::vector<Digest> references;  // each holds a ref row under `push`; so does the manifest's own digest
  std::optional<Digest> subject;
  PushId push;
  std::uint64_t revision = 0;  // log index of the entry that wrote it
  Duration time{};
  bool tombstone = false;  // as TagRow's; then references are empty
  Provenance provenance = {};
  bool opaque() const { return media_type.empty(); }
  auto fields(this auto& s) {
    return std::tuple_cat(std::tie(s.media_type, s.size, s.references, s.subject, s.push, s.revision, s.time),
                          std::tuple(RowFlags{s}));
  }
  friend bool operator==(const ManifestRow&, const ManifestRow&) = default;
};

/// Family `manifest`, beside the manifests' rows: a manifest that names another as its subject, as the subject's list has it.
struct ReferrerRow {
  std::string media_type;
  std::uint64_t size = 0;      // bytes of the manifest
  bool described = false;      // else the two below are in the manifest alone: too long, or stored by PutManifest
  std::string artifact_type;   // "": it has none
  std::string annotations;     // a JSON object; "": it has none
  std::string pushed_as = {};  // as PushedAs has it; "": by its SHA-256
  auto fields(this auto& s) { return std::tie(s.media_type, s.size, s.described, s.artifact_type, s.annotations); }
  friend bool operator==(const ReferrerRow&, const ReferrerRow&) = default;
};
inline constexpr std::size_t kAnnotationsMax = 4096;

/// Family `manifest`: how far the repository's manifests were looked at for subjects. No row: not at all yet.
struct ReferrersIndexed {
  std::optional<Digest> after;  // in order of digest; none: all, and whatever is pushed since has its row at once
  auto fields(this auto& s) { return std::tie(s.after); }
  friend bool operator==(const ReferrersIndexed&, const ReferrersIndexed&) = default;
};

/// Family `tag`, of which tags name a manifest: the name under which it was pushed with that tag. No bytes: its SHA-256.
struct PushedAs {
  std::string digest;  // "sha512:<128 hexadecimal digits>"
  auto fields(this auto& s) { return std::tie(s.digest); }
  friend bool operator==(const PushedAs&, const PushedAs&) = default;
};

/// Family `tag`, for a tag that only a backend has: what it named when the backend was last asked. Counts where it does not
/// answer.
struct ElsewhereRow {
  Digest digest;
  auto fields(this auto& s) { return std::tie(s.digest); }
  friend bool operator==(const ElsewhereRow&, const ElsewhereRow&) = default;
};

/// Family `tag`, beside the tag's row: the version of its value, for other clusters. Without such a row, or where the tag has
/// another revision, the value was pushed here and has no version yet.
struct TagVersionRow {
  TagVersion version;
  std::uint64_t revision = 0;  // the tag's, when this was written
  bool deleted = false;        // the version is that of the delete; the row stays for kDeletedVersionKeep
  auto fields(this auto& s) { return std::tie(s.version, s.revision, s.deleted); }
  friend bool operator==(const TagVersionRow&, const TagVersionRow&) = default;
};

/// Family `tag`, beside the tag's row: what the tag named when it was last deleted. A task ends it.
struct DeletedTagRow {
  Digest digest;
  std::uint64_t revision = 0;  // log index of the delete
  Duration time{};             // of the delete
  bool with_manifest = false;  // the manifest was deleted, and the tag with it
  auto fields(this auto& s) { return std::tie(s.digest, s.revision, s.time, s.with_manifest); }
  friend bool operator==(const DeletedTagRow&, const DeletedTagRow&) = default;
};

/// Family `tag`, beside the tag's row: when it was last pulled, to a day. Goes with the tag, and stays when the tag moves.
struct PulledRow {
  Duration time{};
  auto fields(this auto& s) { return std::tie(s.time); }
  friend bool operator==(const PulledRow&, const PulledRow&) = default;
};

/// Family `manifest`, beside the manifest's row: when any host last pulled it, or an image that it lists.
struct LastPullRow {
  std::uint64_t time_ms = 0;  // Unix time
  auto fields(this auto& s) { return std::tie(s.time_ms); }
  friend bool operator==(const LastPullRow&, const LastPullRow&) = default;
};

/// Family `manifest`, in the shard of the manifest's digest: one host's last pull of it. Outlives the manifest.
struct HostPullRow {
  std::uint64_t time_ms = 0;   // Unix time
  std::string tag;             // the last one by which the host has asked for it; may be empty
  std::uint64_t sequence = 0;  // the key of its PullOrderRow
  auto fields(this auto& s) { return std::tie(s.time_ms, s.tag, s.sequence); }
  friend bool operator==(const HostPullRow&, const HostPullRow&) = default;
};

/// Family `manifest`: the keys of the HostPullRows, in the order in which those were written.
struct PullOrderRow {
  Duration time{};
  Digest manifest;
  Repository repository;
  std::string host;
  auto fields(this auto& s) { return std::tie(s.time, s.manifest, s.repository, s.host); }
  friend bool operator==(const PullOrderRow&, const PullOrderRow&) = default;
};

/// Family `manifest`, one per shard that has recorded a pull.
struct PullRecordRow {
  std::uint64_t rows = 0;
  std::uint64_t first = 0, next = 0;  // every sequence in use is in [first, next)
  std::uint64_t cut_ms = 0;           // the time of the newest pull that was dropped for lack of room
  auto fields(this auto& s) { return std::tie(s.rows, s.first, s.next, s.cut_ms); }
  friend bool operator==(const PullRecordRow&, const PullRecordRow&) = default;
};

/// Family `manifest`, one per repository that has a counted manifest.
struct UsageRow {
  std::uint64_t manifests = 0;
  std::uint64_t imported = 0;  // those of them that were cached or adopted
  std::uint64_t bytes = 0;     // of the other manifests and their blobs, each digest once
  auto fields(this auto& s) { return std::tie(s.manifests, s.imported, s.bytes); }
  friend bool operator==(const UsageRow&, const UsageRow&) = default;
};

/// Family `manifest`: what one digest contributes to its repository's UsageRow.
struct ShareRow {
  std::uint64_t uses = 0;  // by counted manifests
  std::uint64_t bytes = 0;
  bool is_counted_manifest = false;
  auto fields(this auto& s) { return std::tie(s.uses, s.bytes, s.is_counted_manifest); }
  friend bool operator==(const ShareRow&, const ShareRow&) = default;
};

/// A manifest that was pushed by digest under a quota, and whose index may yet follow.
struct OpenPart {
  Digest manifest;
  std::uint64_t bytes = 0;  // that it added
  Duration time{};
  auto fields(this auto& s) { return std::tie(s.manifest, s.bytes, s.time); }
  friend bool operator==(const OpenPart&, const OpenPart&) = default;
};
inline constexpr Duration kPartStaysOpen = std::chrono::hours(1);
inline constexpr std::size_t kOpenPartsMax = 256;

/// Family `manifest`: what lets a repository finish and sign images once its team has reached the quota.
struct AllowanceRow {
  std::vector<OpenPart> parts;     // oldest first; some may have been listed, tagged or deleted since
  std::uint64_t excess_bytes = 0;  // of the signatures and indexes that were admitted since then
  auto fields(this auto& s) { return std::tie(s.parts, s.excess_bytes); }
  friend bool operator==(const AllowanceRow&, const AllowanceRow&) = default;
};

/// Family `blob`, beside the row of a pushed blob that no manifest references: the repository that is charged for it.
struct GarbageRow {
  Repository repository;
  std::uint64_t bytes = 0;
  // 0 while it is arriving
  auto fields(this auto& s) { return std::tie(s.repository, s.bytes); }
  friend bool operator==(const GarbageRow&, const GarbageRow&) = default;
};

/// Family `blob`: the sum of a repository's GarbageRows in this shard.
struct GarbageSumRow {
  std::uint64_t blobs = 0, bytes = 0;
  auto fields(this auto& s) { return std::tie(s.blobs, s.bytes); }
  friend bool operator==(const GarbageSumRow&, const GarbageSumRow&) = default;
};

/// Family `manifest`, one per shard. CountManifests creates it, and some commands write more once it exists.
struct UpkeepRow {
  Duration since{};
  std::uint64_t uncounted_at = 0;  // the last revision that may have left a manifest uncounted; 0: all are counted
  auto fields(this auto& s) { return std::tie(s.since, s.uncounted_at); }
  friend bool operator==(const UpkeepRow&, const UpkeepRow&) = default;
};

/// Family `tag` of shard 0, of which every node has a replica: what all nodes shall know under this name. The value is the business of who
/// wrote it.
struct SettingRow {
  std::string value;
  std::uint64_t revision = 0;  // log index of the entry that wrote it
  auto fields(this auto& s) { return std::tie(s.value, s.revision); }
  friend bool operator==(const SettingRow&, const SettingRow&) = default;
};
inline constexpr std::size_t kSettingNameMax = 512;
inline constexpr std::size_t kSettingBytesMax = 16 * 1024;

/// Family `metainfo`, beside a blob's own: what a name other than a SHA-256 stands for. A fact about content, so it is
/// never changed. It is removed some time after the content.
struct AliasRow {
  Digest content;
  auto fields(this auto& s) { return std::tie(s.content); }
  friend bool operator==(const AliasRow&, const AliasRow&) = default;
};

/// Family `metainfo`. Never changed while the blob has a row: another piece length would give
/// another infohash and split the swarm. The digest is the key's.
struct MetainfoRow {
  InfoHash infohash;
  std::uint64_t length = 0;        // bytes
  std::uint64_t piece_length = 0;  // bytes
  std::vector<std::uint32_t> piece_sums;
  static MetainfoRow of(const MetaInfo& metainfo);
  MetaInfo metainfo(const Digest& digest) const;
  auto fields(this auto& s) { return std::tie(s.infohash, s.length, s.piece_length, s.piece_sums); }
  friend bool operator==(const MetainfoRow&, const MetainfoRow&) = default;
};

/// Family `ref`: the manifest of that repository needs this digest. The key says all but this.
struct RefRow {
  std::optional<TaskKey> verify;  // the task that will look at it; none once it is verified
  auto fields(this auto& s) { return std::tie(s.verify); }
  friend bool operator==(const RefRow&, const RefRow&) = default;
};

/// What a reference's key names, beside the digest.
struct RefName {
  Repository repository;
  Digest manifest;
  PushId push;
  auto fields(this auto& s) { return std::tie(s.repository, s.manifest, s.push); }
  friend auto operator<=>(const RefName&, const RefName&) = default;
};

/// A repository that has a blob or references it.
struct BlobUser {
  Repository repository;
  bool has_pushed = false;  // a manifest that was pushed there references the blob
  auto fields(this auto& s) { return std::tie(s.repository, s.has_pushed); }
  friend bool operator==(const BlobUser&, const BlobUser&) = default;
};
/// A list of this length may be incomplete.
inline constexpr std::size_t kBlobUsersMax = 1000;

/// Persisted: do not renumber.
enum class TaskKind : std::uint8_t {
  kCopy = 1,               // digest: give it to the owners that lack it                            (digest's shard)
  kVerifyRef = 2,          // digest, repository, manifest, push: keep or remove the reference      (digest's shard)
  kWriteBackBlob = 3,      // digest; target = namespace                                            (digest's shard)
  kCollect = 4,            // digest: condemn it if nothing needs it, then let its row go            (digest's shard)
  kPurge = 5,              // digest; target = the backend from which it is deleted                 (digest's shard)
  kRemoveRefs = 16,        // digests, repository, manifest, push: the row that held them is gone   (repository's shard)
  kWriteBackTag = 17,      // repository, tag, revision of the tag it was added for; or manifest    (repository's shard)
  kReplicateTag = 18,      // repository, tag, revision; target = remote                            (repository's shard)
  kDeleteBackendTag = 19,  // repository, tag, revision of the tombstone                            (repository's shard)
  kForgetVersion = 20,     // repository, tag, revision: a deleted tag's version, or a manifest's tombstone, expires (repository's shard)
  kForgetTag = 21,         // repository, tag, revision: a deleted tag cannot be had back any more    (repository's shard)
  kNotify = 22,            // repository, tag; manifest = what was pushed, or digest = what was deleted; target = endpoint (repository's shard)
};
/// Among the remotes that a command names: an endpoint that is told of the push or delete, and this before its name.
inline constexpr std::string_view kNotified = "notify/";
std::string_view name(TaskKind kind);

/// Who runs a task, and until when nobody else may.
struct Claim {
  std::string claimant;  // a node's label
  Duration until{};
  auto fields(this auto& s) { return std::tie(s.claimant, s.until); }
  friend bool operator==(const Claim&, const Claim&) = default;
};

/// The tag's revision in an open task of write-back, which stands for every put until it is claimed. So a tag that moves all day while its backend
/// is away leaves two tasks.
inline constexpr std::uint64_t kOpenRevision = UINT64_MAX;

/// Family `task`. Fields that the kind does not name are empty. Durable, at least once: executors must be idempotent,
/// and end a task by compare-and-swap on `revision`.
struct TaskRow {
  TaskKind kind = TaskKind::kCopy;
  Digest digest;
  std::vector<Digest> digests;
  Repository repository;
  TagName tag;
  Digest manifest;
  PushId push;
  std::string target;
  std::uint64_t tag_revision = 0;
  Duration created{};
  std::uint64_t revision = 0;  // log index of the entry that last wrote this row
  std::uint32_t failures = 0;
  std::string error;  // of the last failure, at most kTaskErrorBytesMax
  std::optional<Claim> claim;
  /// The target of a kNotify may have a second line, which describes the client's request.
  std::string_view target_name() const { return std::string_view(target).substr(0, kind == TaskKind::kNotify ? target.find('\n') : target.size()); }
  bool is_open() const { return kind == TaskKind::kWriteBackTag && tag_revision == kOpenRevision; }
  auto fields(this auto& s) {
    return std::tie(s.kind, s.digest, s.digests, s.repository, s.tag, s.manifest, s.push, s.target, s.tag_revision,
                    s.created, s.revision, s.failures, s.error, s.claim);
  }
  friend bool operator==(const TaskRow&, const TaskRow&) = default;
};
inline constexpr std::size_t kTaskErrorBytesMax = 200;

/// Family `peer`. Filtered by `expires` when read.
struct PeerRow {
  std::string ip;  // or a host name
  std::uint16_t port = 0;
  bool complete = false;
  Duration expires{};
  auto fields(this auto& s) { return std::tie(s.ip, s.port, s.complete, s.expires); }
  friend bool operator==(const PeerRow&, const PeerRow&) = default;
};

}  // namespace kraken::metadata::state

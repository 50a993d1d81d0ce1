#pragma once
// The commands of the metadata's state machine: what a proposal carries. One struct each; the table of preconditions
// and effects is lifecycle §2 (docs/architecture: "life of a blob"), checked in apply.cc and nowhere else.
//
// Encoded as version, type, fields (docs/formats/metadata.md). Decoding is total. Durations in commands are lengths of
// replicated time, so that every replica computes the same; no command carries a clock's reading,
// but those for other clusters, which have no replicated time in common.
// Threads: plain values.

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <variant>
#include <vector>

#include "src/node/metadata/state/rows.h"
#include "src/node/metadata/state/upkeep_commands.h"
#include "src/node/metadata/state/wire.h"

namespace kraken::metadata::state {

/// A push must put its manifest within this time of taking its push id; the sweeper waits for it (lifecycle §2 `Put`).
inline constexpr Duration kPushIdLimit = std::chrono::hours(1);
/// How long a mark holds off condemning, and each of the two graces (design §6).
inline constexpr Duration kMarkTime = std::chrono::hours(24);
inline constexpr Duration kHold = std::chrono::hours(24);
inline constexpr Duration kGrace = std::chrono::hours(24);

inline constexpr std::size_t kPeerBatchBytesMax = 64 * 1024;
inline constexpr std::size_t kPeerRecordsMax = 4096;
inline constexpr std::size_t kHoldersMax = 64;
inline constexpr std::size_t kReplicationTargetsMax = 64;
inline constexpr std::size_t kTagsMax = 64;
/// How long a deleted tag is remembered, so that an older push of another cluster does not bring it back.
inline constexpr Duration kDeletedVersionKeep = std::chrono::hours(24 * 30);

// ---- in the digest's shard

/// A push of this blob begins. No row: makes an `arriving` one. Condemned: revives it. Always: mark `push`.
struct Arrive {
  static constexpr Wire kWire{.type = 1, .name = "arrive"};
  Digest digest;
  PushId push;
  Duration mark_for = kMarkTime;
  auto fields(this auto& s) { return std::tie(s.digest, s.push, s.mark_for); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const Arrive&, const Arrive&) = default;
};

/// The bytes are on these stores, synced. Needs the mark and the generation that Arrive returned.
struct Commit {
  static constexpr Wire kWire{.type = 2, .name = "commit"};
  Digest digest;
  PushId push;
  std::uint64_t generation = 0;
  std::vector<Holder> holders;            // at least one
  MetaInfo metainfo;                      // its digest must be `digest`; the record's own wins if it has one
  std::uint32_t owners = 0;               // how many stores ought to hold it; fewer holders: a copy task
  std::optional<std::string> write_back;  // namespace; a write-back task if set
  Duration mark_for = kMarkTime;          // the mark's fresh deadline
  auto fields(this auto& s) {
    return std::tie(s.digest, s.push, s.generation, s.holders, s.metainfo, s.owners, s.write_back, s.mark_for);
  }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const Commit&, const Commit&) = default;
};

/// Makes a condemned blob live again (HEAD, mount).
struct Renew {
  static constexpr Wire kWire{.type = 3, .name = "renew"};
  Digest digest;
  auto fields(this auto& s) { return std::tie(s.digest); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const Renew&, const Renew&) = default;
};

/// This manifest's push needs the digest. Only on a live or condemned record; a condemned one is revived.
struct AddRef {
  static constexpr Wire kWire{.type = 5, .name = "add_ref"};
  Digest digest;
  RefName ref;
  /// As if there were no record where the repository does not have the blob, and never had it.
  bool members_only = false;
  auto fields(this auto& s) { return std::tie(s.digest, s.ref); }
  auto extensions(this auto& s) { return std::tuple(Extension{.field = s.members_only}); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const AddRef&, const AddRef&) = default;
};

/// Removes exactly that row, any number of times.
struct RemoveRef {
  static constexpr Wire kWire{.type = 6, .name = "remove_ref"};
  Digest digest;
  RefName ref;
  auto fields(this auto& s) { return std::tie(s.digest, s.ref); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const RemoveRef&, const RemoveRef&) = default;
};

/// The repository's row has this push id: its verify task ends.
struct Verified {
  static constexpr Wire kWire{.type = 7, .name = "verified"};
  Digest digest;
  RefName ref;
  auto fields(this auto& s) { return std::tie(s.digest, s.ref); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const Verified&, const Verified&) = default;
};

/// An operator's delete of a blob: at once, if it has no references and no marks.
struct DeleteBlob {
  static constexpr Wire kWire{.type = 10, .name = "delete_blob"};
  Digest digest;
  auto fields(this auto& s) { return std::tie(s.digest); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const DeleteBlob&, const DeleteBlob&) = default;
};

/// As Arrive; and if the repository had deleted the blob, it has it again. When the mark has ended a task looks
/// whether a manifest names the blob.
struct ArriveIn : Arrive {
  static constexpr Wire kWire{.type = 16, .name = "arrive_in"};
  Repository repository;  // has the blob from now on; "": nobody said whose it is, so if it is new every one has it
  bool is_kept = false;   // also where no manifest names it: it came from a backend, or by the origins' API
  bool is_charged = false;  // to the repository, while no manifest references it
  auto fields(this auto& s) { return std::tie(s.digest, s.push, s.mark_for, s.repository, s.is_kept); }
  auto extensions(this auto& s) { return std::tuple(Extension{.field = s.is_charged}); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const ArriveIn&, const ArriveIn&) = default;
};

/// The repository takes a blob that others have. As Renew, for a live one too.
struct Mount {
  static constexpr Wire kWire{.type = 17, .name = "mount"};
  Digest digest;
  Repository repository;
  auto fields(this auto& s) { return std::tie(s.digest, s.repository); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const Mount&, const Mount&) = default;
};

/// This repository has the blob no more; others, and pushes under way, notice nothing. Refused while a manifest of the
/// repository needs it: `detail` names the manifest. If nothing else needs the blob, it is condemned, and a task collects it.
struct DeleteIn {
  static constexpr Wire kWire{.type = 18, .name = "delete_in"};
  Digest digest;
  Repository repository;
  Duration grace = kGrace;
  bool members_only = false;  // refused where the repository does not have it, as if there were none
  auto fields(this auto& s) { return std::tie(s.digest, s.repository, s.grace, s.members_only); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const DeleteIn&, const DeleteIn&) = default;
};

/// As RemoveRef; and if nothing refers to the blob any more, a task looks `hold` later whether it still is so.
struct Unref {
  static constexpr Wire kWire{.type = 21, .name = "unref"};
  Digest digest;
  RefName ref;
  Duration hold = kHold;
  bool is_charged = false;  // to the reference's repository, if it was the last one
  auto fields(this auto& s) { return std::tie(s.digest, s.ref, s.hold); }
  auto extensions(this auto& s) { return std::tuple(Extension{.field = s.is_charged}); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const Unref&, const Unref&) = default;
};

/// What a task of kind kCollect is for. Condemns a blob that nothing needs, or lets its row go a full grace later; the task moves
/// to when there is more to do, or ends.
struct Collect {
  static constexpr Wire kWire{.type = 19, .name = "collect"};
  Digest digest;
  TaskKey task;
  std::uint64_t revision = 0;
  Duration grace = kGrace;
  std::vector<std::string> purge = {};  // backends: when the row goes, a task deletes the blob from each of these that it names
  auto fields(this auto& s) { return std::tie(s.digest, s.task, s.revision, s.grace); }
  auto extensions(this auto& s) { return std::tuple(Extension{.field = s.purge}); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const Collect&, const Collect&) = default;
};

/// A step of the walk (WalkRow). Blobs of the shard that nothing refers to and no task looks at get one,
/// and Outcome::removed says how many they were; others are passed over. A walk never goes back.
struct Enlist {
  static constexpr Wire kWire{.type = 22, .name = "enlist"};
  std::vector<Digest> digests;  // at most kEnlistMax
  Duration hold = kHold;        // until their tasks look at them
  WalkRow walked;               // how far the walk has come with them
  auto fields(this auto& s) { return std::tie(s.digests, s.hold, s.walked); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const Enlist&, const Enlist&) = default;
};
inline constexpr std::size_t kEnlistMax = 1000;

/// The holder has placed a copy. Clears `suspect` if it is a holder already.
struct Enter {
  static constexpr Wire kWire{.type = 11, .name = "enter"};
  Digest digest;
  Holder holder;
  std::uint64_t generation = 0;
  auto fields(this auto& s) { return std::tie(s.digest, s.holder, s.generation); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const Enter&, const Enter&) = default;
};

/// The store will unlink its file once this succeeded. Renews the generation, also where the store is no holder.
struct Leave {
  static constexpr Wire kWire{.type = 12, .name = "leave"};
  Digest digest;
  StoreId store;
  std::uint64_t generation = 0;
  std::vector<StoreId>
      owners;  // the stores of the digest's owners now; empty: unknown, and then only a backend lets it go
  auto fields(this auto& s) { return std::tie(s.digest, s.store, s.generation, s.owners); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const Leave&, const Leave&) = default;
};

/// Leave, to free space. Refused unless `users` are still the blob's users, so a concurrent push keeps its layers.
/// A cached blob that loses its last holder is `arriving` again until the next pull.
struct Evict {
  static constexpr Wire kWire{.type = 23, .name = "evict"};
  Digest digest;
  StoreId store;
  std::uint64_t generation = 0;
  std::vector<BlobUser> users;
  std::vector<std::string> backends;  // whose copies the proposer verified; each must still be recorded

  auto fields(this auto& s) { return std::tie(s.digest, s.store, s.generation, s.users, s.backends); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const Evict&, const Evict&) = default;
};

/// The store is gone for good (the proposer knows from group 0). The last holder without a backend stays named:
/// Suspect.
struct Lost {
  static constexpr Wire kWire{.type = 13, .name = "lost"};
  Digest digest;
  StoreId store;
  std::uint32_t owners = 0;  // as Commit's: fewer holders left than this add a copy task
  auto fields(this auto& s) { return std::tie(s.digest, s.store, s.owners); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const Lost&, const Lost&) = default;
};

/// The holder's file is missing or damaged and nobody else has it: for the operator, and for the next push.
struct Suspect {
  static constexpr Wire kWire{.type = 14, .name = "suspect"};
  Digest digest;
  StoreId store;
  auto fields(this auto& s) { return std::tie(s.digest, s.store); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const Suspect&, const Suspect&) = default;
};

/// That backend has the blob's bytes. Refused while the blob is being deleted there (PurgeRow).
struct Backed {
  static constexpr Wire kWire{.type = 15, .name = "backed"};
  Digest digest;
  std::string backend;
  auto fields(this auto& s) { return std::tie(s.digest, s.backend); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const Backed&, const Backed&) = default;
};

/// The backend was found to have the blob no more.
struct Unbacked {
  static constexpr Wire kWire{.type = 20, .name = "unbacked"};
  Digest digest;
  std::string backend;
  auto fields(this auto& s) { return std::tie(s.digest, s.backend); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const Unbacked&, const Unbacked&) = default;
};

// ---- in the repository's shard

/// What the tag must be for the write to happen.
struct Expectation {
  enum class Kind : std::uint8_t { kAny = 0, kAbsent = 1, kRevision = 2, kDigest = 3 };  // persisted: do not renumber
  Kind kind = Kind::kAny;
  std::uint64_t revision = 0;  // of kRevision
  Digest digest;               // of kDigest
  static Expectation any() { return {}; }
  static Expectation absent() { return {Kind::kAbsent, 0, {}}; }                             // If-None-Match: *
  static Expectation at(std::uint64_t revision) { return {Kind::kRevision, revision, {}}; }  // If-Match: "<revision>"
  static Expectation at(const Digest& digest) { return {Kind::kDigest, 0, digest}; }         // If-Match: "<digest>"
  auto fields(this auto& s) { return std::tie(s.kind, s.revision, s.digest); }
  friend bool operator==(const Expectation&, const Expectation&) = default;
};

/// What else a tag's write adds in the same entry.
struct TagTasks {
  bool write_back = false;
  std::vector<std::string> replicate_to;  // remotes
  auto fields(this auto& s) { return std::tie(s.write_back, s.replicate_to); }
  friend bool operator==(const TagTasks&, const TagTasks&) = default;
};

/// Step two of a manifest push: the row, the tags if there are any, the tasks. An opaque one leaves a manifest's row as
/// it is and only names it. Refused kPushIdLimit after the push id.
struct PutManifest {
  static constexpr Wire kWire{.type = 32, .name = "put_manifest"};
  Repository repository;
  Digest manifest;
  PushId push;
  std::string media_type;  // "": a tag of build-index to a blob that is no manifest
  std::uint64_t size = 0;
  std::vector<Digest> references;  // what AddRef was done for, without the manifest itself
  std::optional<Digest> subject;
  std::vector<TagName> tags;  // all are written, or nothing is; at most kTagsMax
  Expectation expect;         // of the first tag
  TagTasks tasks;             // of each tag
  /// Those of the tags that may not move. Where one of them names another manifest the whole command is refused,
  /// and `detail` names the tag.
  std::vector<TagName> keep = {};
  /// Of the manifest and its tags. An import is refused where it would replace a row or a tombstone.
  Provenance provenance = {};
  TagChange change = {};
  /// Of each reference, then of the manifest; an import's are ignored. Empty: CountManifests counts it later.
  std::vector<std::uint64_t> sizes = {};
  Admission admission = Admission::kUnrecorded;
  auto fields(this auto& s) {
    return std::tie(s.repository, s.manifest, s.push, s.media_type, s.size, s.references, s.subject, s.tags, s.expect,
                    s.tasks);
  }
  auto extensions(this auto& s) {
    return std::tuple(Extension{.field = s.keep}, Extension{.field = s.provenance},
                      Extension{.field = s.change}, Extension{.field = s.sizes},
                      Extension{.field = s.admission});
  }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const PutManifest&, const PutManifest&) = default;
};

/// Of a manifest with a subject, with its row in the list of the subject's referrers; and of an index, with
/// the rows that keep what it lists.
struct PutReferrer : PutManifest {
  static constexpr Wire kWire{.type = 37, .name = "put_referrer"};
  bool described = false;  // as ReferrerRow has it
  std::string artifact_type;
  std::string annotations;
  auto fields(this auto& s) {
    return std::tie(s.repository, s.manifest, s.push, s.media_type, s.size, s.references, s.subject, s.tags, s.expect,
                    s.tasks, s.described, s.artifact_type, s.annotations);
  }
  auto extensions(this auto& s) {
    return std::tuple(Extension{.field = s.keep}, Extension{.field = s.provenance},
                      Extension{.field = s.change}, Extension{.field = s.sizes},
                      Extension{.field = s.admission});
  }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const PutReferrer&, const PutReferrer&) = default;
};

/// Goes on giving such rows to the repository's manifests that lack them, kIndexedAtOnce of them. Outcome::removed says how many
/// it looked at: fewer than that, and all have been.
struct IndexReferrers {
  static constexpr Wire kWire{.type = 38, .name = "index_referrers"};
  Repository repository;
  auto fields(this auto& s) { return std::tie(s.repository); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const IndexReferrers&, const IndexReferrers&) = default;
};
inline constexpr std::uint32_t kIndexedAtOnce = 256;

/// A push of a manifest by a name that is no SHA-256, and with these tags.
struct NamedPush {
  Repository repository;
  std::vector<TagName> tags;
  std::string name;  // as PushedAs has it
  auto fields(this auto& s) { return std::tie(s.repository, s.tags, s.name); }
  friend bool operator==(const NamedPush&, const NamedPush&) = default;
};

/// What a backend said of a tag that the cluster itself does not have; none: it has none either.
struct NoteElsewhere {
  static constexpr Wire kWire{.type = 49, .name = "note_elsewhere"};
  Repository repository;
  TagName tag;
  std::optional<Digest> names;
  auto fields(this auto& s) { return std::tie(s.repository, s.tag, s.names); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const NoteElsewhere&, const NoteElsewhere&) = default;
};

/// Content has another name than its SHA-256 (DigestName). In the name's shard, for all who ask by it; or of a push, in the
/// repository's: from now on its tags that still name the manifest answer with the name, and so do lists of referrers.
struct PutAlias {
  static constexpr Wire kWire{.type = 48, .name = "put_alias"};
  Digest digest;  // the name's key
  Digest content;
  std::optional<NamedPush> pushed;
  auto fields(this auto& s) { return std::tie(s.digest, s.content, s.pushed); }
  ShardKey shard_key() const { return pushed ? ShardKey(pushed->repository) : ShardKey(digest); }
  friend bool operator==(const PutAlias&, const PutAlias&) = default;
};

/// Names a manifest that the repository already has. A row that is opaque has no references to hold a manifest's
/// layers, so it will do only where `opaque` is set.
struct Retag {
  static constexpr Wire kWire{.type = 33, .name = "retag"};
  Repository repository;
  std::vector<TagName> tags;  // may be empty only with `provenance`
  Digest manifest;
  Expectation expect;  // of the first tag
  TagTasks tasks;
  bool opaque = false;
  std::vector<TagName> keep = {};  // as PutManifest's
  /// Of the tags. A push also renews the manifest's push time. An import replaces only imported tags.
  Provenance provenance = {};
  std::string pushed_as = {};  // a SHA-512 name that the tags answer with
  TagChange change = {};
  auto fields(this auto& s) { return std::tie(s.repository, s.tags, s.manifest, s.expect, s.tasks, s.opaque); }
  auto extensions(this auto& s) {
    return std::tuple(Extension{.field = s.keep}, Extension{.field = s.provenance},
                      Extension{.field = s.pushed_as}, Extension{.field = s.change});
  }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const Retag&, const Retag&) = default;
};

/// What a delete is refused without, and how long it can be undone.
struct DeleteLimits {
  std::optional<std::vector<TagName>> tags;  // no tag names the manifest but these
  bool is_detached = false;                  // the repository does not have what it is attached to, its subject
  Duration remember{};                       // for so long its tags can be had back
  auto fields(this auto& s) { return std::tie(s.tags, s.is_detached, s.remember); }
  friend bool operator==(const DeleteLimits&, const DeleteLimits&) = default;
};

/// Removes the row and every tag that names it; adds the tasks that remove its references. Refused while an index of the repository lists it:
/// `detail` names the index.
struct DeleteManifest {
  static constexpr Wire kWire{.type = 34, .name = "delete_manifest"};
  Repository repository;
  Digest manifest;
  bool only_untagged = false;  // retention: refused while a tag names it
  bool tombstone = false;      // a backend matches: leave tombstones, and tasks that delete there
  DeleteLimits only = {};
  /// Where and when the delete was made. A replicated one is refused if the manifest was pushed later.
  Provenance provenance = {};
  TagChange change = {};
  bool releases = false;  // also deletes what an index lists, unless something else needs it
  auto fields(this auto& s) { return std::tie(s.repository, s.manifest, s.only_untagged, s.tombstone); }
  auto extensions(this auto& s) {
    return std::tuple(Extension{.field = s.only}, Extension{.field = s.provenance},
                      Extension{.field = s.change}, Extension{.field = s.releases});
  }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const DeleteManifest&, const DeleteManifest&) = default;
};

struct DeleteTag {
  static constexpr Wire kWire{.type = 35, .name = "delete_tag"};
  Repository repository;
  TagName tag;
  Expectation expect;
  bool tombstone = false;
  Duration remember{};  // for so long the tag can be had back
  TagChange change = {};
  auto fields(this auto& s) { return std::tie(s.repository, s.tag, s.expect, s.tombstone); }
  auto extensions(this auto& s) {
    return std::tuple(Extension{.field = s.remember}, Extension{.field = s.change});
  }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const DeleteTag&, const DeleteTag&) = default;
};

/// The backend's delete was confirmed, one claim's time ago: the tombstone goes.
struct ClearTombstone {
  static constexpr Wire kWire{.type = 36, .name = "clear_tombstone"};
  Repository repository;
  std::optional<TagName> tag;  // exactly one of the two
  std::optional<Digest> manifest;
  std::uint64_t revision = 0;  // of the tombstone
  auto fields(this auto& s) { return std::tie(s.repository, s.tag, s.manifest, s.revision); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const ClearTombstone&, const ClearTombstone&) = default;
};

// ---- the same, for replication to other clusters
//
// `here` is this cluster, and its wall clock as the proposer reads it. It dates pushes, so that clusters agree which was
// the later one, and decides nothing else.

/// Gives a version to the value that the tag has by a push here. Nothing, if it has one.
struct StampTag {
  static constexpr Wire kWire{.type = 40, .name = "stamp_tag"};
  Repository repository;
  TagName tag;
  std::uint64_t revision = 0;  // the tag's; refused for another one
  PushStamp here;
  auto fields(this auto& s) { return std::tie(s.repository, s.tag, s.revision, s.here); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const StampTag&, const StampTag&) = default;
};

/// What another cluster has there. Written if it is later than what stands; else that stays, and its version is kept, so
/// that it is the same whenever somebody asks. Compared in this entry: a push here in the last moment counts too.
/// Outcome::tag is what stands now; `detail` the digest that was lost, where neither push could see the other.
struct TakeTag {
  static constexpr Wire kWire{.type = 41, .name = "take_tag"};
  Repository repository;
  TagName tag;
  std::optional<Digest> manifest;  // must be in the repository; none: the tag was deleted
  TagVersion version;
  PushStamp here;
  bool tombstone = false;  // of a delete, as DeleteTag's
  TagTasks tasks;
  bool keep = false;  // refused where the tag would move or go: it is protected here
  Provenance provenance = {};
  Duration remember{};  // as DeleteTag's
  TagChange change = {};
  auto fields(this auto& s) {
    return std::tie(s.repository, s.tag, s.manifest, s.version, s.here, s.tombstone, s.tasks);
  }
  auto extensions(this auto& s) {
    return std::tuple(Extension{.field = s.keep}, Extension{.field = s.provenance},
                      Extension{.field = s.remember}, Extension{.field = s.change});
  }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const TakeTag&, const TakeTag&) = default;
};

/// What a delete leaves for other clusters: its version, which outlives the tag; and tasks that tell those remotes.
struct ToldDelete {
  PushStamp here;
  std::vector<std::string> remotes;
  auto fields(this auto& s) { return std::tie(s.here, s.remotes); }
  friend bool operator==(const ToldDelete&, const ToldDelete&) = default;
};
struct DeleteTagTold : DeleteTag {
  static constexpr Wire kWire{.type = 42, .name = "delete_tag_told"};
  ToldDelete told;
  auto fields(this auto& s) { return std::tie(s.repository, s.tag, s.expect, s.tombstone, s.told); }
  auto extensions(this auto& s) {
    return std::tuple(Extension{.field = s.remember}, Extension{.field = s.change});
  }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const DeleteTagTold&, const DeleteTagTold&) = default;
};
struct DeleteManifestTold : DeleteManifest {
  static constexpr Wire kWire{.type = 43, .name = "delete_manifest_told"};
  ToldDelete told;
  bool tells_released = false;  // they also hear of each manifest that `releases` deletes
  auto fields(this auto& s) { return std::tie(s.repository, s.manifest, s.only_untagged, s.tombstone, s.told); }
  auto extensions(this auto& s) {
    return std::tuple(Extension{.field = s.only}, Extension{.field = s.provenance},
                      Extension{.field = s.change}, Extension{.field = s.releases},
                      Extension{.field = s.tells_released});
  }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const DeleteManifestTold&, const DeleteManifestTold&) = default;
};

/// The end of a deleted tag's version, if it is still that of this delete.
struct ForgetVersion {
  static constexpr Wire kWire{.type = 44, .name = "forget_version"};
  Repository repository;
  TagName tag;
  std::uint64_t revision = 0;
  auto fields(this auto& s) { return std::tie(s.repository, s.tag, s.revision); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const ForgetVersion&, const ForgetVersion&) = default;
};

/// Restores the tombstone of a tag, or without one of the manifest. Refused if there is any row. Adds no task.
struct PutTombstone {
  static constexpr Wire kWire{.type = 61, .name = "put_tombstone"};
  Repository repository;
  std::optional<TagName> tag;
  Digest manifest;
  Provenance provenance;
  std::string media_type = {};
  std::optional<Digest> subject = {};
  auto fields(this auto& s) { return std::tie(s.repository, s.tag, s.manifest, s.provenance, s.media_type, s.subject); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const PutTombstone&, const PutTombstone&) = default;
};

/// Puts values that a tag had before this cluster knew it at the start of its history. The last may be the current one.
/// They replace imported entries. Repeating it changes nothing.
struct PrependHistory {
  static constexpr Wire kWire{.type = 62, .name = "prepend_history"};
  Repository repository;
  TagName tag;
  std::vector<TagHistoryRow> values;  // oldest first, at most kTagHistoryMax + 1; `sequence` and `ended` are ignored
  auto fields(this auto& s) { return std::tie(s.repository, s.tag, s.values); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const PrependHistory&, const PrependHistory&) = default;
};

struct PulledTag {
  Repository repository;
  TagName tag;
  auto fields(this auto& s) { return std::tie(s.repository, s.tag); }
  friend bool operator==(const PulledTag&, const PulledTag&) = default;
};
/// These tags of the shard were pulled; those that are not there are passed over.
struct NotePulled {
  static constexpr Wire kWire{.type = 50, .name = "note_pulled"};
  std::vector<PulledTag> tags;  // at most kPulledMax
  auto fields(this auto& s) { return std::tie(s.tags); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const NotePulled&, const NotePulled&) = default;
};
inline constexpr std::size_t kPulledMax = 1000;

/// Of the shard's next kHistoryScanMax history rows, erases those that ended at least `keep` ago. Outcome::detail is
/// the next command's `from`, or empty after the last row.
struct ExpireHistory {
  static constexpr Wire kWire{.type = 51, .name = "expire_history"};
  std::string from;
  Duration keep{};
  auto fields(this auto& s) { return std::tie(s.from, s.keep); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const ExpireHistory&, const ExpireHistory&) = default;
};
inline constexpr std::size_t kHistoryScanMax = 500;

// ---- in shard 0

/// Writes a setting, or removes it, if its revision is the one that was read. Outcome::index is its new one.
struct PutSetting {
  static constexpr Wire kWire{.type = 70, .name = "put_setting"};
  std::string name;
  std::optional<std::string> value;       // none: it goes
  std::optional<std::uint64_t> revision;  // 0: there is none; none: whatever it is
  auto fields(this auto& s) { return std::tie(s.name, s.value, s.revision); }
  ShardKey shard_key() const { return ShardKey::system(); }
  friend bool operator==(const PutSetting&, const PutSetting&) = default;
};

/// Makes all of the changes, or none if one is refused. Revisions are compared with those before the first change.
struct PutSettings {
  static constexpr Wire kWire{.type = 71, .name = "put_settings"};
  std::vector<PutSetting> changes;
  auto fields(this auto& s) { return std::tie(s.changes); }
  ShardKey shard_key() const { return ShardKey::system(); }
  friend bool operator==(const PutSettings&, const PutSettings&) = default;
};

// ---- in any shard

/// Only moves the shard's replicated time.
struct Tick {
  static constexpr Wire kWire{.type = 64, .name = "tick"};
  auto fields(this auto&) { return std::tie(); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const Tick&, const Tick&) = default;
};

/// Raises the shard's RevisionBaseRow. A lower value changes nothing.
struct RaiseRevisions {
  static constexpr Wire kWire{.type = 80, .name = "raise_revisions"};
  std::uint64_t base = 0;
  auto fields(this auto& s) { return std::tie(s.base); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const RaiseRevisions&, const RaiseRevisions&) = default;
};
/// Keeps revisions exact as JSON numbers.
inline constexpr std::uint64_t kRevisionBaseMax = std::uint64_t{1} << 52;

struct PeerRecord {
  InfoHash infohash;
  PeerId peer_id;
  std::string ip;
  std::uint16_t port = 0;
  bool complete = false;
  Duration lasts{};  // from this entry on; 0 removes the record
  auto fields(this auto& s) { return std::tie(s.infohash, s.peer_id, s.ip, s.port, s.complete, s.lasts); }
  friend bool operator==(const PeerRecord&, const PeerRecord&) = default;
};

/// One tick's changed peers of the shard, at most kPeerRecordsMax records and kPeerBatchBytesMax encoded.
struct PeerBatch {
  static constexpr Wire kWire{.type = 65, .name = "peer_batch"};
  std::vector<PeerRecord> records;
  auto fields(this auto& s) { return std::tie(s.records); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const PeerBatch&, const PeerBatch&) = default;
};

/// A task that no other command adds (a repair, a replication asked for). Of `task` the kind and its fields count.
struct AddTask {
  static constexpr Wire kWire{.type = 66, .name = "add_task"};
  TaskRow task;
  Duration delay{};
  auto fields(this auto& s) { return std::tie(s.task, s.delay); }
  ShardKey shard_key() const {
    return task.kind < TaskKind::kRemoveRefs ? ShardKey(task.digest) : ShardKey(task.repository);
  }
  friend bool operator==(const AddTask&, const AddTask&) = default;
};

/// Takes the task until now + `lasts`, if its revision is the one read and no claim stands.
struct ClaimTask {
  static constexpr Wire kWire{.type = 67, .name = "claim_task"};
  TaskKey task;
  std::uint64_t revision = 0;
  std::string claimant;
  Duration lasts{};
  auto fields(this auto& s) { return std::tie(s.task, s.revision, s.claimant, s.lasts); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const ClaimTask&, const ClaimTask&) = default;
};

/// Ends it.
struct FinishTask {
  static constexpr Wire kWire{.type = 68, .name = "finish_task"};
  TaskKey task;
  std::uint64_t revision = 0;
  auto fields(this auto& s) { return std::tie(s.task, s.revision); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const FinishTask&, const FinishTask&) = default;
};

/// Due again at now + `delay`; the claim ends. A non-empty `error` counts as a failure.
struct PostponeTask {
  static constexpr Wire kWire{.type = 69, .name = "postpone_task"};
  TaskKey task;
  std::uint64_t revision = 0;
  Duration delay{};
  std::string error;
  auto fields(this auto& s) { return std::tie(s.task, s.revision, s.delay, s.error); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const PostponeTask&, const PostponeTask&) = default;
};

using Command = std::variant<Arrive, Commit, Renew, AddRef, RemoveRef, Verified, DeleteBlob,
                             Enter, Leave, Lost, Suspect, Backed, PutManifest, Retag, DeleteManifest, DeleteTag,
                             ClearTombstone, Tick, PeerBatch, AddTask, ClaimTask, FinishTask, PostponeTask, PutReferrer,
                             IndexReferrers, ArriveIn, Mount, DeleteIn, Collect, PutAlias, Unbacked, NoteElsewhere,
                             StampTag, TakeTag, DeleteTagTold, DeleteManifestTold, ForgetVersion, Unref, Enlist,
                             PutSetting, NotePulled, Evict, ExpireHistory, PutTombstone, RaiseRevisions, PrependHistory,
                             CountManifests, NoteManifestsPulled, ForgetCached, RemoveLeftovers, ShortenHold, Disown,
                             EndAllowance, NoteReferrersCached, ReleaseUpload, RecordPulls, PutSettings>;

/// "put_manifest"; for logs, metrics and `kraken inspect`.
std::string_view name(const Command& command);
std::string encode(const Command& command);
/// kCorrupt for malformed bytes, kUnsupported for a version or type that is not known.
Result<Command> decode_command(std::string_view bytes);
/// What is not known here about a command: its version or type. Empty for all others, malformed ones too.
std::string unknown_command(std::string_view bytes);

ShardKey shard_key(const Command& command);
inline const Digest* sharded_by_digest(const Command& command) { return shard_key(command).digest(); }
/// The repository that the command acts on, or null. It does not always select the shard.
const Repository* repository_of(const Command& command);

}  // namespace kraken::metadata::state

#pragma once
// Every kind of row in the replicated metadata. Keys, typed access (shard_rows.h), `kraken inspect` and the tables in
// docs/formats follow from these declarations. A released family, kind or key never changes.

#include "src/node/metadata/state/table.h"

namespace kraken::metadata::state {

using TagKey = Key<Repository, TagName>;
using ManifestKey = Key<Repository, Digest>;
using MemberKey = Key<Digest, Repository>;

inline constexpr InBackups kPendingWork =
    not_saved("`backup resume` finds pending write-backs and replications. Pending webhooks are lost");
inline constexpr InBackups kRecordedPulls = not_saved("The record of pulls starts empty");
inline constexpr RequiredText kWithContent =
    "With a delete, retention or [cache expiry](../guides/pull-through-cache.md#expiry). Cleanup removes a tombstone "
    "after 30 days, unless it hides an object in a writable backend";
inline constexpr RequiredText kWithTag = "With the tag", kWithManifest = "With the manifest",
                              kWithBlob = "With the blob", kWithTask = "When the task is done",
                              kWithLastManifest = "With the last manifest that they count",
                              kAfterContent = "By cleanup, an undo period after the content";

inline constexpr Table<kv::Family::kTag, 0x01, TagKey, TagRow> kTags{
    .name = "tag",
    .about = "Tag row",
    .shown = "{}:{}",
    .backup = saved("Push time and order, author of the last move; tombstones"),
    .ends = kWithContent};

inline constexpr Table<kv::Family::kTag, 0x02, Key<Repository, Digest, TagName>, std::optional<PushedAs>>
    kTagsByManifest{.name = "tag_by_manifest",
                    .about = "Index of tags by manifest: empty, or a pushed-as row",
                    .shown = "{}@{} is tagged {}",
                    .backup = saved("The SHA-512 name of a push"),
                    .ends = kWithTag};

inline constexpr Table<kv::Family::kTag, 0x03, TagKey, TagVersionRow> kTagVersions{
    .name = "tag_version",
    .about = "Tag version row, for cross-cluster replication",
    .shown = "{}:{} replication version",
    .backup = saved("Unchanged stamps, also of deleted tags"),
    .ends = "30 days after a replicated delete; otherwise by cleanup, after the tag"};

inline constexpr Table<kv::Family::kTag, 0x04, TagKey, ElsewhereRow> kElsewhere{
    .name = "elsewhere",
    .about = "Elsewhere row: the cached value of a backend's tag",
    .shown = "{}:{} in a backend",
    .backup = not_saved("Read from the backend again"),
    .ends = "When the upgrade imports the tag"};

inline constexpr Table<kv::Family::kTag, 0x05, TagKey, DeletedTagRow> kDeletedTags{
    .name = "deleted_tag",
    .about = "Deleted tag row: the tag's value at its last deletion",
    .shown = "{}:{} deleted",
    .backup = not_saved("Deleted images are in older backups"),
    .ends = "After the undo period"};

inline constexpr Table<kv::Family::kTag, 0x06, TagKey, PulledRow> kTagPulls{
    .name = "pulled",
    .about = "Pulled row: time of the last pull, within a day",
    .shown = "{}:{} last pulled",
    .backup = kPullTimes,
    .ends = kWithTag};

inline constexpr Table<kv::Family::kTag, 0x07, Key<std::string>, SettingRow> kSettings{
    .name = "setting",
    .about = "Setting row, in shard 0 only",
    .shown = "setting=\"{}\"",
    .backup = saved("Only the kinds in this table"),
    .ends = "Depends on its kind"};

inline constexpr Table<kv::Family::kTag, 0x08, TagKey, NoValue> kOpenTasks{
    .name = "open_task",
    .about =
        "Empty: a write-back task with tag revision 2^64 - 1 is pending, so pushes add no other. Claiming, postponing "
        "or finishing it deletes this row and gives the task the tag's revision",
    .shown = "{}:{} has a pending write-back task",
    .backup = kPendingWork,
    .ends = kWithTask};

inline constexpr Table<kv::Family::kTag, 0x09, Key<Repository, Terminated<TagName>, std::uint8_t>, TagHistoryRow>
    kTagHistory{
        .name = "tag_history",
        .about =
            "History row: a replaced or deleted value. The last byte is its sequence modulo 100, or 100 while "
            "the newest row is a deletion",
        .shown = "{}:{} history",
        .backup = saved("As `history` in the tag's record, which may be absent. A restore starts its 90 days again"),
        .ends = "After `gc.history`, 90 days"};

inline constexpr Table<kv::Family::kTag, 0x13, Key<>, RevisionBaseRow> kRevisionBase{
    .name = "revision_base",
    .about = "`u64`, added to every log index of a restored shard",
    .shown = "revision base",
    .backup = kRebuilt,
    .ends = kFixed};

inline constexpr Table<kv::Family::kManifest, 0x01, ManifestKey, ManifestRow> kManifests{
    .name = "manifest",
    .about = "Manifest row",
    .shown = "{}@{}",
    .backup = saved("Untagged manifests and tombstones"),
    .ends = kWithContent};

inline constexpr Table<kv::Family::kManifest, 0x02, Key<Repository, Terminated<Digest>, Digest>, ReferrerRow>
    kReferrers{.name = "referrer",
               .about = "Referrer row. The first digest is the subject",
               .shown = "{}@{} referrer={}",
               .backup = saved("In its manifest's record"),
               .ends = kWithManifest};

inline constexpr Table<kv::Family::kManifest, 0x03, Key<Repository, Digest, Digest>, NoValue> kListings{
    .name = "listed",
    .about = "Empty: the second digest is an index that lists the first",
    .shown = "{}@{} is listed by {}",
    .backup = kRebuilt,
    .ends = kWithManifest};

inline constexpr Table<kv::Family::kManifest, 0x04, Key<Repository>, ReferrersIndexed> kReferrersIndexed{
    .name = "referrers_indexed",
    .about = "Referrers indexed row: indexing progress",
    .shown = "\"{}\" referrers indexed",
    .backup = kRebuilt,
    .ends = "By cleanup, once the repository is empty"};

inline constexpr Table<kv::Family::kManifest, 0x05, Key<Repository>, UsageRow> kUsages{
    .name = "usage", .about = "Usage row", .shown = "{} usage", .backup = kRebuilt, .ends = kWithLastManifest};

inline constexpr Table<kv::Family::kManifest, 0x06, ManifestKey, ShareRow> kShares{
    .name = "share",
    .about = "Share row: the digest's part in that usage",
    .shown = "{}@{} share",
    .backup = kRebuilt,
    .ends = kWithLastManifest};

inline constexpr Table<kv::Family::kManifest, 0x07, ManifestKey, PulledRow> kManifestPulls{
    .name = "manifest_pulled",
    .about = "Pulled row of a cached manifest",
    .shown = "{}@{} last pulled",
    .backup = kPullTimes,
    .ends = kWithManifest};

inline constexpr Table<kv::Family::kManifest, 0x08, Key<>, UpkeepRow> kUpkeep{
    .name = "upkeep",
    .about = "Upkeep row. Once it exists, metainfo goes with its blob, and each use renews a member row",
    .shown = "upkeep",
    .backup = kRebuilt,
    .ends = kFixed};

inline constexpr Table<kv::Family::kManifest, 0x09, Key<Repository>, AllowanceRow> kAllowances{
    .name = "allowance",
    .about = "Allowance row: what the repository may still add at its quota",
    .shown = "{} allowance",
    .backup = kPerCluster,
    .ends = kWithLastManifest};
inline constexpr Table<kv::Family::kManifest, 0x0a, ManifestKey, GoneRow> kReleased{
    .name = "released",
    .about = "Gone row: the manifest was deleted with its index, and a client may still delete it",
    .shown = "{}@{} released",
    .backup = kPerCluster,
    .ends = "With that delete; or by cleanup, after an undo period"};

inline constexpr Table<kv::Family::kManifest, 0x0b, ManifestKey, NoValue> kReferrersCached{
    .name = "referrers_cached",
    .about = "Empty: the catalog has had all of the upstream's referrers of this cached manifest",
    .shown = "{}@{} referrers cached",
    .backup = saved("As `all_referrers` in its manifest's record"),
    .ends = "With the manifest, or one of its referrers"};

inline constexpr Table<kv::Family::kManifest, 0x0c, ManifestKey, LastPullRow> kLastPulls{
    .name = "last_pull",
    .about = "Last pull row: when any host last pulled the manifest",
    .shown = "{}@{} last pull",
    .backup = kRecordedPulls,
    .ends = kWithManifest};

inline constexpr RequiredText kWithOldPulls = "After 30 days, or as the oldest of a shard's 100,000";

inline constexpr Table<kv::Family::kManifest, 0x0d, Key<Digest, Repository, std::string>, HostPullRow> kHostPulls{
    .name = "host_pull",
    .about = "Host pull row: a host's last pull of a manifest. The text is its address, and after a space its name",
    .shown = "{} in {} pulled by \"{}\"",
    .backup = kRecordedPulls,
    .ends = kWithOldPulls};

inline constexpr Table<kv::Family::kManifest, 0x0e, Key<std::uint64_t>, PullOrderRow> kPullOrder{
    .name = "pull_order",
    .about = "Pull order row: the host pull rows, oldest first",
    .shown = "pull {}",
    .backup = kRecordedPulls,
    .ends = kWithOldPulls};

inline constexpr Table<kv::Family::kManifest, 0x0f, Key<>, PullRecordRow> kPullRecord{
    .name = "pull_record",
    .about = "Pull record row: the number of host pull rows, and up to when some were dropped early",
    .shown = "pull record",
    .backup = kRecordedPulls,
    .ends = kFixed};

inline constexpr Table<kv::Family::kBlob, 0x01, Key<Digest>, BlobRow> kBlobs{
    .name = "blob",
    .about = "Blob row",
    .shown = "{}",
    .backup = saved("The bytes of each blob that a manifest needs or that is kept without one"),
    .ends =
        "By garbage collection. One that was uploaded through the origin API or fetched without a manifest stays until "
        "it is deleted or, if cached, evicted"};

inline constexpr Table<kv::Family::kBlob, 0x02, Key<Digest, PushId>, MarkRow> kMarks{
    .name = "mark",
    .about = "Mark row",
    .shown = "{} mark={}",
    .backup = kRebuilt,
    .ends = "By garbage collection or cleanup, after `gc.hold`"};

inline constexpr Table<kv::Family::kBlob, 0x03, MemberKey, GoneRow> kGone{
    .name = "gone",
    .about = "Gone row",
    .shown = "{} deleted from {}",
    .backup = saved("The repositories that have deleted a blob"),
    .ends = kWithBlob};

inline constexpr Table<kv::Family::kBlob, 0x04, Key<Digest>, CollectionRow> kCollections{
    .name = "collection",
    .about = "Collection row",
    .shown = "{} collection",
    .backup = saved("Whether a blob is kept without a manifest"),
    .ends = kWithBlob};

inline constexpr Table<kv::Family::kBlob, 0x05, Key<>, WalkRow> kWalk{
    .name = "walk",
    .about = "Walk row: progress of the upgrade scan for blobs without a collection row",
    .shown = "upgrade scan",
    .backup = kRebuilt,
    .ends = kFixed};

inline constexpr Table<kv::Family::kBlob, 0x06, MemberKey, MemberRow> kMembers{
    .name = "member",
    .about = "Member row; an empty repository means all repositories",
    .shown = "{} is in {}",
    .backup = saved("The repositories that have a blob"),
    .ends = "With the blob; or by cleanup, an undo period after the repository last used it"};

inline constexpr Table<kv::Family::kBlob, 0x07, Key<Digest, std::string>, PurgeRow> kPurges{
    .name = "purge",
    .about = "Purge row: the blob is being deleted from the backend of that name",
    .shown = "{} being deleted from {}",
    .backup = kRebuilt,
    .ends = kWithTask};
inline constexpr Table<kv::Family::kBlob, 0x08, Key<Digest>, GarbageRow> kGarbage{
    .name = "garbage",
    .about = "Garbage row: the repository that is charged for an unreferenced blob",
    .shown = "{} unreferenced",
    .backup = kPerCluster,
    .ends = "With the blob, or its first reference"};
inline constexpr Table<kv::Family::kBlob, 0x09, Key<Repository>, GarbageSumRow> kGarbageSums{
    .name = "garbage_sum",
    .about = "Garbage sum row: the repository's garbage rows in this shard",
    .shown = "{} unreferenced",
    .backup = kPerCluster,
    .ends = "With the last garbage row that it counts"};

inline constexpr Table<kv::Family::kMetainfo, 0x01, Key<Digest>, MetainfoRow> kMetainfos{
    .name = "metainfo",
    .about = "Metainfo row",
    .shown = "{}",
    .backup = saved("The piece length, which preserves the infohash"),
    .ends = kWithBlob};

inline constexpr Table<kv::Family::kMetainfo, 0x02, Key<HashedName>, AliasRow> kAliases{
    .name = "alias",
    .about = "Alias row: maps a SHA-512 to its content",
    .shown = "alias={}",
    .backup = saved("SHA-512 names; a restore checks them against the bytes"),
    .ends = kAfterContent};

inline constexpr Table<kv::Family::kMetainfo, 0x03, Key<HashedName>, GoneRow> kUnusedAliases{
    .name = "unused_alias",
    .about = "Gone row: when the alias was first found without content",
    .shown = "unused alias={}",
    .backup = kRebuilt,
    .ends = kAfterContent};

inline constexpr Table<kv::Family::kRef, 0x01, Key<Digest, Repository, Digest, PushId>, RefRow> kRefs{
    .name = "ref",
    .about = "Ref row: the second digest is a manifest that needs the first",
    .shown = "{} for {}@{} push={}",
    .backup = kRebuilt,
    .ends = kWithManifest};

inline constexpr Table<kv::Family::kTask, 0x01, Key<TaskKey>, TaskRow> kTasks{
    .name = "task", .about = "Task row", .shown = "{}", .backup = kPendingWork, .ends = kWithTask};

inline constexpr Table<kv::Family::kPeer, 0x01, Key<InfoHash, PeerId>, PeerRow> kPeers{
    .name = "peer", .about = "Peer row", .shown = "{} {}", .backup = kPerCluster, .ends = "After five hours"};

inline constexpr Table<kv::Family::kPeer, 0x02, Key<>, std::string> kPeerSweep{
    .name = "peer_sweep",
    .about = "The key at which the sweep of expired peers resumes",
    .shown = "sweep",
    .backup = kPerCluster,
    .ends = kFixed};

/// Code that uses a table that is missing here does not link.
#define KR_TABLES                                                                                                     \
  kTags, kTagsByManifest, kTagVersions, kElsewhere, kDeletedTags, kTagPulls, kSettings, kOpenTasks, kTagHistory,      \
      kRevisionBase, kManifests, kReferrers, kListings, kReferrersIndexed, kUsages, kShares, kManifestPulls, kUpkeep, \
      kBlobs, kMarks, kGone, kCollections, kWalk, kMembers, kPurges, kMetainfos, kAliases, kUnusedAliases, kRefs,     \
      kTasks, kPeers, kPeerSweep, kAllowances, kReleased, kGarbage, kGarbageSums, kReferrersCached, kLastPulls,       \
      kHostPulls, kPullOrder, kPullRecord

constexpr void for_each_table(auto each) {
  [&](const auto&... table) { (each(table), ...); }(KR_TABLES);
}

/// The last part of a key of kTagHistory. Sequence 0 selects the slot of the last deleted value, which sorts last, so
/// that expiry erases it after the older ones.
constexpr std::uint8_t history_slot(std::uint64_t sequence) {
  return static_cast<std::uint8_t>(sequence == 0 ? kTagHistoryMax : sequence % kTagHistoryMax);
}

}  // namespace kraken::metadata::state

#pragma once
// The fields of every metadata type, by name. These lists are deliberately separate from the codec's: they decide which
// value each field gets, and the codec decides where it is written. Do not reorder them.

#include "src/node/metadata/state/queries.h"
#include "tests/unit/formats/sampler.h"

namespace kraken::metadata::state::samples {

KR_SAMPLE(PushStamp, s.time_ms, s.cluster);
KR_SAMPLE(TagVersion, s.push, s.seen);
KR_SAMPLE(MetaInfo, s.digest, s.length, s.piece_length, s.piece_sums);

// rows.h
KR_SAMPLE(PushId, s.time, s.random);
KR_SAMPLE(Holder, s.store, s.label, s.suspect);
KR_SAMPLE(BlobRow, s.state, s.size, s.generation, s.holders, s.backends, s.condemned_at);
KR_SAMPLE(MarkRow, s.deadline);
KR_SAMPLE(GoneRow, s.time);
KR_SAMPLE(MemberRow, s.time);
KR_SAMPLE(TaskKey, s.due, s.index, s.ordinal);
KR_SAMPLE(CollectionRow, s.task, s.is_kept);
KR_SAMPLE(PurgeRow, s.task);
KR_SAMPLE(RevisionBaseRow, s.base);
KR_SAMPLE(WalkRow, s.stage, s.repository, s.last);
KR_SAMPLE(Provenance, s.origin, s.time_ms);
KR_SAMPLE(BlobUser, s.repository, s.has_pushed);
KR_SAMPLE(TagChange, s.action, s.time_ms, s.actor);
KR_SAMPLE(TagMove, s.change, s.revision, s.archived);
KR_SAMPLE(TagHistoryRow, s.sequence, s.digest, s.revision, s.change, s.ended, s.end_revision, s.deletion);
KR_SAMPLE(TagRow, s.digest, s.revision, s.time, s.tombstone, Later{s.provenance}, Later{s.move});
KR_SAMPLE(ManifestRow, s.media_type, s.size, s.references, s.subject, s.push, s.revision, s.time, s.tombstone,
          Later{s.provenance});
KR_SAMPLE(ReferrerRow, s.media_type, s.size, s.described, s.artifact_type, s.annotations, Later{s.pushed_as});
KR_SAMPLE(ReferrersIndexed, s.after);
KR_SAMPLE(PushedAs, s.digest);
KR_SAMPLE(ElsewhereRow, s.digest);
KR_SAMPLE(TagVersionRow, s.version, s.revision, s.deleted);
KR_SAMPLE(DeletedTagRow, s.digest, s.revision, s.time, s.with_manifest);
KR_SAMPLE(PulledRow, s.time);
KR_SAMPLE(SettingRow, s.value, s.revision);
KR_SAMPLE(AliasRow, s.content);
KR_SAMPLE(MetainfoRow, s.infohash, s.length, s.piece_length, s.piece_sums);
KR_SAMPLE(RefRow, s.verify);
KR_SAMPLE(RefName, s.repository, s.manifest, s.push);
KR_SAMPLE(Claim, s.claimant, s.until);
KR_SAMPLE(TaskRow, s.kind, s.digest, s.digests, s.repository, s.tag, s.manifest, s.push, s.target, s.tag_revision,
          s.created, s.revision, s.failures, s.error, s.claim);
KR_SAMPLE(PeerRow, s.ip, s.port, s.complete, s.expires);

// commands.h
KR_SAMPLE(Arrive, s.digest, s.push, s.mark_for);
KR_SAMPLE(Commit, s.digest, s.push, s.generation, s.holders, s.metainfo, s.owners, s.write_back, s.mark_for);
KR_SAMPLE(Renew, s.digest);
KR_SAMPLE(AddRef, s.digest, s.ref, Later{s.members_only});
KR_SAMPLE(RemoveRef, s.digest, s.ref);
KR_SAMPLE(Verified, s.digest, s.ref);
KR_SAMPLE(DeleteBlob, s.digest);
KR_SAMPLE(ArriveIn, s.digest, s.push, s.mark_for, s.repository, s.is_kept, Later{s.is_charged});
KR_SAMPLE(Mount, s.digest, s.repository);
KR_SAMPLE(DeleteIn, s.digest, s.repository, s.grace, s.members_only);
KR_SAMPLE(Unref, s.digest, s.ref, s.hold, Later{s.is_charged});
KR_SAMPLE(Collect, s.digest, s.task, s.revision, s.grace, Later{s.purge});
KR_SAMPLE(Enlist, s.digests, s.hold, s.walked);
KR_SAMPLE(Enter, s.digest, s.holder, s.generation);
KR_SAMPLE(Leave, s.digest, s.store, s.generation, s.owners);
KR_SAMPLE(Evict, s.digest, s.store, s.generation, s.users, s.backends);
KR_SAMPLE(PutTombstone, s.repository, s.tag, s.manifest, s.provenance, s.media_type, s.subject);
KR_SAMPLE(RaiseRevisions, s.base);
KR_SAMPLE(PrependHistory, s.repository, s.tag, s.values);
KR_SAMPLE(Lost, s.digest, s.store, s.owners);
KR_SAMPLE(Suspect, s.digest, s.store);
KR_SAMPLE(Backed, s.digest, s.backend);
KR_SAMPLE(Unbacked, s.digest, s.backend);
KR_SAMPLE(Expectation, s.kind, s.revision, s.digest);
KR_SAMPLE(TagTasks, s.write_back, s.replicate_to);
KR_SAMPLE(PutManifest, s.repository, s.manifest, s.push, s.media_type, s.size, s.references, s.subject, s.tags,
          s.expect, s.tasks, Later{s.keep}, Later{s.provenance}, Later{s.change}, Later{s.sizes}, Later{s.admission});
KR_SAMPLE(PutReferrer, s.repository, s.manifest, s.push, s.media_type, s.size, s.references, s.subject, s.tags,
          s.expect, s.tasks, s.described, s.artifact_type, s.annotations, Later{s.keep}, Later{s.provenance},
          Later{s.change}, Later{s.sizes}, Later{s.admission});
KR_SAMPLE(IndexReferrers, s.repository);
KR_SAMPLE(NamedPush, s.repository, s.tags, s.name);
KR_SAMPLE(NoteElsewhere, s.repository, s.tag, s.names);
KR_SAMPLE(PutAlias, s.digest, s.content, s.pushed);
KR_SAMPLE(Retag, s.repository, s.tags, s.manifest, s.expect, s.tasks, s.opaque, Later{s.keep}, Later{s.provenance},
          Later{s.pushed_as}, Later{s.change});
KR_SAMPLE(DeleteLimits, s.tags, s.is_detached, s.remember);
KR_SAMPLE(DeleteManifest, s.repository, s.manifest, s.only_untagged, s.tombstone, Later{s.only}, Later{s.provenance},
          Later{s.change}, Later{s.releases});
KR_SAMPLE(DeleteTag, s.repository, s.tag, s.expect, s.tombstone, Later{s.remember}, Later{s.change});
KR_SAMPLE(ClearTombstone, s.repository, s.tag, s.manifest, s.revision);
KR_SAMPLE(StampTag, s.repository, s.tag, s.revision, s.here);
KR_SAMPLE(TakeTag, s.repository, s.tag, s.manifest, s.version, s.here, s.tombstone, s.tasks, Later{s.keep},
          Later{s.provenance}, Later{s.remember}, Later{s.change});
KR_SAMPLE(ToldDelete, s.here, s.remotes);
KR_SAMPLE(DeleteTagTold, s.repository, s.tag, s.expect, s.tombstone, s.told, Later{s.remember}, Later{s.change});
KR_SAMPLE(DeleteManifestTold, s.repository, s.manifest, s.only_untagged, s.tombstone, s.told, Later{s.only},
          Later{s.provenance}, Later{s.change}, Later{s.releases}, Later{s.tells_released});
KR_SAMPLE(ForgetVersion, s.repository, s.tag, s.revision);
KR_SAMPLE(PulledTag, s.repository, s.tag);
KR_SAMPLE(ExpireHistory, s.from, s.keep);
KR_SAMPLE(NotePulled, s.tags);
KR_SAMPLE(PutSetting, s.name, s.value, s.revision);
KR_SAMPLE(PutSettings, s.changes);
KR_SAMPLE(Tick);
KR_SAMPLE(PeerRecord, s.infohash, s.peer_id, s.ip, s.port, s.complete, s.lasts);
KR_SAMPLE(PeerBatch, s.records);
KR_SAMPLE(AddTask, s.task, s.delay);
KR_SAMPLE(ClaimTask, s.task, s.revision, s.claimant, s.lasts);
KR_SAMPLE(FinishTask, s.task, s.revision);
KR_SAMPLE(PostponeTask, s.task, s.revision, s.delay, s.error);

// outcome.h
KR_SAMPLE(Outcome, s.refusal, s.detail, s.index, s.now, s.blob, s.metainfo_differs, s.tag, s.task_key, s.task,
          s.removed);

// queries.h
KR_SAMPLE(TagAnswer, s.now, s.row);
KR_SAMPLE(GetTag, s.repository, s.tag);
KR_SAMPLE(NamedTag, s.tag, s.row);
KR_SAMPLE(TagsAnswer, s.now, s.repository_known, s.tags, s.more);
KR_SAMPLE(ListTags, s.repository, s.after, s.limit);
KR_SAMPLE(ListTombstones, s.repository, s.after, s.until);
KR_SAMPLE(RepositoriesAnswer, s.now, s.repositories, s.more);
KR_SAMPLE(ListRepositories, s.after, s.limit);
KR_SAMPLE(ManifestAnswer, s.now, s.row);
KR_SAMPLE(GetManifest, s.repository, s.manifest);
KR_SAMPLE(NamedReferrer, s.manifest, s.row);
KR_SAMPLE(ReferrersAnswer, s.now, s.referrers, s.more, s.indexed);
KR_SAMPLE(ListReferrers, s.repository, s.subject, s.after, s.limit);
KR_SAMPLE(AliasAnswer, s.now, s.row);
KR_SAMPLE(GetAlias, s.digest);
KR_SAMPLE(PushedTagAnswer, s.now, s.row, s.pushed_as);
KR_SAMPLE(GetPushedTag, s.repository, s.tag);
KR_SAMPLE(ElsewhereAnswer, s.now, s.row);
KR_SAMPLE(GetElsewhere, s.repository, s.tag);
KR_SAMPLE(TagVersionAnswer, s.now, s.row, s.version);
KR_SAMPLE(GetTagVersion, s.repository, s.tag);
KR_SAMPLE(TagHistoryAnswer, s.now, s.row, s.history);
KR_SAMPLE(GetTagHistory, s.repository, s.tag);
KR_SAMPLE(NamedManifest, s.repository, s.manifest);
KR_SAMPLE(UntaggedManifest, s.repository, s.manifest, s.time, s.size, s.is_attached);
KR_SAMPLE(UntaggedAnswer, s.now, s.manifests, s.last);
KR_SAMPLE(ListUntagged, s.after, s.limit, s.with_opaque);
KR_SAMPLE(NamedMark, s.push, s.row);
KR_SAMPLE(BlobAnswer, s.now, s.row, s.metainfo, s.marks, s.referenced);
KR_SAMPLE(GetBlob, s.digest, s.with_metainfo);
KR_SAMPLE(GetBlobIn, s.digest, s.repository, s.members_only);
KR_SAMPLE(MembersAnswer, s.now, s.repositories);
KR_SAMPLE(GetMembers, s.digest);
KR_SAMPLE(MetainfoAnswer, s.now, s.row);
KR_SAMPLE(GetMetainfo, s.digest);
KR_SAMPLE(NamedBlob, s.digest, s.row);
KR_SAMPLE(BlobsAnswer, s.now, s.blobs, s.more);
KR_SAMPLE(ListBlobs, s.after, s.limit);
KR_SAMPLE(UnneededBlob, s.digest, s.state, s.size, s.task, s.revision, s.condemned_at);
KR_SAMPLE(UnneededAnswer, s.now, s.blobs, s.last);
KR_SAMPLE(ListUnneeded, s.enlisted, s.after, s.limit);
KR_SAMPLE(WalkAnswer, s.now, s.row);
KR_SAMPLE(GetWalk);
KR_SAMPLE(IndexesAnswer, s.now, s.indexes, s.last);
KR_SAMPLE(ListIndexes, s.after, s.limit);
KR_SAMPLE(DeletedTag, s.tag, s.row);
KR_SAMPLE(DeletedTagsAnswer, s.now, s.tags, s.more);
KR_SAMPLE(ListDeletedTags, s.repository, s.only, s.after);
KR_SAMPLE(TagPulled, s.tag, s.row);
KR_SAMPLE(PulledAnswer, s.now, s.tags, s.more);
KR_SAMPLE(ListPulled, s.repository, s.after);
KR_SAMPLE(NamedSetting, s.name, s.row);
KR_SAMPLE(SettingsAnswer, s.now, s.settings, s.more);
KR_SAMPLE(ListSettings, s.prefix, s.after);
KR_SAMPLE(NeedsAnswer, s.now, s.row, s.refs, s.marks, s.gone, s.collection);
KR_SAMPLE(GetNeeds, s.digest);
KR_SAMPLE(PurgeAnswer, s.now, s.row);
KR_SAMPLE(GetPurge, s.digest, s.backend);
KR_SAMPLE(NamesAnswer, s.now, s.tags, s.indexes);
KR_SAMPLE(GetNames, s.repository, s.manifest);
KR_SAMPLE(Task, s.key, s.row);
KR_SAMPLE(TasksAnswer, s.now, s.tasks, s.more, s.next_due);
KR_SAMPLE(ListTasks, s.runnable, s.kind, s.after, s.limit);
KR_SAMPLE(NamedPeer, s.infohash, s.peer_id, s.row);
KR_SAMPLE(PeersAnswer, s.now, s.peers, s.more);
KR_SAMPLE(ListPeers, s.infohash, s.after_infohash, s.after_peer, s.limit);
KR_SAMPLE(TimeAnswer, s.now);
KR_SAMPLE(GetTime);
KR_SAMPLE(BlobUsersAnswer, s.now, s.users);
KR_SAMPLE(GetBlobUsers, s.digest, s.from, Later{s.first_only});
KR_SAMPLE(ElsewhereTagsAnswer, s.now, s.tags);
KR_SAMPLE(ListElsewhere, s.after);
KR_SAMPLE(DeletedReferrersAnswer, s.now, s.manifests, s.last);
KR_SAMPLE(ListDeletedReferrers, s.repository, s.subject, s.since, s.after);
KR_SAMPLE(ErrorAnswer, s.now, s.code, s.detail);

// Usage and cleanup
KR_SAMPLE(UsageRow, s.manifests, s.imported, s.bytes);
KR_SAMPLE(ShareRow, s.uses, s.bytes, s.is_counted_manifest);
KR_SAMPLE(UpkeepRow, s.since, s.uncounted_at);
KR_SAMPLE(SizedManifest, s.name, s.push, s.sizes);
KR_SAMPLE(CountManifests, s.manifests, s.completes);
KR_SAMPLE(NoteManifestsPulled, s.manifests);
KR_SAMPLE(ForgetCached, s.repository, s.manifest, s.idle);
KR_SAMPLE(RemoveLeftovers, s.kind, s.keep, s.keys, s.hides_first);
KR_SAMPLE(UsageAnswer, s.now, s.usage, s.upkeep);
KR_SAMPLE(GetUsage, s.repository);
KR_SAMPLE(ManifestUse, s.name, s.row, s.idle, s.tags);
KR_SAMPLE(ManifestsAnswer, s.now, s.manifests, s.last);
KR_SAMPLE(ListManifests, s.uncounted, s.after);
KR_SAMPLE(RawRow, s.key, s.value);
KR_SAMPLE(LeftoversAnswer, s.now, s.rows, s.next);
KR_SAMPLE(ListLeftovers, s.kind, s.keep, s.from);
KR_SAMPLE(ShortenHold, s.digest, s.hold);
KR_SAMPLE(NamedUsage, s.repository, s.row);
KR_SAMPLE(UsagesAnswer, s.now, s.usages);
KR_SAMPLE(ListUsages, s.prefix, s.after);
KR_SAMPLE(SeekManifest, s.from);

// Quotas and cached referrers
KR_SAMPLE(OpenPart, s.manifest, s.bytes, s.time);
KR_SAMPLE(AllowanceRow, s.parts, s.excess_bytes);
KR_SAMPLE(GarbageRow, s.repository, s.bytes);
KR_SAMPLE(GarbageSumRow, s.blobs, s.bytes);
KR_SAMPLE(Disown, s.digest, s.repository);
KR_SAMPLE(EndAllowance, s.repository, s.parts);
KR_SAMPLE(NoteReferrersCached, s.repository, s.subject);
KR_SAMPLE(NamedGarbage, s.repository, s.row);
KR_SAMPLE(GarbageAnswer, s.now, s.sums);
KR_SAMPLE(ListGarbage, s.prefix, s.after);
KR_SAMPLE(SharesAnswer, s.now, s.shares, s.open_bytes, s.excess_bytes);
KR_SAMPLE(GetShares, s.repository, s.digests);
KR_SAMPLE(ReferrersCachedAnswer, s.now, s.is_cached);
KR_SAMPLE(GetReferrersCached, s.repository, s.subject);
KR_SAMPLE(ReleaseUpload, s.digest, s.repository, s.hold);
KR_SAMPLE(KeptUpload, s.digest, s.repository);
KR_SAMPLE(KeptUploadsAnswer, s.now, s.uploads, s.last);
KR_SAMPLE(ListKeptUploads, s.after);

// The record of pulls
KR_SAMPLE(LastPullRow, s.time_ms);
KR_SAMPLE(HostPullRow, s.time_ms, s.tag, s.sequence);
KR_SAMPLE(PullOrderRow, s.time, s.manifest, s.repository, s.host);
KR_SAMPLE(PullRecordRow, s.rows, s.first, s.next, s.cut_ms);
KR_SAMPLE(ImagePull, s.image, s.time_ms);
KR_SAMPLE(HostPull, s.image, s.host, s.tag, s.time_ms);
KR_SAMPLE(RecordPulls, s.hosts, s.images, s.keep, s.rows_max);
KR_SAMPLE(HostPullsAnswer, s.now, s.pulls, s.cut_ms);
KR_SAMPLE(ListHostPulls, s.manifest, s.after_repository, s.after_host);
KR_SAMPLE(LastPullsAnswer, s.now, s.times_ms);
KR_SAMPLE(GetLastPulls, s.repository, s.manifests);

}  // namespace kraken::metadata::state::samples

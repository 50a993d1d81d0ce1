// Reads of one shard.

#include <algorithm>

#include "src/core/manifest.h"
#include "src/node/metadata/state/machine.h"
#include "src/node/metadata/state/members.h"
#include "src/node/metadata/state/upkeep_reads.h"

namespace kraken::metadata::state {
namespace {

class Reading : ShardRows {
 public:
  Reading(const ShardRows& rows, Duration now) : ShardRows(rows), now_(now) {}

  Result<Answer> on(const GetTag& query) const;
  Result<Answer> on(const ListTags& query) const;
  Result<Answer> on(const ListRepositories& query) const;
  Result<Answer> on(const GetManifest& query) const;
  Result<Answer> on(const GetBlob& query) const;
  Result<Answer> on(const GetBlobIn& query) const;
  Result<Answer> on(const GetMembers& query) const;
  Result<Answer> on(const GetMetainfo& query) const;
  Result<Answer> on(const ListBlobs& query) const;
  Result<Answer> on(const ListTasks& query) const;
  Result<Answer> on(const ListPeers& query) const;
  Result<Answer> on(const ListReferrers& query) const;
  Result<Answer> on(const GetAlias& query) const;
  Result<Answer> on(const GetPushedTag& query) const;
  Result<Answer> on(const GetElsewhere& query) const;
  Result<Answer> on(const ListTombstones& query) const;
  Result<Answer> on(const GetTagVersion& query) const;
  Result<Answer> on(const GetTagHistory& query) const;
  Result<Answer> on(const ListUntagged& query) const;
  Result<Answer> on(const ListUnneeded& query) const;
  Result<Answer> on(const GetNeeds& query) const;
  Result<Answer> on(const GetPurge& query) const;
  Result<Answer> on(const GetNames& query) const;
  Result<Answer> on(const GetWalk& query) const;
  Result<Answer> on(const ListIndexes& query) const;
  Result<Answer> on(const ListDeletedTags& query) const;
  Result<Answer> on(const ListSettings& query) const;
  Result<Answer> on(const ListPulled& query) const;
  Result<Answer> on(const GetBlobUsers& query) const;
  Result<Answer> on(const ListElsewhere& query) const;
  Result<Answer> on(const ListDeletedReferrers& query) const;
  Result<Answer> on(const GetUsage& query) const { return upkeep().answer(query); }
  Result<Answer> on(const ListManifests& query) const { return upkeep().answer(query); }
  Result<Answer> on(const SeekManifest& query) const { return upkeep().answer(query); }
  Result<Answer> on(const ListUsages& query) const { return upkeep().answer(query); }
  Result<Answer> on(const ListGarbage& query) const { return upkeep().answer(query); }
  Result<Answer> on(const GetShares& query) const { return upkeep().answer(query); }
  Result<Answer> on(const GetReferrersCached& query) const { return upkeep().answer(query); }
  Result<Answer> on(const ListKeptUploads& query) const { return upkeep().answer(query); }
  Result<Answer> on(const ListHostPulls& query) const { return upkeep().answer(query); }
  Result<Answer> on(const GetLastPulls& query) const { return upkeep().answer(query); }
  Result<Answer> on(const ListLeftovers& query) const { return upkeep().answer(query); }
  Result<Answer> on(const GetTime&) const { return TimeAnswer{{now_}}; }

 private:
  UpkeepReads upkeep() const { return {*this, now_}; }
  Result<std::vector<NamedMark>> marks_of(const Digest& digest) const;

  Duration now_;
};

Result<Answer> Reading::on(const GetTag& query) const {
  TagAnswer answer{{now_}, {}};
  KR_TRY(answer.row, get(kTags, {query.repository, query.tag}));
  return answer;
}

Result<Answer> Reading::on(const GetPushedTag& query) const {
  PushedTagAnswer answer;
  answer.now = now_;
  KR_TRY(answer.row, get(kTags, {query.repository, query.tag}));
  if (!answer.row || answer.row->tombstone) return answer;
  KR_TRY(const auto name, get(kTagsByManifest, {query.repository, answer.row->digest, query.tag}));
  if (name && *name) answer.pushed_as = (*name)->digest;
  return answer;
}

Result<Answer> Reading::on(const GetElsewhere& query) const {
  ElsewhereAnswer answer{{now_}, {}};
  KR_TRY(answer.row, get(kElsewhere, {query.repository, query.tag}));
  return answer;
}

Result<Answer> Reading::on(const GetTagVersion& query) const {
  TagVersionAnswer answer;
  answer.now = now_;
  KR_TRY(answer.row, get(kTags, {query.repository, query.tag}));
  KR_TRY(answer.version, get(kTagVersions, {query.repository, query.tag}));
  return answer;
}

Result<Answer> Reading::on(const GetTagHistory& query) const {
  TagHistoryAnswer answer;
  answer.now = now_;
  KR_TRY(answer.row, get(kTags, {query.repository, query.tag}));
  KR_CHECK(scan(range(kTagHistory, query.repository, query.tag), [&](auto&&, auto&&, std::uint8_t, TagHistoryRow row) {
    answer.history.push_back(std::move(row));
    return true;
  }));
  std::ranges::sort(answer.history, std::greater(), &TagHistoryRow::sequence);
  return answer;
}

Result<Answer> Reading::on(const ListUntagged& query) const {
  UntaggedAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::min(query.limit, kPageMax);
  auto rest = range(kManifests);
  if (query.after) rest.start_after({query.after->repository, query.after->manifest});
  std::uint32_t seen = 0;
  std::vector<std::pair<UntaggedManifest, std::optional<Digest>>> looked_at;  // with their subjects
  KR_CHECK(scan(rest, [&](Repository repository, Digest manifest, const ManifestRow& row) {
    answer.last = NamedManifest{std::move(repository), manifest};
    if (!row.tombstone && (query.with_opaque || !row.opaque()))
      looked_at.push_back({{*answer.last, row.time, row.size, false}, row.subject});
    return ++seen < limit;
  }));
  if (seen < limit) answer.last.reset();
  for (auto& [one, subject] : looked_at) {
    KR_TRY(const bool is_named, any(range(kTagsByManifest, one.repository, one.manifest)));
    KR_TRY(const bool is_listed, any(range(kListings, one.repository, one.manifest)));
    if (is_named || is_listed) continue;
    if (subject) {
      KR_TRY(const auto row, get(kManifests, {one.repository, *subject}));
      one.is_attached = row && !row->tombstone;
    }
    answer.manifests.push_back(std::move(one));
  }
  return answer;
}

Result<Answer> Reading::on(const GetAlias& query) const {
  AliasAnswer answer{{now_}, {}};
  KR_TRY(answer.row, get(kAliases, {query.digest}));
  return answer;
}

Result<Answer> Reading::on(const ListTags& query) const {
  TagsAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::min(query.limit, kPageMax);
  auto rest = range(kTags, query.repository);
  rest.skip_past_name(query.after);
  KR_CHECK(scan(rest, [&](const Repository&, TagName tag, TagRow row) {
    if (row.tombstone) return true;
    answer.more = answer.tags.size() >= limit;
    if (!answer.more) answer.tags.push_back({std::move(tag), std::move(row)});
    return !answer.more;
  }));
  answer.repository_known = !answer.tags.empty();
  if (!answer.repository_known) {  // every tag has a manifest
    KR_CHECK(scan(range(kManifests, query.repository), [&](const Repository&, Digest, const ManifestRow& row) {
      answer.repository_known = !row.tombstone;
      return row.tombstone;
    }));
  }
  return answer;
}

Result<Answer> Reading::on(const ListTombstones& query) const {
  TagsAnswer answer;
  answer.now = now_;
  answer.repository_known = true;
  auto rest = range(kTags, query.repository), behind = rest;
  behind.skip_past_name(query.until);
  rest.to = behind.from;
  rest.skip_past_name(query.after);
  KR_CHECK(scan(rest, [&](const Repository&, TagName tag, TagRow row) {
    if (!row.tombstone) return true;
    answer.tags.push_back({std::move(tag), std::move(row)});
    answer.more = answer.tags.size() == kPageMax;
    return !answer.more;
  }));
  return answer;
}

Result<Answer> Reading::on(const ListRepositories& query) const {
  RepositoriesAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::min(query.limit, kPageMax);
  // One seek a repository: its first tag that is no tombstone.
  for (std::string after = query.after;;) {
    auto rest = range(kTags);
    // 01 is behind the 00 that ends the name, and before every letter that a longer name could go on with.
    rest.skip_past_name(after, '\1');
    std::optional<Repository> next;
    KR_CHECK(scan(rest, [&](Repository repository, const TagName&, const TagRow& row) {
      if (!row.tombstone) next = std::move(repository);
      return row.tombstone;
    }));
    if (!next) return answer;
    if (answer.repositories.size() >= limit) {
      answer.more = true;
      return answer;
    }
    after = next->str();
    answer.repositories.push_back(*std::move(next));
  }
}

Result<Answer> Reading::on(const GetManifest& query) const {
  ManifestAnswer answer{{now_}, {}};
  KR_TRY(answer.row, get(kManifests, {query.repository, query.manifest}));
  return answer;
}

Result<Answer> Reading::on(const ListReferrers& query) const {
  ReferrersAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::min(query.limit, kPageMax);
  std::size_t bytes = 0;
  const auto take = [&](const Digest& manifest, ReferrerRow row) {
    if (answer.referrers.size() >= limit || bytes > kAnswerBytesMax) {
      answer.more = true;
      return false;
    }
    bytes += 256 + row.annotations.size();
    answer.referrers.push_back({manifest, std::move(row)});
    return true;
  };
  const auto manifests = range(kManifests, query.repository);
  KR_TRY(const auto indexed, get(kReferrersIndexed, {query.repository}));
  answer.indexed = indexed && !indexed->after;
  if (answer.indexed) {
    auto rest = range(kReferrers, query.repository, query.subject);
    if (query.after) rest.start_after({query.repository, query.subject, *query.after});
    KR_CHECK(scan(rest, [&](const Repository&, Digest, Digest manifest, ReferrerRow row) { return take(manifest, std::move(row)); }));
    return answer;
  }
  auto rest = manifests;
  if (query.after) rest.start_after({query.repository, *query.after});
  KR_CHECK(scan(rest, [&](const Repository&, Digest manifest, ManifestRow row) -> Result<bool> {
    if (row.tombstone || row.subject != query.subject) return true;
    KR_TRY(auto known, get(kReferrers, {query.repository, query.subject, manifest}));
    if (!known) known = ReferrerRow{.media_type = std::move(row.media_type), .size = row.size, .artifact_type = {}, .annotations = {}};
    return take(manifest, *std::move(known));
  }));
  // Nothing was pushed there: a row that says so would be one for every name that somebody asks for.
  if (answer.referrers.empty()) {
    KR_TRY(const bool known, any(manifests));
    answer.indexed = !known;
  }
  return answer;
}

Result<std::vector<NamedMark>> Reading::marks_of(const Digest& digest) const {
  std::vector<NamedMark> found;
  KR_CHECK(scan(range(kMarks, digest), [&](Digest, PushId push, MarkRow row) {
    found.push_back({push, row});
    return found.size() < kMarksShown;
  }));
  return found;
}

Result<Answer> Reading::on(const GetBlob& query) const {
  BlobAnswer answer;
  answer.now = now_;
  KR_TRY(answer.row, get(kBlobs, {query.digest}));
  if (query.with_metainfo) {
    KR_TRY(answer.metainfo, get(kMetainfos, {query.digest}));
  }
  if (!answer.row) return answer;
  KR_TRY(answer.marks, marks_of(query.digest));
  KR_TRY(answer.referenced, any(range(kRefs, query.digest)));
  return answer;
}

Result<Answer> Reading::on(const GetBlobIn& query) const {
  BlobAnswer answer;
  answer.now = now_;
  KR_TRY(const auto gone, get(kGone, {query.digest, query.repository}));
  if (gone) return answer;
  KR_TRY(answer.row, get(kBlobs, {query.digest}));
  if (!answer.row || !query.members_only) return answer;
  KR_TRY(const bool has_it, is_member(*this, query.digest, query.repository));
  if (!has_it) answer.row.reset();
  return answer;
}

Result<Answer> Reading::on(const GetMembers& query) const {
  MembersAnswer answer;
  answer.now = now_;
  KR_TRY(answer.repositories, members_of(*this, query.digest, kMembersShown));
  return answer;
}

Result<Answer> Reading::on(const GetBlobUsers& query) const {
  BlobUsersAnswer answer{{now_}, {}};
  KR_TRY(answer.users, users_of(*this, query.digest, query.from, query.first_only ? 1 : kBlobUsersMax));
  return answer;
}

Result<Answer> Reading::on(const ListElsewhere& query) const {
  auto rest = range(kElsewhere);
  if (query.after) rest.start_after({query.after->repository, query.after->tag});
  KR_TRY(const auto found, keys(rest, kNeedsShown));
  ElsewhereTagsAnswer answer{{now_}, {}};
  for (const auto& [repository, tag] : found) answer.tags.push_back({repository, tag});
  return answer;
}

Result<Answer> Reading::on(const ListDeletedReferrers& query) const {
  DeletedReferrersAnswer answer{{now_}, {}, {}};
  auto rest = range(kManifests, query.repository);
  if (query.after) rest.start_after({query.repository, *query.after});
  std::uint32_t seen = 0;
  KR_CHECK(scan(rest, [&](const Repository&, Digest manifest, const ManifestRow& row) {
    if (row.tombstone && row.subject == query.subject && row.provenance.time_ms >= query.since) answer.manifests.push_back(manifest);
    if (++seen == kPageMax) answer.last = manifest;
    return !answer.last;
  }));
  return answer;
}

Result<Answer> Reading::on(const GetMetainfo& query) const {
  MetainfoAnswer answer{{now_}, {}};
  KR_TRY(answer.row, get(kMetainfos, {query.digest}));
  return answer;
}

Result<Answer> Reading::on(const ListBlobs& query) const {
  BlobsAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::min(query.limit, kPageMax);
  auto rest = range(kBlobs);
  if (query.after) rest.start_after({*query.after});
  KR_CHECK(scan(rest, [&](Digest digest, BlobRow row) {
    answer.more = answer.blobs.size() >= limit;
    if (!answer.more) answer.blobs.push_back({digest, std::move(row)});
    return !answer.more;
  }));
  return answer;
}

Result<Answer> Reading::on(const ListUnneeded& query) const {
  UnneededAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::clamp(query.limit, 1u, kPageMax);
  auto rest = range(kBlobs);
  if (query.after) rest.start_after({*query.after});
  KR_TRY(const std::vector<Digest> digests,
         query.enlisted ? upkeep().awaiting_collection(query.after, limit) : last_parts(rest, limit));
  if (digests.size() == limit) answer.last = digests.back();
  for (const Digest& digest : digests) {
    KR_TRY(const auto collection, get(kCollections, {digest}));
    if (query.enlisted ? !collection || !collection->task || collection->is_kept : collection.has_value()) continue;
    KR_TRY(const bool is_needed, any(range(kRefs, digest)));
    if (is_needed) continue;
    KR_TRY(const auto row, get(kBlobs, {digest}));
    if (!row) continue;
    UnneededBlob found{.digest = digest, .state = row->state, .size = row->size, .condemned_at = row->condemned_at};
    if (collection) {
      found.task = collection->task;
      KR_TRY(const auto task, get(kTasks, {*found.task}));
      if (task) found.revision = task->revision;
    }
    answer.blobs.push_back(found);
  }
  return answer;
}

Result<Answer> Reading::on(const GetWalk&) const {
  WalkAnswer answer{{now_}, {}};
  KR_TRY(answer.row, get(kWalk));
  return answer;
}

Result<Answer> Reading::on(const ListIndexes& query) const {
  IndexesAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::clamp(query.limit, 1u, kPageMax);
  auto rest = range(kManifests);
  if (query.after) rest.start_after({query.after->repository, query.after->manifest});
  std::uint32_t seen = 0;
  KR_CHECK(scan(rest, [&](Repository repository, Digest manifest, const ManifestRow& row) {
    answer.last = NamedManifest{std::move(repository), manifest};
    if (!row.tombstone && Manifest::is_index_type(row.media_type)) answer.indexes.push_back(*answer.last);
    return ++seen < limit;
  }));
  if (seen < limit) answer.last.reset();
  return answer;
}

Result<Answer> Reading::on(const ListDeletedTags& query) const {
  DeletedTagsAnswer answer;
  answer.now = now_;
  if (query.only) {
    KR_TRY(auto row, get(kDeletedTags, {query.repository, *query.only}));
    if (row) answer.tags.push_back({*query.only, *std::move(row)});
    return answer;
  }
  auto rest = range(kDeletedTags, query.repository);
  rest.skip_past_name(query.after);
  KR_CHECK(scan(rest, [&](const Repository&, TagName tag, const DeletedTagRow& row) {
    answer.more = answer.tags.size() == kPageMax;
    if (!answer.more) answer.tags.push_back({std::move(tag), row});
    return !answer.more;
  }));
  return answer;
}

Result<Answer> Reading::on(const ListSettings& query) const {
  SettingsAnswer answer;
  answer.now = now_;
  auto rest = range(kSettings, query.prefix);
  if (!query.after.empty()) rest.start_after({query.after});
  std::size_t bytes = 0;
  KR_CHECK(scan(rest, [&](std::string name, SettingRow row) {
    answer.more = answer.settings.size() == kPageMax || bytes > kAnswerBytesMax;
    if (answer.more) return false;
    bytes += name.size() + row.value.size();
    answer.settings.push_back({std::move(name), std::move(row)});
    return true;
  }));
  return answer;
}

Result<Answer> Reading::on(const ListPulled& query) const {
  PulledAnswer answer;
  answer.now = now_;
  auto rest = range(kTagPulls, query.repository);
  rest.skip_past_name(query.after);
  KR_CHECK(scan(rest, [&](const Repository&, TagName tag, const PulledRow& row) {
    answer.more = answer.tags.size() == kPageMax;
    if (!answer.more) answer.tags.push_back({std::move(tag), row});
    return !answer.more;
  }));
  return answer;
}

Result<Answer> Reading::on(const GetNeeds& query) const {
  NeedsAnswer answer;
  answer.now = now_;
  KR_TRY(answer.row, get(kBlobs, {query.digest}));
  KR_TRY(answer.collection, get(kCollections, {query.digest}));
  KR_TRY(const auto refs, keys(range(kRefs, query.digest), kNeedsShown));
  for (const auto& [digest, repository, manifest, push] : refs) answer.refs.push_back({repository, manifest, push});
  KR_TRY(answer.gone, last_parts(range(kGone, query.digest), kNeedsShown));
  KR_TRY(answer.marks, marks_of(query.digest));
  return answer;
}

Result<Answer> Reading::on(const GetPurge& query) const {
  PurgeAnswer answer{{now_}, {}};
  KR_TRY(answer.row, get(kPurges, {query.digest, query.backend}));
  return answer;
}

Result<Answer> Reading::on(const GetNames& query) const {
  NamesAnswer answer;
  answer.now = now_;
  KR_TRY(answer.tags, last_parts(range(kTagsByManifest, query.repository, query.manifest), kNeedsShown));
  KR_TRY(answer.indexes, last_parts(range(kListings, query.repository, query.manifest), kNeedsShown));
  return answer;
}

Result<Answer> Reading::on(const ListTasks& query) const {
  TasksAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::min(query.limit, kPageMax);
  auto rest = range(kTasks);
  if (query.after) rest.start_after({*query.after});
  const auto later = [&answer](Duration when) {
    if (!answer.next_due || when < *answer.next_due) answer.next_due = when;
  };
  std::size_t bytes = 0;
  KR_CHECK(scan(rest, [&](TaskKey key, TaskRow row) {
    if (query.runnable && key.due > now_) {
      later(key.due);
      return false;
    }
    if (query.kind && row.kind != *query.kind) return true;
    if (query.runnable && row.claim && row.claim->until > now_) {
      later(row.claim->until);
      return true;
    }
    if (answer.tasks.size() >= limit || bytes > kAnswerBytesMax) {
      answer.more = true;
      return false;
    }
    bytes += 256 + row.digests.size() * 32;
    answer.tasks.push_back({key, std::move(row)});
    return true;
  }));
  return answer;
}

Result<Answer> Reading::on(const ListPeers& query) const {
  PeersAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::min(query.limit, kPageMax);
  auto rest = query.infohash ? range(kPeers, *query.infohash) : range(kPeers);
  if (query.after_infohash && query.after_peer) rest.start_after({*query.after_infohash, *query.after_peer});
  KR_CHECK(scan(rest, [&](InfoHash infohash, PeerId peer, PeerRow row) {
    if (row.expires <= now_) return true;
    answer.more = answer.peers.size() >= limit;
    if (!answer.more) answer.peers.push_back({infohash, peer, std::move(row)});
    return !answer.more;
  }));
  return answer;
}

}  // namespace

std::string Machine::query(ShardId shard, std::string_view bytes, const kv::View& rows, Duration now) const {
  const auto answer_error = [now](const Error& error) {
    ErrorAnswer answer;
    answer.now = now;
    answer.code = static_cast<std::uint8_t>(error.code);
    answer.detail = error.detail;
    return encode(Answer(std::move(answer)));
  };
  const auto query = decode_query(bytes);
  if (!query) return answer_error(Error{Code::kInvalidArgument, query.error().detail});
  const ShardKey shard_key = std::visit([](const auto& q) { return q.shard_key(); }, *query);
  if (!shard_key.allows(shard, shards_))
    return answer_error(Error{Code::kInternal, "the query belongs to another shard"});
  const Reading reading({rows, shard}, now);
  const Result<Answer> answer = std::visit([&reading](const auto& q) { return reading.on(q); }, *query);
  if (!answer) return answer_error(answer.error());
  return encode(*answer);
}

}  // namespace kraken::metadata::state

#include "src/node/metadata/state/upkeep_reads.h"

#include <set>

namespace kraken::metadata::state {
namespace {

Result<bool> negated(Result<bool> found) { return found ? !*found : found; }

}  // namespace

Result<UsageAnswer> UpkeepReads::answer(const GetUsage& query) const {
  KR_TRY(const auto usage, get(kUsages, {query.repository}));
  KR_TRY(const auto upkeep, get(kUpkeep));
  return UsageAnswer{{now_}, usage.value_or(UsageRow()), upkeep};
}

Result<UsagesAnswer> UpkeepReads::answer(const ListUsages& query) const {
  UsagesAnswer page{{now_}, {}};
  auto rest = range(kUsages);
  rest.narrow_to(query.prefix);
  rest.start_after({query.after});
  KR_CHECK(scan(rest, [&](Repository repository, UsageRow row) {
    page.usages.push_back({std::move(repository), row});
    return page.usages.size() < kPageMax;
  }));
  return page;
}

Result<GarbageAnswer> UpkeepReads::answer(const ListGarbage& query) const {
  GarbageAnswer page{{now_}, {}};
  auto rest = range(kGarbageSums);
  rest.narrow_to(query.prefix);
  rest.start_after({query.after});
  KR_CHECK(scan(rest, [&](Repository repository, GarbageSumRow row) {
    page.sums.push_back({std::move(repository), row});
    return page.sums.size() < kPageMax;
  }));
  return page;
}

Result<ReferrersCachedAnswer> UpkeepReads::answer(const GetReferrersCached& query) const {
  KR_TRY(const auto row, get(kReferrersCached, {query.repository, query.subject}));
  return ReferrersCachedAnswer{{now_}, row.has_value()};
}

Result<bool> UpkeepReads::is_kept_upload(const Digest& digest) const {
  KR_TRY(const auto collection, get(kCollections, {digest}));
  if (!collection || !collection->is_kept) return false;
  KR_TRY(const auto blob, get(kBlobs, {digest}));
  if (!blob || blob->state != BlobState::kLive) return false;
  return negated(any(range(kRefs, digest)));
}

Result<KeptUploadsAnswer> UpkeepReads::answer(const ListKeptUploads& query) const {
  KeptUploadsAnswer page{{now_}, {}, {}};
  auto rest = range(kGarbage);
  if (query.after) rest.start_after({*query.after});
  std::uint32_t seen = 0;
  KR_CHECK(scan(rest, [&](Digest digest, GarbageRow row) -> Result<bool> {
    KR_TRY(const bool is_kept, is_kept_upload(digest));
    if (is_kept) page.uploads.push_back({digest, std::move(row.repository)});
    if (++seen == kPageMax) page.last = digest;
    return !page.last;
  }));
  return page;
}

Result<HostPullsAnswer> UpkeepReads::answer(const ListHostPulls& query) const {
  KR_TRY(const auto record, get(kPullRecord));
  HostPullsAnswer page{{now_}, {}, record.value_or(PullRecordRow()).cut_ms};
  auto rest = range(kHostPulls, query.manifest);
  rest.start_after({query.manifest, query.after_repository, query.after_host});
  KR_CHECK(scan(rest, [&](Digest manifest, Repository repository, std::string host, HostPullRow row) {
    page.pulls.push_back({{std::move(repository), manifest}, std::move(host), std::move(row.tag), row.time_ms});
    return page.pulls.size() < kPageMax;
  }));
  return page;
}

Result<LastPullsAnswer> UpkeepReads::answer(const GetLastPulls& query) const {
  if (query.manifests.size() > kPageMax) return fail(Code::kInvalidArgument, "too many manifests");
  LastPullsAnswer found{{now_}, {}};
  for (const Digest& manifest : query.manifests) {
    KR_TRY(const auto row, get(kLastPulls, {query.repository, manifest}));
    found.times_ms.push_back(row.value_or(LastPullRow()).time_ms);
  }
  return found;
}

Result<SharesAnswer> UpkeepReads::answer(const GetShares& query) const {
  if (query.digests.size() > kPageMax) return fail(Code::kInvalidArgument, "too many digests");
  SharesAnswer found{{now_}, {}};
  for (const Digest& digest : query.digests) {
    KR_TRY(const auto share, get(kShares, {query.repository, digest}));
    found.shares.push_back(share.value_or(ShareRow()));
  }
  KR_TRY(const auto allowance, get(kAllowances, {query.repository}));
  if (!allowance) return found;
  found.excess_bytes = allowance->excess_bytes;
  for (const OpenPart& part : allowance->parts) {
    KR_TRY(const bool counts, is_open(query.repository, part));
    if (counts) found.open_bytes += part.bytes;
  }
  return found;
}

Result<bool> UpkeepReads::is_open(const Repository& repository, const OpenPart& part) const {
  if (now_ - part.time >= kPartStaysOpen) return false;
  KR_TRY(const bool is_listed, any(range(kListings, repository, part.manifest)));
  KR_TRY(const bool is_tagged, any(range(kTagsByManifest, repository, part.manifest)));
  KR_TRY(const auto share, get(kShares, {repository, part.manifest}));
  return !is_listed && !is_tagged && share && share->is_counted_manifest;
}

Result<ManifestsAnswer> UpkeepReads::answer(const ListManifests& query) const {
  ManifestsAnswer page{{now_}, {}, {}};
  auto rest = range(kManifests);
  if (query.after) rest.start_after({query.after->repository, query.after->manifest});
  std::vector<ManifestUse> all;
  std::size_t bytes = 0;
  KR_CHECK(scan(rest, [&](Repository repository, Digest manifest, ManifestRow row) {
    bytes += row.references.size() * sizeof(Digest);
    all.push_back({{std::move(repository), manifest}, std::move(row), {}, {}});
    if (all.size() == kPageMax || bytes > kAnswerBytesMax) page.last = all.back().name;
    return !page.last;
  }));
  for (ManifestUse& one : all) {
    if (query.uncounted) {
      KR_TRY(const auto share, get(kShares, {one.name.repository, one.name.manifest}));
      if (!one.row.tombstone && !(share && share->is_counted_manifest)) page.manifests.push_back(std::move(one));
    } else {
      KR_TRY(auto use, cached_use(one.name, one.row));
      if (use) page.manifests.push_back(*std::move(use));
    }
  }
  return page;
}

Result<ManifestsAnswer> UpkeepReads::answer(const SeekManifest& query) const {
  ManifestsAnswer found{{now_}, {}, {}};
  auto rest = range(kManifests, query.from.repository);
  rest.start_at({query.from.repository, query.from.manifest});
  KR_CHECK(scan(rest, [&](Repository repository, Digest manifest, ManifestRow row) {
    if (!row.tombstone) found.manifests.push_back({{std::move(repository), manifest}, std::move(row), {}, {}});
    return false;
  }));
  return found;
}

Result<LeftoversAnswer> UpkeepReads::answer(const ListLeftovers& query) const {
  LeftoversAnswer page{{now_}, {}, {}};
  KeyRange rest = range_of(query.kind);
  rest.skip_to(query.from);
  std::vector<RawRow> all;
  std::size_t bytes = 0;
  KR_CHECK(scan_bytes(rest, [&](std::string_view key, std::string_view value) {
    all.push_back({std::string(key), std::string(value)});
    bytes += value.size();
    if (all.size() == kPageMax || bytes > kAnswerBytesMax) page.next = all.back().key + '\0';
    return page.next.empty();
  }));
  for (RawRow& row : all) {
    KR_TRY(const bool is_selected, is_leftover(query.kind, query.keep, row.key, row.value));
    if (query.kind != Leftover::kAlias) row.value.clear();
    if (is_selected) page.rows.push_back(std::move(row));
  }
  return page;
}

Result<std::vector<Digest>> UpkeepReads::awaiting_collection(const std::optional<Digest>& after,
                                                             std::size_t limit) const {
  std::set<Digest> first;
  KR_CHECK(scan(range(kTasks), [&](TaskKey, const TaskRow& task) {
    if (task.kind == TaskKind::kCollect && task.digest > after) first.insert(task.digest);
    if (first.size() > limit) first.erase(std::prev(first.end()));
    return true;
  }));
  return std::vector(first.begin(), first.end());
}

Result<Duration> UpkeepReads::tracked_since() const {
  KR_TRY(const auto upkeep, get(kUpkeep));
  return upkeep ? upkeep->since : now_;
}

Result<std::optional<ManifestUse>> UpkeepReads::cached_use(const NamedManifest& name, const ManifestRow& row) const {
  const auto& [repository, manifest] = name;
  if (row.tombstone || !row.provenance.is_cached()) return std::nullopt;
  KR_TRY(const bool is_listed, any(range(kListings, repository, manifest)));
  if (is_listed) return std::nullopt;

  ManifestUse use{name, row, {}, {}};
  KR_TRY(use.tags, last_parts(range(kTagsByManifest, repository, manifest)));
  KR_TRY(Duration used, tracked_since());
  KR_TRY(const auto by_digest, get(kManifestPulls, {repository, manifest}));
  used = std::max({used, row.time, by_digest.value_or(PulledRow()).time});
  for (const TagName& tag : use.tags) {
    KR_TRY(const auto tagged, get(kTags, {repository, tag}));
    if (!tagged || !tagged->provenance.is_cached()) return std::nullopt;
    KR_TRY(const auto pulled, get(kTagPulls, {repository, tag}));
    used = std::max({used, tagged->time, pulled.value_or(PulledRow()).time});
  }
  use.idle = std::max(now_ - used, Duration::zero());
  return use;
}

KeyRange UpkeepReads::range_of(Leftover kind) const {
  switch (kind) {
    case Leftover::kMetainfo:
      return range(kMetainfos);
    case Leftover::kMark:
      return range(kMarks);
    case Leftover::kMember:
      return range(kMembers);
    case Leftover::kAlias:
      return range(kAliases);
    case Leftover::kReferrersIndexed:
      return range(kReferrersIndexed);
    case Leftover::kTagVersion:
      return range(kTagVersions);
    case Leftover::kTagTombstone:
      return range(kTags);
    case Leftover::kManifestTombstone:
      return range(kManifests);
    case Leftover::kReleased:
      return range(kReleased);
  }
  std::unreachable();
}

Result<bool> UpkeepReads::is_leftover(Leftover kind, Duration keep, std::string_view key,
                                      std::string_view value) const {
  const auto check = [&]<class T>(const T&, auto is_unused) { return visit_row<T>(key, value, is_unused); };
  const auto is_old_tombstone = [&](const Repository&, const auto&, const auto& row) {
    return row.tombstone && row.time <= now_ - keep;
  };
  switch (kind) {
    case Leftover::kMetainfo:
      return check(kMetainfos, [&](Digest digest, const MetainfoRow&) { return negated(has(kBlobs, {digest})); });
    case Leftover::kMark:
      return check(kMarks, [&](Digest digest, PushId, MarkRow mark) -> Result<bool> {
        KR_TRY(const auto blob, get(kBlobs, {digest}));
        return mark.deadline <= now_ && blob && blob->readable();
      });
    case Leftover::kMember:
      return check(kMembers, std::bind_front(&UpkeepReads::is_unused_member, this, keep));
    case Leftover::kAlias:
      return check(kAliases, [&](HashedName name, AliasRow) -> Result<bool> {
        KR_TRY(const auto unused, get(kUnusedAliases, {name}));
        return !unused || now_ - unused->time >= keep;
      });
    case Leftover::kReferrersIndexed:
      return check(kReferrersIndexed, [&](const Repository& repository, ReferrersIndexed) {
        return negated(any(range(kManifests, repository)));
      });
    case Leftover::kTagVersion:
      return check(kTagVersions, [&](const Repository& repository, const TagName& tag, const TagVersionRow& version) {
        // That of a delete has a task.
        return version.deleted ? false : negated(has(kTags, {repository, tag}));
      });
    case Leftover::kTagTombstone:
      return check(kTags, is_old_tombstone);
    case Leftover::kManifestTombstone:
      return check(kManifests, is_old_tombstone);
    case Leftover::kReleased:
      return check(kReleased, [&](const Repository&, Digest, GoneRow row) { return now_ - row.time >= keep; });
  }
  std::unreachable();
}

/// The repository has not used the blob for `keep`, and only other repositories keep it from being collected.
Result<bool> UpkeepReads::is_unused_member(Duration keep, const Digest& digest, const Repository& repository,
                                           const MemberRow& member) const {
  if (repository.str().empty() || now_ - member.time < keep) return false;
  KR_TRY(const bool is_used, any(range(kRefs, digest, repository)));
  if (is_used) return false;
  KR_TRY(const Duration since, tracked_since());
  KR_TRY(const auto hidden, get(kGone, {digest, repository}));
  if (now_ - (hidden ? hidden->time : since) < keep) return false;
  KR_TRY(const auto collection, get(kCollections, {digest}));
  KR_TRY(const auto blob, get(kBlobs, {digest}));
  if (collection && collection->is_kept && blob && blob->readable() && !blob->is_cached()) return false;
  return any(range(kRefs, digest));
}

}  // namespace kraken::metadata::state

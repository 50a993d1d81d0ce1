#include "src/metadata/state/upkeep_reads.h"

#include <set>

namespace kraken::metadata::state {
namespace {

template <class Row>
Result<bool> was_deleted_by(std::string_view value, Duration time) {
  KR_TRY(const Row row, decode<Row>(value));
  return row.tombstone && row.time <= time;
}

}  // namespace

Result<UsageAnswer> UpkeepReads::answer(const GetUsage& query) const {
  KR_TRY(const auto usage, read<UsageRow>(Family::kManifest, keys::usage(shard_, query.repository)));
  KR_TRY(const auto upkeep, read<UpkeepRow>(Family::kManifest, keys::upkeep(shard_)));
  return UsageAnswer{{now_}, usage.value_or(UsageRow()), upkeep};
}

Result<UsagesAnswer> UpkeepReads::answer(const ListUsages& query) const {
  UsagesAnswer page{{now_}, {}};
  const keys::Range range = keys::usages(shard_, query.prefix);
  const auto add = [&](std::string_view key, UsageRow row) -> Result<bool> {
    KR_TRY(auto repository, parsed(keys::parse_usage(key), "usage"));
    page.usages.push_back({std::move(repository), row});
    return page.usages.size() < kPageMax;
  };
  const std::string from = std::clamp(keys::usage(shard_, query.after) + '\0', range.from, range.to);
  KR_CHECK(each_row<UsageRow>(Family::kManifest, from, range.to, add));
  return page;
}

Result<ManifestsAnswer> UpkeepReads::answer(const ListManifests& query) const {
  ManifestsAnswer page{{now_}, {}, {}};
  keys::Range range = keys::manifests(shard_);
  if (query.after) range.from = keys::manifest(shard_, query.after->repository, query.after->manifest) + '\0';
  std::vector<ManifestUse> all;
  std::size_t bytes = 0;
  KR_CHECK(each_row<ManifestRow>(
      Family::kManifest, range.from, range.to, [&](std::string_view key, ManifestRow row) -> Result<bool> {
        KR_TRY(auto parts, parsed(keys::parse_manifest(key), "manifest"));
        bytes += row.references.size() * sizeof(Digest);
        all.push_back({{std::move(parts.repository), parts.manifest}, std::move(row), {}, {}});
        if (all.size() == kPageMax || bytes > kPageBytesMax) page.last = all.back().name;
        return !page.last;
      }));
  for (ManifestUse& one : all) {
    if (query.uncounted) {
      KR_TRY(const auto share,
             read<ShareRow>(Family::kManifest, keys::share(shard_, one.name.repository, one.name.manifest)));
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
  const Repository& repository = query.from.repository;
  const auto take = [&](std::string_view key, const ManifestRow& row) -> Result<bool> {
    KR_TRY(const auto parts, parsed(keys::parse_manifest(key), "manifest"));
    if (!row.tombstone) found.manifests.push_back({{repository, parts.manifest}, row, {}, {}});
    return false;
  };
  KR_CHECK(each_row<ManifestRow>(Family::kManifest, keys::manifest(shard_, repository, query.from.manifest),
                                 keys::manifests(shard_, repository).to, take));
  return found;
}

Result<LeftoversAnswer> UpkeepReads::answer(const ListLeftovers& query) const {
  LeftoversAnswer page{{now_}, {}, {}};
  const auto [family, range] = location_of(query.kind);
  std::vector<RawRow> all;
  std::size_t bytes = 0;
  KR_CHECK(rows_.scan(family, std::max(range.from, query.from), range.to, false,
                      [&](std::string_view key, std::string_view value) {
                        all.push_back({std::string(key), std::string(value)});
                        bytes += value.size();
                        if (all.size() == kPageMax || bytes > kPageBytesMax) page.next = all.back().key + '\0';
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
  const keys::Range range = keys::tasks(shard_);
  KR_CHECK(each_row<TaskRow>(Family::kTask, range.from, range.to,
                             [&](std::string_view, const TaskRow& task) -> Result<bool> {
                               if (task.kind == TaskKind::kCollect && task.digest > after) first.insert(task.digest);
                               if (first.size() > limit) first.erase(std::prev(first.end()));
                               return true;
                             }));
  return std::vector(first.begin(), first.end());
}

Result<Duration> UpkeepReads::tracked_since() const {
  KR_TRY(const auto upkeep, read<UpkeepRow>(Family::kManifest, keys::upkeep(shard_)));
  return upkeep ? upkeep->since : now_;
}

Result<std::optional<ManifestUse>> UpkeepReads::cached_use(const NamedManifest& name, const ManifestRow& row) const {
  const auto& [repository, manifest] = name;
  if (row.tombstone || !row.provenance.is_cached()) return std::nullopt;
  KR_TRY(const bool is_listed, any(Family::kManifest, keys::listing(shard_, repository, manifest)));
  if (is_listed) return std::nullopt;

  ManifestUse use{name, row, {}, {}};
  const keys::Range tags = keys::tags_by_manifest(shard_, repository, manifest);
  KR_CHECK(rows_.scan(Family::kTag, tags.from, tags.to, false, [&](std::string_view key, std::string_view) {
    if (auto parts = keys::parse_tag_by_manifest(key)) use.tags.push_back(std::move(parts->tag));
    return true;
  }));
  KR_TRY(Duration used, tracked_since());
  KR_TRY(const auto by_digest, read<PulledRow>(Family::kManifest, keys::manifest_pulled(shard_, repository, manifest)));
  used = std::max({used, row.time, by_digest.value_or(PulledRow()).time});
  for (const TagName& tag : use.tags) {
    KR_TRY(const auto tagged, read<TagRow>(Family::kTag, keys::tag(shard_, repository, tag)));
    if (!tagged || !tagged->provenance.is_cached()) return std::nullopt;
    KR_TRY(const auto pulled, read<PulledRow>(Family::kTag, keys::pulled(shard_, repository, tag)));
    used = std::max({used, tagged->time, pulled.value_or(PulledRow()).time});
  }
  use.idle = std::max(now_ - used, Duration::zero());
  return use;
}

UpkeepReads::Location UpkeepReads::location_of(Leftover kind) const {
  switch (kind) {
    case Leftover::kMetainfo:
      return {Family::kMetainfo, keys::of_kind(shard_, keys::kRows)};
    case Leftover::kMark:
      return {Family::kBlob, keys::of_kind(shard_, keys::kSecond)};
    case Leftover::kMember:
      return {Family::kBlob, keys::of_kind(shard_, keys::kMember)};
    case Leftover::kAlias:
      return {Family::kMetainfo, keys::aliases(shard_)};
    case Leftover::kReferrersIndexed:
      return {Family::kManifest, keys::of_kind(shard_, keys::kIndexed)};
    case Leftover::kTagVersion:
      return {Family::kTag, keys::tag_versions(shard_)};
    case Leftover::kTagTombstone:
      return {Family::kTag, keys::tags(shard_)};
    case Leftover::kManifestTombstone:
      return {Family::kManifest, keys::manifests(shard_)};
  }
  std::unreachable();
}

Result<bool> UpkeepReads::lacks(kv::Family family, const std::string& key) const {
  KR_TRY(const auto value, rows_.get(family, key));
  return !value;
}

Result<bool> UpkeepReads::is_leftover(Leftover kind, Duration keep, std::string_view key,
                                      std::string_view value) const {
  switch (kind) {
    case Leftover::kMetainfo:
      return lacks(Family::kBlob, std::string(key));
    case Leftover::kMark: {
      KR_TRY(const auto parts, parsed(keys::parse_mark(key), "mark"));
      KR_TRY(const auto mark, decode<MarkRow>(value));
      KR_TRY(const auto blob, read<BlobRow>(Family::kBlob, keys::blob(shard_, parts.digest)));
      return mark.deadline <= now_ && blob && blob->readable();
    }
    case Leftover::kMember:
      return is_unused_member(keep, key, value);
    case Leftover::kAlias: {
      KR_TRY(const Digest name, parsed(keys::parse_alias(key), "alias"));
      KR_TRY(const auto unused, read<GoneRow>(Family::kMetainfo, keys::unused_alias(shard_, name)));
      return !unused || now_ - unused->time >= keep;
    }
    case Leftover::kReferrersIndexed: {
      KR_TRY(const auto repository, parsed(keys::parse_repository(key), "referrers indexed"));
      KR_TRY(const bool exists, any(Family::kManifest, keys::manifests(shard_, repository)));
      return !exists;
    }
    case Leftover::kTagVersion: {
      KR_TRY(const auto parts, parsed(keys::parse_tag_version(key), "tag version"));
      KR_TRY(const auto version, decode<TagVersionRow>(value));
      if (version.deleted) return false;  // it has a task
      return lacks(Family::kTag, keys::tag(shard_, parts.repository, parts.tag));
    }
    case Leftover::kTagTombstone:
      return was_deleted_by<TagRow>(value, now_ - keep);
    case Leftover::kManifestTombstone:
      return was_deleted_by<ManifestRow>(value, now_ - keep);
  }
  std::unreachable();
}

/// The repository has not used the blob for `keep`, and only other repositories keep it from being collected.
Result<bool> UpkeepReads::is_unused_member(Duration keep, std::string_view key, std::string_view value) const {
  KR_TRY(const auto parts, parsed(keys::parse_member(key), "member"));
  KR_TRY(const auto member, decode<MemberRow>(value));
  const auto& [digest, repository] = parts;
  if (repository.str().empty() || now_ - member.time < keep) return false;
  KR_TRY(const bool is_used, any(Family::kRef, keys::refs(shard_, digest, repository)));
  if (is_used) return false;
  KR_TRY(const Duration since, tracked_since());
  KR_TRY(const auto hidden, read<GoneRow>(Family::kBlob, keys::gone(shard_, digest, repository)));
  if (now_ - (hidden ? hidden->time : since) < keep) return false;
  KR_TRY(const auto collection, read<CollectionRow>(Family::kBlob, keys::collection(shard_, digest)));
  KR_TRY(const auto blob, read<BlobRow>(Family::kBlob, keys::blob(shard_, digest)));
  if (collection && collection->is_kept && blob && blob->readable() && !blob->is_cached()) return false;
  return any(Family::kRef, keys::refs(shard_, digest));
}

}  // namespace kraken::metadata::state

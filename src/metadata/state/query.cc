// Reads of one shard.

#include <algorithm>

#include "src/core/manifest.h"
#include "src/metadata/state/keys.h"
#include "src/metadata/state/machine.h"
#include "src/metadata/state/members.h"
#include "src/metadata/state/upkeep_reads.h"

namespace kraken::metadata::state {
namespace {

class Reading : ShardRows {
 public:
  using ShardRows::ShardRows;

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
  Result<Answer> on(const GetUsage& query) const { return UpkeepReads(shard_, rows_, now_).answer(query); }
  Result<Answer> on(const ListManifests& query) const { return UpkeepReads(shard_, rows_, now_).answer(query); }
  Result<Answer> on(const SeekManifest& query) const { return UpkeepReads(shard_, rows_, now_).answer(query); }
  Result<Answer> on(const ListUsages& query) const { return UpkeepReads(shard_, rows_, now_).answer(query); }
  Result<Answer> on(const ListLeftovers& query) const { return UpkeepReads(shard_, rows_, now_).answer(query); }
  Result<Answer> on(const GetTime&) const { return TimeAnswer{{now_}}; }

 private:
  /// What `parse` makes of the first kNeedsShown keys.
  template <class Item, class Parse>
  Result<std::vector<Item>> first_of(Family family, const keys::Range& range, Parse parse) const {
    std::vector<Item> found;
    KR_CHECK(rows_.scan(family, range.from, range.to, false, [&](std::string_view key, std::string_view) {
      if (std::optional<Item> item = parse(key)) found.push_back(*std::move(item));
      return found.size() < kNeedsShown;
    }));
    return found;
  }

  /// At most `limit` digests, by the keys of the range from `after` on.
  template <class Parse>
  Result<std::vector<Digest>> digests_in(const keys::Range& range, const std::string& after, std::uint32_t limit, Parse parse) const {
    std::vector<Digest> found;
    KR_CHECK(rows_.scan(Family::kBlob, std::max(range.from, after), range.to, false, [&](std::string_view key, std::string_view) {
      if (const auto digest = parse(key)) found.push_back(*digest);
      return found.size() < limit;
    }));
    return found;
  }

  Result<std::vector<NamedMark>> marks_of(const Digest& digest) const;
};

Result<Answer> Reading::on(const GetTag& query) const {
  TagAnswer answer{{now_}, {}};
  KR_TRY(answer.row, read<TagRow>(Family::kTag, keys::tag(shard_, query.repository, query.tag)));
  return answer;
}

Result<Answer> Reading::on(const GetPushedTag& query) const {
  PushedTagAnswer answer;
  answer.now = now_;
  KR_TRY(answer.row, read<TagRow>(Family::kTag, keys::tag(shard_, query.repository, query.tag)));
  if (!answer.row || answer.row->tombstone) return answer;
  KR_TRY(const auto value,
         rows_.get(Family::kTag, keys::tag_by_manifest(shard_, query.repository, answer.row->digest, query.tag)));
  if (!value || value->empty()) return answer;
  KR_TRY(auto name, decode<PushedAs>(*value));
  answer.pushed_as = std::move(name.digest);
  return answer;
}

Result<Answer> Reading::on(const GetElsewhere& query) const {
  ElsewhereAnswer answer{{now_}, {}};
  KR_TRY(answer.row, read<ElsewhereRow>(Family::kTag, keys::elsewhere(shard_, query.repository, query.tag)));
  return answer;
}

Result<Answer> Reading::on(const GetTagVersion& query) const {
  TagVersionAnswer answer;
  answer.now = now_;
  KR_TRY(answer.row, read<TagRow>(Family::kTag, keys::tag(shard_, query.repository, query.tag)));
  KR_TRY(answer.version,
         read<TagVersionRow>(Family::kTag, keys::tag_version(shard_, query.repository, query.tag)));
  return answer;
}

Result<Answer> Reading::on(const GetTagHistory& query) const {
  TagHistoryAnswer answer;
  answer.now = now_;
  KR_TRY(answer.row, read<TagRow>(Family::kTag, keys::tag(shard_, query.repository, query.tag)));
  const keys::Range range = keys::tag_history(shard_, query.repository, query.tag);
  KR_CHECK(each_row<TagHistoryRow>(Family::kTag, range.from, range.to, [&](std::string_view, TagHistoryRow row) -> Result<bool> {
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
  const keys::Range range = keys::manifests(shard_);
  const std::string from =
      query.after ? keys::manifest(shard_, query.after->repository, query.after->manifest) + '\0' : range.from;
  std::uint32_t seen = 0;
  std::vector<std::pair<UntaggedManifest, std::optional<Digest>>> looked_at;  // with their subjects
  KR_CHECK(each_row<ManifestRow>(Family::kManifest, from, range.to,
                                 [&](std::string_view key, const ManifestRow& row) -> Result<bool> {
                                   KR_TRY(auto parts, parsed(keys::parse_manifest(key), "manifest"));
                                   answer.last = NamedManifest{std::move(parts.repository), parts.manifest};
                                   if (!row.tombstone && (query.with_opaque || !row.opaque()))
                                     looked_at.push_back({{*answer.last, row.time, row.size, false}, row.subject});
                                   return ++seen < limit;
                                 }));
  if (seen < limit) answer.last.reset();
  for (auto& [one, subject] : looked_at) {
    KR_TRY(const bool is_named, any(Family::kTag, keys::tags_by_manifest(shard_, one.repository, one.manifest)));
    KR_TRY(const bool is_listed, any(Family::kManifest, keys::listing(shard_, one.repository, one.manifest)));
    if (is_named || is_listed) continue;
    if (subject) {
      KR_TRY(const auto row, read<ManifestRow>(Family::kManifest, keys::manifest(shard_, one.repository, *subject)));
      one.is_attached = row && !row->tombstone;
    }
    answer.manifests.push_back(std::move(one));
  }
  return answer;
}

Result<Answer> Reading::on(const GetAlias& query) const {
  AliasAnswer answer{{now_}, {}};
  KR_TRY(answer.row, read<AliasRow>(Family::kMetainfo, keys::alias(shard_, query.digest)));
  return answer;
}

Result<Answer> Reading::on(const ListTags& query) const {
  TagsAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::min(query.limit, kPageMax);
  const keys::Range range = keys::tags(shard_, query.repository);
  const std::string from = keys::tag_after(shard_, query.repository, query.after);
  KR_CHECK(each_row<TagRow>(Family::kTag, std::max(from, range.from), range.to,
                            [&](std::string_view key, TagRow row) -> Result<bool> {
                              if (row.tombstone) return true;
                              if (answer.tags.size() >= limit) {
                                answer.more = true;
                                return false;
                              }
                              KR_TRY(auto parts, parsed(keys::parse_tag(key), "tag"));
                              answer.tags.push_back({std::move(parts.tag), std::move(row)});
                              return true;
                            }));
  answer.repository_known = !answer.tags.empty();
  if (!answer.repository_known) {
    const keys::Range manifests = keys::manifests(shard_, query.repository);  // every tag has one
    KR_CHECK(each_row<ManifestRow>(Family::kManifest, manifests.from, manifests.to, [&](std::string_view, const ManifestRow& row) -> Result<bool> {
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
  const keys::Range range = keys::tags(shard_, query.repository);
  const std::string from = keys::tag_after(shard_, query.repository, query.after);
  const std::string to = keys::tag_after(shard_, query.repository, query.until);
  KR_CHECK(each_row<TagRow>(Family::kTag, std::max(from, range.from), std::min(to, range.to),
                            [&](std::string_view key, TagRow row) -> Result<bool> {
                              if (!row.tombstone) return true;
                              KR_TRY(auto parts, parsed(keys::parse_tag(key), "tag"));
                              answer.tags.push_back({std::move(parts.tag), std::move(row)});
                              answer.more = answer.tags.size() == kPageMax;
                              return !answer.more;
                            }));
  return answer;
}

Result<Answer> Reading::on(const ListRepositories& query) const {
  RepositoriesAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::min(query.limit, kPageMax);
  const keys::Range range = keys::tags(shard_);
  std::string from = keys::repository_after(shard_, query.after);
  // One seek a repository: its first tag that is no tombstone.
  for (;;) {
    std::optional<Repository> next;
    KR_CHECK(each_row<TagRow>(Family::kTag, std::max(from, range.from), range.to,
                              [&](std::string_view key, const TagRow& row) -> Result<bool> {
                                if (row.tombstone) return true;
                                KR_TRY(auto parts, parsed(keys::parse_tag(key), "tag"));
                                next = std::move(parts.repository);
                                return false;
                              }));
    if (!next) return answer;
    if (answer.repositories.size() >= limit) {
      answer.more = true;
      return answer;
    }
    from = keys::repository_after(shard_, next->str());
    answer.repositories.push_back(*std::move(next));
  }
}

Result<Answer> Reading::on(const GetManifest& query) const {
  ManifestAnswer answer{{now_}, {}};
  KR_TRY(answer.row, read<ManifestRow>(Family::kManifest, keys::manifest(shard_, query.repository, query.manifest)));
  return answer;
}

Result<Answer> Reading::on(const ListReferrers& query) const {
  ReferrersAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::min(query.limit, kPageMax);
  std::size_t bytes = 0;
  const auto take = [&](const Digest& manifest, ReferrerRow row) {
    if (answer.referrers.size() >= limit || bytes > kPageBytesMax) {
      answer.more = true;
      return false;
    }
    bytes += 256 + row.annotations.size();
    answer.referrers.push_back({manifest, std::move(row)});
    return true;
  };
  const keys::Range manifests = keys::manifests(shard_, query.repository);
  KR_TRY(const auto indexed, read<ReferrersIndexed>(Family::kManifest, keys::referrers_indexed(shard_, query.repository)));
  answer.indexed = indexed && !indexed->after;
  if (answer.indexed) {
    const keys::Range range = keys::referrers(shard_, query.repository, query.subject);
    const std::string from =
        query.after ? keys::referrer(shard_, query.repository, query.subject, *query.after) + '\0' : range.from;
    KR_CHECK(each_row<ReferrerRow>(Family::kManifest, from, range.to, [&](std::string_view key, ReferrerRow row) -> Result<bool> {
      KR_TRY(const auto parts, parsed(keys::parse_referrer(key), "referrer"));
      return take(parts.manifest, std::move(row));
    }));
    return answer;
  }
  const std::string from = query.after ? keys::manifest(shard_, query.repository, *query.after) + '\0' : manifests.from;
  KR_CHECK(each_row<ManifestRow>(Family::kManifest, from, manifests.to, [&](std::string_view key, ManifestRow row) -> Result<bool> {
    if (row.tombstone || row.subject != query.subject) return true;
    KR_TRY(const auto parts, parsed(keys::parse_manifest(key), "manifest"));
    KR_TRY(auto known, read<ReferrerRow>(Family::kManifest, keys::referrer(shard_, query.repository, query.subject, parts.manifest)));
    if (!known) known = ReferrerRow{.media_type = std::move(row.media_type), .size = row.size, .artifact_type = {}, .annotations = {}};
    return take(parts.manifest, *std::move(known));
  }));
  // Nothing was pushed there: a row that says so would be one for every name that somebody asks for.
  if (answer.referrers.empty()) {
    KR_TRY(const bool known, any(Family::kManifest, manifests));
    answer.indexed = !known;
  }
  return answer;
}

Result<std::vector<NamedMark>> Reading::marks_of(const Digest& digest) const {
  std::vector<NamedMark> found;
  const keys::Range marks = keys::marks(shard_, digest);
  KR_CHECK(
      each_row<MarkRow>(Family::kBlob, marks.from, marks.to, [&](std::string_view key, MarkRow row) -> Result<bool> {
        if (found.size() >= kMarksShown) return false;
        KR_TRY(const auto parts, parsed(keys::parse_mark(key), "mark"));
        found.push_back({parts.push, row});
        return true;
      }));
  return found;
}

Result<Answer> Reading::on(const GetBlob& query) const {
  BlobAnswer answer;
  answer.now = now_;
  KR_TRY(answer.row, read<BlobRow>(Family::kBlob, keys::blob(shard_, query.digest)));
  if (query.with_metainfo) {
    KR_TRY(answer.metainfo, read<MetainfoRow>(Family::kMetainfo, keys::metainfo(shard_, query.digest)));
  }
  if (!answer.row) return answer;
  KR_TRY(answer.marks, marks_of(query.digest));
  KR_TRY(answer.referenced, any(Family::kRef, keys::refs(shard_, query.digest)));
  return answer;
}

Result<Answer> Reading::on(const GetBlobIn& query) const {
  BlobAnswer answer;
  answer.now = now_;
  KR_TRY(const auto gone, read<GoneRow>(Family::kBlob, keys::gone(shard_, query.digest, query.repository)));
  if (gone) return answer;
  KR_TRY(answer.row, read<BlobRow>(Family::kBlob, keys::blob(shard_, query.digest)));
  if (!answer.row || !query.members_only) return answer;
  KR_TRY(const bool has_it, is_member(rows_, shard_, query.digest, query.repository));
  if (!has_it) answer.row.reset();
  return answer;
}

Result<Answer> Reading::on(const GetMembers& query) const {
  MembersAnswer answer;
  answer.now = now_;
  KR_TRY(answer.repositories, members_of(rows_, shard_, query.digest, kMembersShown));
  return answer;
}

Result<Answer> Reading::on(const GetBlobUsers& query) const {
  BlobUsersAnswer answer{{now_}, {}};
  KR_TRY(answer.users, users_of(rows_, shard_, query.digest, query.from, query.first_only ? 1 : kBlobUsersMax));
  return answer;
}

Result<Answer> Reading::on(const ListElsewhere& query) const {
  keys::Range range = keys::elsewhere(shard_);
  if (query.after) range.from = keys::elsewhere(shard_, query.after->repository, query.after->tag) + '\0';
  const auto parse = [](std::string_view key) {
    return keys::parse_elsewhere(key).transform([](const keys::TagParts& parts) { return PulledTag{parts.repository, parts.tag}; });
  };
  ElsewhereTagsAnswer answer{{now_}, {}};
  KR_TRY(answer.tags, first_of<PulledTag>(Family::kTag, range, parse));
  return answer;
}

Result<Answer> Reading::on(const ListDeletedReferrers& query) const {
  DeletedReferrersAnswer answer{{now_}, {}, {}};
  keys::Range range = keys::manifests(shard_, query.repository);
  if (query.after) range.from = keys::manifest(shard_, query.repository, *query.after) + '\0';
  std::uint32_t seen = 0;
  KR_CHECK(each_row<ManifestRow>(Family::kManifest, range.from, range.to, [&](std::string_view key, const ManifestRow& row) -> Result<bool> {
    KR_TRY(const auto parts, parsed(keys::parse_manifest(key), "manifest"));
    if (row.tombstone && row.subject == query.subject && row.provenance.time_ms >= query.since) answer.manifests.push_back(parts.manifest);
    if (++seen == kPageMax) answer.last = parts.manifest;
    return !answer.last;
  }));
  return answer;
}

Result<Answer> Reading::on(const GetMetainfo& query) const {
  MetainfoAnswer answer{{now_}, {}};
  KR_TRY(answer.row, read<MetainfoRow>(Family::kMetainfo, keys::metainfo(shard_, query.digest)));
  return answer;
}

Result<Answer> Reading::on(const ListBlobs& query) const {
  BlobsAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::min(query.limit, kPageMax);
  const keys::Range range = keys::blobs(shard_);
  std::string from = range.from;
  // A key has no longer one that begins with it, so the next possible one is one byte longer.
  if (query.after) from = keys::blob(shard_, *query.after) + '\0';
  KR_CHECK(each_row<BlobRow>(Family::kBlob, from, range.to, [&](std::string_view key, BlobRow row) -> Result<bool> {
    if (answer.blobs.size() >= limit) {
      answer.more = true;
      return false;
    }
    KR_TRY(const Digest digest, parsed(keys::parse_blob(key), "blob"));
    answer.blobs.push_back({digest, std::move(row)});
    return true;
  }));
  return answer;
}

Result<Answer> Reading::on(const ListUnneeded& query) const {
  UnneededAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::clamp(query.limit, 1u, kPageMax);
  const std::string after = query.after ? keys::blob(shard_, *query.after) + '\0' : "";
  KR_TRY(const std::vector<Digest> digests,
         query.enlisted ? UpkeepReads(shard_, rows_, now_).awaiting_collection(query.after, limit)
                        : digests_in(keys::blobs(shard_), after, limit, keys::parse_blob));
  if (digests.size() == limit) answer.last = digests.back();
  for (const Digest& digest : digests) {
    KR_TRY(const auto collection, read<CollectionRow>(Family::kBlob, keys::collection(shard_, digest)));
    if (query.enlisted ? !collection || !collection->task || collection->is_kept : collection.has_value()) continue;
    KR_TRY(const bool is_needed, any(Family::kRef, keys::refs(shard_, digest)));
    if (is_needed) continue;
    KR_TRY(const auto row, read<BlobRow>(Family::kBlob, keys::blob(shard_, digest)));
    if (!row) continue;
    UnneededBlob found{.digest = digest, .state = row->state, .size = row->size, .condemned_at = row->condemned_at};
    if (collection) {
      found.task = collection->task;
      KR_TRY(const auto task, read<TaskRow>(Family::kTask, keys::task(shard_, *found.task)));
      if (task) found.revision = task->revision;
    }
    answer.blobs.push_back(found);
  }
  return answer;
}

Result<Answer> Reading::on(const GetWalk&) const {
  WalkAnswer answer{{now_}, {}};
  KR_TRY(answer.row, read<WalkRow>(Family::kBlob, keys::walk(shard_)));
  return answer;
}

Result<Answer> Reading::on(const ListIndexes& query) const {
  IndexesAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::clamp(query.limit, 1u, kPageMax);
  const keys::Range range = keys::manifests(shard_);
  const std::string from = query.after ? keys::manifest(shard_, query.after->repository, query.after->manifest) + '\0' : range.from;
  std::uint32_t seen = 0;
  KR_CHECK(each_row<ManifestRow>(Family::kManifest, from, range.to, [&](std::string_view key, const ManifestRow& row) -> Result<bool> {
    KR_TRY(auto parts, parsed(keys::parse_manifest(key), "manifest"));
    answer.last = NamedManifest{std::move(parts.repository), parts.manifest};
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
    KR_TRY(auto row, read<DeletedTagRow>(Family::kTag, keys::deleted_tag(shard_, query.repository, *query.only)));
    if (row) answer.tags.push_back({*query.only, *std::move(row)});
    return answer;
  }
  const keys::Range range = keys::deleted_tags(shard_, query.repository);
  const std::string from = query.after.empty() ? range.from : range.from + query.after + '\0';
  KR_CHECK(each_row<DeletedTagRow>(Family::kTag, from, range.to, [&](std::string_view key, DeletedTagRow row) -> Result<bool> {
    answer.more = answer.tags.size() == kPageMax;
    if (answer.more) return false;
    KR_TRY(auto parts, parsed(keys::parse_deleted_tag(key), "deleted tag"));
    answer.tags.push_back({std::move(parts.tag), std::move(row)});
    return true;
  }));
  return answer;
}

Result<Answer> Reading::on(const ListSettings& query) const {
  SettingsAnswer answer;
  answer.now = now_;
  const keys::Range range = keys::settings(query.prefix);
  const std::string from = query.after.empty() ? range.from : std::max(range.from, keys::setting(query.after) + '\0');
  std::size_t bytes = 0;
  KR_CHECK(each_row<SettingRow>(Family::kTag, from, range.to, [&](std::string_view key, SettingRow row) -> Result<bool> {
    answer.more = answer.settings.size() == kPageMax || bytes > kPageBytesMax;
    if (answer.more) return false;
    KR_TRY(std::string name, parsed(keys::parse_setting(key), "setting"));
    bytes += name.size() + row.value.size();
    answer.settings.push_back({std::move(name), std::move(row)});
    return true;
  }));
  return answer;
}

Result<Answer> Reading::on(const ListPulled& query) const {
  PulledAnswer answer;
  answer.now = now_;
  const keys::Range range = keys::pulled(shard_, query.repository);
  const std::string from = query.after.empty() ? range.from : range.from + query.after + '\0';
  KR_CHECK(each_row<PulledRow>(Family::kTag, from, range.to, [&](std::string_view key, PulledRow row) -> Result<bool> {
    answer.more = answer.tags.size() == kPageMax;
    if (answer.more) return false;
    KR_TRY(auto parts, parsed(keys::parse_pulled(key), "last pull"));
    answer.tags.push_back({std::move(parts.tag), row});
    return true;
  }));
  return answer;
}

Result<Answer> Reading::on(const GetNeeds& query) const {
  NeedsAnswer answer;
  answer.now = now_;
  KR_TRY(answer.row, read<BlobRow>(Family::kBlob, keys::blob(shard_, query.digest)));
  KR_TRY(answer.collection, read<CollectionRow>(Family::kBlob, keys::collection(shard_, query.digest)));
  KR_TRY(answer.refs, first_of<RefName>(Family::kRef, keys::refs(shard_, query.digest), [](std::string_view key) {
           return keys::parse_ref(key).transform([](keys::RefParts parts) { return std::move(parts.name); });
         }));
  KR_TRY(answer.gone, first_of<Repository>(Family::kBlob, keys::gone(shard_, query.digest), [](std::string_view key) {
           return keys::parse_gone(key).transform([](keys::GoneParts parts) { return std::move(parts.repository); });
         }));
  KR_TRY(answer.marks, marks_of(query.digest));
  return answer;
}

Result<Answer> Reading::on(const GetPurge& query) const {
  PurgeAnswer answer{{now_}, {}};
  KR_TRY(answer.row, read<PurgeRow>(Family::kBlob, keys::purge(shard_, query.digest, query.backend)));
  return answer;
}

Result<Answer> Reading::on(const GetNames& query) const {
  NamesAnswer answer;
  answer.now = now_;
  KR_TRY(answer.tags, first_of<TagName>(Family::kTag, keys::tags_by_manifest(shard_, query.repository, query.manifest),
                                        [](std::string_view key) {
                                          return keys::parse_tag_by_manifest(key).transform([](keys::TagByManifestParts parts) { return std::move(parts.tag); });
                                        }));
  KR_TRY(answer.indexes, first_of<Digest>(Family::kManifest, keys::listing(shard_, query.repository, query.manifest), [](std::string_view key) {
           return keys::parse_listed(key).transform([](const keys::ListedParts& parts) { return parts.index; });
         }));
  return answer;
}

Result<Answer> Reading::on(const ListTasks& query) const {
  TasksAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::min(query.limit, kPageMax);
  const keys::Range range = keys::tasks(shard_);
  const std::string from = query.after ? keys::task(shard_, *query.after) + '\0' : range.from;
  const auto later = [&answer](Duration when) {
    if (!answer.next_due || when < *answer.next_due) answer.next_due = when;
  };
  std::size_t bytes = 0;
  KR_CHECK(each_row<TaskRow>(Family::kTask, from, range.to, [&](std::string_view key, TaskRow row) -> Result<bool> {
    KR_TRY(const TaskKey parts, parsed(keys::parse_task(key), "task"));
    if (query.runnable && parts.due > now_) {
      later(parts.due);
      return false;
    }
    if (query.kind && row.kind != *query.kind) return true;
    if (query.runnable && row.claim && row.claim->until > now_) {
      later(row.claim->until);
      return true;
    }
    if (answer.tasks.size() >= limit || bytes > kPageBytesMax) {
      answer.more = true;
      return false;
    }
    bytes += 256 + row.digests.size() * 32;
    answer.tasks.push_back({parts, std::move(row)});
    return true;
  }));
  return answer;
}

Result<Answer> Reading::on(const ListPeers& query) const {
  PeersAnswer answer;
  answer.now = now_;
  const std::uint32_t limit = std::min(query.limit, kPageMax);
  const keys::Range range = query.infohash ? keys::peers(shard_, *query.infohash) : keys::peers(shard_);
  std::string from = range.from;
  if (query.after_infohash && query.after_peer)
    from = std::max(from, keys::peer(shard_, *query.after_infohash, *query.after_peer) + '\0');
  KR_CHECK(each_row<PeerRow>(Family::kPeer, from, range.to, [&](std::string_view key, PeerRow row) -> Result<bool> {
    if (row.expires <= now_) return true;
    if (answer.peers.size() >= limit) {
      answer.more = true;
      return false;
    }
    KR_TRY(const auto parts, parsed(keys::parse_peer(key), "peer"));
    answer.peers.push_back({parts.infohash, parts.peer_id, std::move(row)});
    return true;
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
  const Reading reading(shard, rows, now);
  const Result<Answer> answer = std::visit([&reading](const auto& q) { return reading.on(q); }, *query);
  if (!answer) return answer_error(answer.error());
  return encode(*answer);
}

}  // namespace kraken::metadata::state

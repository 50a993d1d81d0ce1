#include "src/backup/export.h"

#include <algorithm>
#include <deque>

#include "src/metadata/state/keys.h"
#include "src/metadata/state/members.h"

namespace kraken::backup {
namespace {

namespace state = metadata::state;
namespace keys = state::keys;
using kv::Family;

class Exporter : ShardSnapshot {
 public:
  Exporter(const ShardSnapshot& snapshot, PartWriter& out) : ShardSnapshot(snapshot), out_(out) {}

  Result<> manifests(bool with_cached) {
    return each<state::ManifestRow>(
        Family::kManifest, keys::manifests(shard), keys::parse_manifest,
        [&](const auto& key, const auto& row) -> Result<> {
          if (row.provenance.is_cached() && !with_cached && !row.tombstone) return {};
          std::optional<state::ReferrerRow> referrer;
          if (row.subject) {
            KR_TRY(referrer, get<state::ReferrerRow>(
                                 Family::kManifest, keys::referrer(shard, key.repository, *row.subject, key.manifest)));
          }
          if (!referrer) referrer.emplace();
          return out_.add(ManifestRecord{.repository = key.repository,
                                         .digest = key.manifest,
                                         .media_type = row.media_type,
                                         .size = row.size,
                                         .references = row.references,
                                         .subject = row.subject,
                                         .time_ms = row.tombstone ? row.provenance.time_ms : push_time(row),
                                         .deleted = row.tombstone,
                                         .cached = row.provenance.is_cached(),
                                         .imported = row.push.is_import(),
                                         .described = referrer->described,
                                         .artifact_type = referrer->artifact_type,
                                         .annotations = referrer->annotations,
                                         .pushed_as = referrer->pushed_as});
        });
  }

  Result<> tags(bool with_cached) {
    Repository repository;
    std::deque<std::uint64_t> times;
    KR_CHECK(each<state::TagRow>(
        Family::kTag, keys::tags(shard), keys::parse_tag, [&](const auto& key, const auto& row) -> Result<> {
          if (key.repository != repository) {
            repository = key.repository;
            KR_TRY(times, ordered_push_times(repository));
          }
          const std::uint64_t time_ms = times.front();
          times.pop_front();
          return row.provenance.is_cached() && !with_cached && !row.tombstone ? Result<>() : tag(key, row, time_ms);
        }));
    KR_CHECK(histories_without_tags());
    return each<state::TagVersionRow>(
        Family::kTag, keys::tag_versions(shard), keys::parse_tag_version,
        [&](const auto& key, const auto& row) -> Result<> {
          if (!row.deleted) return {};
          KR_TRY(const auto current, get<state::TagRow>(Family::kTag, keys::tag(shard, key.repository, key.tag)));
          if (current && !current->tombstone) return {};
          return out_.add(
              TagRecord{.repository = key.repository, .tag = key.tag, .deleted = true, .version = row.version});
        });
  }

  Result<> blobs() {
    KR_CHECK(each<state::BlobRow>(
        Family::kBlob, keys::blobs(shard), keys::parse_blob,
        [&](const Digest& digest, const auto& row) { return row.readable() ? blob(digest, row) : Result<>(); }));
    return each<state::AliasRow>(
        Family::kMetainfo, keys::aliases(shard), keys::parse_alias,
        [&](const Digest& key, const auto& row) { return out_.add(AliasRecord{key, row.content}); });
  }

  Result<> settings() {
    return each<state::SettingRow>(
        Family::kTag, keys::settings(""), keys::parse_setting, [&](const std::string& name, const auto& row) {
          return is_saved_setting(name) ? out_.add(SettingRecord{name, row.value}) : Result<>();
        });
  }

 private:
  template <class Row>
  Result<std::optional<Row>> get(Family family, const std::string& key) const {
    KR_TRY(const auto bytes, rows.get(family, key));
    if (!bytes || bytes->empty()) return std::nullopt;
    KR_TRY(Row row, state::decode<Row>(*bytes));
    return row;
  }

  template <class Row>
  Result<> each(Family family, const keys::Range& range, auto parse, auto visit) const {
    Result<> result;
    KR_CHECK(rows.scan(family, range.from, range.to, false, [&](std::string_view key, std::string_view value) {
      const auto parts = parse(key);
      const auto row = state::decode<Row>(value);
      result = parts && row
                   ? visit(*parts, *row)
                   : fail(Code::kCorrupt, "shard {} has an unreadable {} row", shard.value(), kv::name(family));
      return result.has_value();
    }));
    return result;
  }

  /// Rows from before cluster version 3 have only their shard's time.
  std::uint64_t push_time(const auto& row) const {
    if (row.provenance.is_recorded()) return row.provenance.time_ms;
    return now.time_ms -
           static_cast<std::uint64_t>(std::max(time - row.time, Duration::zero()) / std::chrono::milliseconds(1));
  }

  /// The push time of each tag, in key order. Retention orders local pushes by the log, which a restore does not keep,
  /// so times that tie or that clock skew has reversed are moved forward.
  Result<std::deque<std::uint64_t>> ordered_push_times(const Repository& repository) const {
    std::deque<std::uint64_t> times;
    std::deque<std::pair<std::uint64_t, std::size_t>> pushes;  // revision, and index in `times`
    KR_CHECK(each<state::TagRow>(Family::kTag, keys::tags(shard, repository), keys::parse_tag,
                                 [&](const auto&, const auto& row) {
                                   if (row.provenance.origin == state::Origin::kPushed && !row.tombstone)
                                     pushes.emplace_back(row.revision, times.size());
                                   times.push_back(push_time(row));
                                   return Result<>();
                                 }));
    std::ranges::sort(pushes);
    std::uint64_t previous = 0, latest = now.time_ms - pushes.size();
    for (const auto& [revision, index] : pushes)
      previous = times[index] = std::min(std::max(times[index], previous + 1), ++latest);
    return times;
  }

  Result<std::vector<EventRecord>> history(const keys::TagParts& key) const {
    std::vector<state::TagHistoryRow> values;
    KR_CHECK(each<state::TagHistoryRow>(Family::kTag, keys::tag_history(shard, key.repository, key.tag),
                                        keys::parse_tag_history, [&](const auto&, const auto& row) {
                                          values.push_back(row);
                                          return Result<>();
                                        }));
    std::ranges::sort(values, {}, &state::TagHistoryRow::sequence);
    std::vector<EventRecord> events;
    for (const state::TagHistoryRow& value : values) {
      events.push_back({value.digest, value.revision, value.change.action, value.change.time_ms, value.change.actor});
      if (const auto& end = value.deletion)
        events.push_back({{}, value.end_revision, end->action, end->time_ms, end->actor});
    }
    return events;
  }

  Result<> histories_without_tags() {
    std::string previous;
    return each<state::TagHistoryRow>(
        Family::kTag, keys::tag_history(shard), keys::parse_tag_history, [&](const auto& key, const auto&) -> Result<> {
          const std::string tag_key = keys::tag(shard, key.repository, key.tag);
          if (std::exchange(previous, tag_key) == tag_key) return {};
          KR_TRY(const auto row, rows.get(Family::kTag, tag_key));
          if (row) return {};
          KR_TRY(auto events, history(key));
          return out_.add(
              TagRecord{.repository = key.repository, .tag = key.tag, .deleted = true, .history = std::move(events)});
        });
  }

  Result<> tag(const keys::TagParts& key, const state::TagRow& row, std::uint64_t time_ms) {
    TagRecord record{.repository = key.repository,
                     .tag = key.tag,
                     .digest = row.digest,
                     .time_ms = time_ms,
                     .deleted = row.tombstone,
                     .cached = row.provenance.is_cached(),
                     .action = row.move.change.action,
                     .moved_ms = row.move.change.time_ms,
                     .actor = row.move.change.actor,
                     .revision = row.last_move().revision};
    KR_TRY(const auto last_deleted, rows.get(Family::kTag, keys::tag_history(shard, key.repository, key.tag, 0)));
    if (row.move.archived != 0 || last_deleted) {  // most tags need no scan
      KR_TRY(record.history, history(key));
    }
    if (row.tombstone) return out_.add(record);
    KR_TRY(const auto pushed_as,
           get<state::PushedAs>(Family::kTag, keys::tag_by_manifest(shard, key.repository, row.digest, key.tag)));
    if (pushed_as) record.pushed_as = pushed_as->digest;
    KR_TRY(const auto known,
           get<state::TagVersionRow>(Family::kTag, keys::tag_version(shard, key.repository, key.tag)));
    if (known && !known->deleted && known->revision == row.revision) {
      record.version = known->version;
      if (!row.provenance.is_recorded() && known->version.push.cluster != now.cluster)
        record.time_ms = known->version.push.time_ms;
    } else if (known) {  // pushed since, and not yet stamped by replication
      record.version =
          known->version.followed_by({std::max(push_time(row), known->version.push.time_ms + 1), now.cluster});
    }
    return out_.add(record);
  }

  Result<> blob(const Digest& digest, const state::BlobRow& row) {
    KR_TRY(const auto metainfo, get<state::MetainfoRow>(Family::kMetainfo, keys::metainfo(shard, digest)));
    KR_TRY(const auto collection, get<state::CollectionRow>(Family::kBlob, keys::collection(shard, digest)));
    BlobRecord record{.digest = digest,
                      .size = row.size,
                      .piece_length = metainfo ? metainfo->piece_length : 0,
                      .kept = collection && collection->is_kept,
                      .cached = row.is_cached(),
                      .evicted = row.holders.empty()};
    KR_TRY(record.shared, state::is_member(rows, shard, digest, Repository()));
    for (Repository last;;) {
      KR_TRY(const auto users, state::users_of(rows, shard, digest, last));
      for (const state::BlobUser& user : users) {
        KR_TRY(const bool may_read, state::is_member(rows, shard, digest, user.repository));
        if (may_read && user.repository != last) record.repositories.push_back(user.repository);
      }
      if (users.size() < state::kBlobUsersMax) break;
      last = users.back().repository;
    }
    KR_CHECK(each<state::GoneRow>(Family::kBlob, keys::gone(shard, digest), keys::parse_gone,
                                  [&](const auto& key, const auto&) {
                                    record.deleted_from.push_back(key.repository);
                                    return Result<>();
                                  }));
    return out_.add(record);
  }

  PartWriter& out_;
};

}  // namespace

Result<> export_rows(const ShardSnapshot& snapshot, Rows which, PartWriter& out) {
  Exporter exporter(snapshot, out);
  if (which == Rows::kBlobs) return exporter.blobs();
  if (which == Rows::kSettings) return exporter.settings();
  KR_CHECK(exporter.manifests(which == Rows::kRepositoriesWithCached));
  return exporter.tags(which == Rows::kRepositoriesWithCached);
}

bool is_saved_setting(std::string_view name) {
  return name.starts_with("access/") || name.starts_with("agent/") || name.starts_with("cache/") ||
         name.starts_with("expiry/") || name.starts_with("policy/");
}

}  // namespace kraken::backup

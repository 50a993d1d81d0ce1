#include "src/node/backup/export.h"

#include <algorithm>
#include <deque>

#include "src/node/metadata/setting_kinds.h"
#include "src/node/metadata/state/members.h"

namespace kraken::backup {
namespace {

namespace state = metadata::state;

class Exporter : ShardSnapshot, state::ShardRows {
 public:
  Exporter(const ShardSnapshot& snapshot, PartWriter& out)
      : ShardSnapshot(snapshot), ShardRows(rows, shard), out_(out) {}

  Result<> manifests(bool with_cached) {
    return scan(range(state::kManifests),
                [&](const Repository& repository, const Digest& digest, const auto& row) -> Result<> {
                  if (row.provenance.is_cached() && !with_cached && !row.tombstone) return {};
                  std::optional<state::ReferrerRow> referrer;
                  if (row.subject) {
                    KR_TRY(referrer, get(state::kReferrers, {repository, *row.subject, digest}));
                  }
                  if (!referrer) referrer.emplace();
                  KR_TRY(const bool all_referrers, has(state::kReferrersCached, {repository, digest}));
                  return out_.add(ManifestRecord{.repository = repository,
                                                 .digest = digest,
                                                 .media_type = row.media_type,
                                                 .size = row.size,
                                                 .references = row.references,
                                                 .subject = row.subject,
                                                 .time_ms = row.tombstone ? row.provenance.time_ms : push_time(row),
                                                 .deleted = row.tombstone,
                                                 .cached = row.provenance.is_cached(),
                                                 .loaded = row.provenance.is_loaded(),
                                                 .imported = row.push.is_import(),
                                                 .all_referrers = all_referrers,
                                                 .described = referrer->described,
                                                 .artifact_type = referrer->artifact_type,
                                                 .annotations = referrer->annotations,
                                                 .pushed_as = referrer->pushed_as});
                });
  }

  Result<> tags(bool with_cached) {
    Repository last;
    std::deque<std::uint64_t> times;
    KR_CHECK(
        scan(range(state::kTags), [&](const Repository& repository, const TagName& name, const auto& row) -> Result<> {
          if (repository != last) {
            last = repository;
            KR_TRY(times, ordered_push_times(repository));
          }
          const std::uint64_t time_ms = times.front();
          times.pop_front();
          return row.provenance.is_cached() && !with_cached && !row.tombstone ? Result<>()
                                                                              : tag(repository, name, row, time_ms);
        }));
    KR_CHECK(histories_without_tags());
    return scan(
        range(state::kTagVersions),
        [&](const Repository& repository, const TagName& name, const auto& row) -> Result<> {
          if (!row.deleted) return {};
          KR_TRY(const auto current, get(state::kTags, {repository, name}));
          if (current && !current->tombstone) return {};
          return out_.add(TagRecord{.repository = repository, .tag = name, .deleted = true, .version = row.version});
        });
  }

  Result<> blobs() {
    KR_CHECK(scan(range(state::kBlobs), [&](const Digest& digest, const auto& row) {
      return row.readable() ? blob(digest, row) : Result<>();
    }));
    return scan(range(state::kAliases),
                [&](const Digest& key, const auto& row) { return out_.add(AliasRecord{key, row.content}); });
  }

  Result<> settings() {
    return scan(range(state::kSettings), [&](const std::string& name, const auto& row) {
      return metadata::is_saved_setting(name) ? out_.add(SettingRecord{name, row.value}) : Result<>();
    });
  }

 private:
  /// A row without a push time has only its shard's time.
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
    KR_CHECK(scan(range(state::kTags, repository), [&](const auto&, const auto&, const auto& row) {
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

  Result<std::vector<EventRecord>> history(const Repository& repository, const TagName& name) const {
    std::vector<state::TagHistoryRow> values;
    KR_CHECK(scan(range(state::kTagHistory, repository, name), [&](const auto&, const auto&, auto, const auto& row) {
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
    std::pair<Repository, TagName> previous;
    return scan(range(state::kTagHistory),
                [&](const Repository& repository, const TagName& name, auto, const auto&) -> Result<> {
                  if (const std::pair current(repository, name); std::exchange(previous, current) == current) return {};
                  KR_TRY(const bool has_row, has(state::kTags, {repository, name}));
                  if (has_row) return {};
                  KR_TRY(auto events, history(repository, name));
                  return out_.add(
                      TagRecord{.repository = repository, .tag = name, .deleted = true, .history = std::move(events)});
                });
  }

  Result<> tag(const Repository& repository, const TagName& name, const state::TagRow& row, std::uint64_t time_ms) {
    TagRecord record{.repository = repository,
                     .tag = name,
                     .digest = row.digest,
                     .time_ms = time_ms,
                     .deleted = row.tombstone,
                     .cached = row.provenance.is_cached(),
                     .loaded = row.provenance.is_loaded(),
                     .action = row.move.change.action,
                     .moved_ms = row.move.change.time_ms,
                     .actor = row.move.change.actor,
                     .revision = row.last_move().revision};
    KR_TRY(const bool last_deleted, has(state::kTagHistory, {repository, name, state::history_slot(0)}));
    if (row.move.archived != 0 || last_deleted) {  // most tags need no scan
      KR_TRY(record.history, history(repository, name));
    }
    if (row.tombstone) return out_.add(record);
    KR_TRY(const auto pushed_as, get(state::kTagsByManifest, {repository, row.digest, name}));
    if (pushed_as && *pushed_as) record.pushed_as = (*pushed_as)->digest;
    KR_TRY(const auto known, get(state::kTagVersions, {repository, name}));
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
    KR_TRY(const auto metainfo, get(state::kMetainfos, {digest}));
    KR_TRY(const auto collection, get(state::kCollections, {digest}));
    BlobRecord record{.digest = digest,
                      .size = row.size,
                      .piece_length = metainfo ? metainfo->piece_length : 0,
                      .kept = collection && collection->is_kept,
                      .cached = row.is_cached(),
                      .evicted = row.holders.empty()};
    KR_TRY(record.shared, state::is_member(*this, digest, Repository()));
    for (Repository last;;) {
      KR_TRY(const auto users, state::users_of(*this, digest, last));
      for (const state::BlobUser& user : users) {
        KR_TRY(const bool may_read, state::is_member(*this, digest, user.repository));
        if (may_read && user.repository != last) record.repositories.push_back(user.repository);
      }
      if (users.size() < state::kBlobUsersMax) break;
      last = users.back().repository;
    }
    KR_TRY(record.deleted_from, last_parts(range(state::kGone, digest)));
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

}  // namespace kraken::backup

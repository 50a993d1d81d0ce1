#include "src/node/backup/catalog_writer.h"

#include "src/core/manifest.h"
#include "src/node/catalog/lookup.h"
#include "src/node/catalog/policy.h"
#include "src/node/metadata/image.h"
#include "src/node/metadata/tag_history.h"

namespace kraken::backup {
namespace {

namespace state = metadata::state;

state::Provenance provenance_of(const auto& record) {
  if (record.loaded) return {state::Origin::kLoaded, record.time_ms};
  return {record.cached ? state::Origin::kCached : state::Origin::kRestored, record.time_ms};
}

state::TagChange last_change(const TagRecord& record) {
  if (record.action == TagAction::kUnknown) return {.action = TagAction::kRestore, .time_ms = record.time_ms};
  return {record.action, record.moved_ms, record.actor};
}

constexpr int kImportRacesMax = 5;  // a pull can import a row again between two commands
constexpr std::size_t kListedEntriesMax = 10'000;

}  // namespace

net::Task<> CatalogWriter::write(Records& records) {
  KR_CO_CHECK(co_await for_each_item(records.manifests, kRecordsAtOnce,
                                     [this](const auto& record) { return write_manifest(record); }));
  KR_CO_CHECK(
      co_await for_each_item(records.tags, kRecordsAtOnce, [this](const auto& record) { return write_tag(record); }));
  job_.progress.items += records.manifests.size() + records.tags.size();
  co_return Result<>();
}

net::Task<> CatalogWriter::finish() {
  for (std::size_t before = 0; before != listed_.size();) {  // one pass per level of nesting
    before = listed_.size();
    for (const ManifestRecord& record : std::exchange(listed_, {})) KR_CO_CHECK(co_await put_tombstone(record));
  }
  co_return Result<>();
}

metadata::TagTasks CatalogWriter::tasks_for(catalog::Change change, std::vector<TagName> named,
                                            bool is_upstreams) const {
  if (is_recovery_ || is_upstreams) return {};
  metadata::TagTasks tasks = job_.cluster.catalog.tasks_of(change.repository, named);
  tasks.replicate_to = job_.cluster.catalog.remotes_of(change);
  std::erase_if(tasks.replicate_to, [](const std::string& target) { return target.starts_with(state::kNotified); });
  return tasks;
}

net::Task<> CatalogWriter::put_name(Repository repository, Digest manifest, std::vector<TagName> named,
                                    std::string sha512) {
  if (sha512.empty() || job_.request.dry_run) co_return Result<>();
  KR_CO_CHECK(
      co_await job_.apply(state::PutAlias{Digest::of(sha512), manifest, state::NamedPush{repository, named, sha512}}));
  co_return Result<>();
}

net::Task<> CatalogWriter::write_manifest(const ManifestRecord& record) {
  if (record.deleted) co_return co_await put_tombstone(record);
  KR_CO_TRY(const auto found, co_await job_.metadata.manifests.get(record.repository, record.digest));
  if (found.tombstone && is_deleted_here(found.tombstone->provenance.time_ms)) co_return Result<>();
  // A row that was read from a backend in the meantime lacks the push time, and perhaps the layers.
  const bool is_weaker =
      found.row && (found.row->provenance.is_imported() || (found.row->opaque() && !record.media_type.empty()));
  if (record.cached ? !found.row && !found.tombstone : !found.row || is_weaker) {
    ++manifests;
    if (!job_.request.dry_run) KR_CO_CHECK(co_await put_manifest(record));
  }
  // Or else its signatures could be listed only while the upstream responds.
  if (record.all_referrers && is_recovery_ && !job_.request.dry_run)
    KR_CO_CHECK(co_await job_.metadata.propose(state::NoteReferrersCached{record.repository, record.digest}));
  co_return co_await put_name(record.repository, record.digest, {}, record.pushed_as);
}

net::Task<> CatalogWriter::put_manifest(const ManifestRecord& record) {
  metadata::Client& client = job_.metadata;
  KR_CO_TRY(const Duration now, co_await client.tick(client.shards().of(record.repository)));
  const state::PushId push = record.imported ? state::PushId::for_import(now) : client.new_push(now);
  std::map<Digest, std::uint64_t> sizes;
  for (const Digest& digest : record.blobs()) {
    const auto added = co_await job_.apply(state::AddRef{digest, {record.repository, record.digest, push}});
    if (!added)
      co_return std::unexpected(added.error().within(record.repository.str() + " needs blob " + digest.str()));
    if (added->blob) sizes[digest] = added->blob->size;
  }
  state::PutManifest put{.repository = record.repository,
                         .manifest = record.digest,
                         .push = push,
                         .media_type = record.media_type,
                         .size = record.size,
                         .references = record.references,
                         .subject = record.subject,
                         .tags = {},
                         .expect = {},
                         .tasks = tasks_for({record.repository, record.digest.str(), record.subject.has_value()}, {},
                                            record.cached || record.loaded),
                         .provenance = provenance_of(record)};
  for (const Digest& digest : record.references) put.sizes.push_back(sizes[digest]);
  put.sizes.push_back(sizes[record.digest]);
  auto proposing =
      record.subject || Manifest::is_index_type(record.media_type)
          ? client.propose(state::PutReferrer{put, record.described, record.artifact_type, record.annotations})
          : client.propose(put);
  KR_CO_TRY(const auto outcome, co_await std::move(proposing));
  if (outcome.done() || outcome.refusal == state::Refusal::kExists) co_return Result<>();
  co_return std::unexpected(error_of(outcome, "restore of " + record.digest.str()));
}

net::Task<> CatalogWriter::put_tombstone(const ManifestRecord& record) {
  if (!is_recovery_ || job_.request.dry_run) co_return Result<>();
  metadata::Client& client = job_.metadata;
  state::Outcome outcome;
  for (int attempt = 0; attempt < kImportRacesMax; ++attempt) {
    KR_CO_TRY(outcome,
              co_await client.propose(state::PutTombstone{record.repository, std::nullopt, record.digest,
                                                          provenance_of(record), record.media_type, record.subject}));
    if (outcome.done()) break;
    KR_CO_TRY(const auto found, co_await client.manifests.get(record.repository, record.digest));
    if (!found.row || !found.row->provenance.is_imported()) break;
    // As a replicated delete, it loses against a push that arrives meanwhile.
    const state::DeleteManifest deletion{.repository = record.repository,
                                         .manifest = record.digest,
                                         .provenance = {state::Origin::kReplicated, record.time_ms},
                                         .change = client.tag_change(TagAction::kImport)};
    KR_CO_TRY(const auto deleted, co_await client.propose(deletion));
    if (deleted.refusal == state::Refusal::kReferenced && listed_.size() < kListedEntriesMax) listed_.push_back(record);
    if (!deleted.done()) break;
    KR_CO_CHECK(
        co_await client.propose(state::ClearTombstone{record.repository, std::nullopt, record.digest, deleted.index}));
  }
  if (!outcome.done() || job_.cluster.catalog.backing(record.repository, std::nullopt).hides) co_return Result<>();
  state::TaskRow expiry;
  expiry.kind = state::TaskKind::kForgetVersion;
  expiry.repository = record.repository;
  expiry.manifest = record.digest;
  expiry.tag_revision = outcome.index;
  co_return co_await client.tasks.add(client.shards().of(record.repository), std::move(expiry),
                                      state::kDeletedVersionKeep);
}

net::Task<> CatalogWriter::report_conflict(const TagRecord& record, std::string why) {
  ++conflicts;
  return job_.emit("conflict", fmt::format("not restored: {} {}", record.name(), why),
                   {{"image", record.name()}, {"digest", record.digest->str()}});
}

net::Task<> CatalogWriter::write_tag(const TagRecord& record) {
  if (record.deleted || !record.digest) co_return co_await put_tombstone(record);
  if (is_recovery_ && !record.cached) co_return co_await recover_tag(record);
  // A tag that will be written back must not replace one that only the backend has.
  auto lookup = record.cached
                    ? job_.metadata.tags.get(record.repository, record.tag)
                    : catalog::find_tag(job_.cluster.catalog, record.repository, record.tag, catalog::Intent::kChange);
  KR_CO_TRY(const auto found, co_await std::move(lookup));
  if (record.cached && (found.row || found.tombstone)) co_return Result<>();
  co_return co_await write_value(record, found.row);
}

net::Task<> CatalogWriter::recover_tag(const TagRecord& record) {
  KR_CO_TRY(const auto own, co_await metadata::recorded_history(job_.metadata, {record.repository, record.tag}));
  const state::TagChange last = own.events.empty() ? state::TagChange() : own.events.front().change;
  if (!own.current && last.action != TagAction::kImport && is_deleted_here(last.time_ms)) {
    KR_CO_CHECK(co_await report_conflict(record, "was deleted in this cluster"));
  } else {
    KR_CO_CHECK(co_await write_value(record, own.current));
  }
  if (!own.events.empty() || !record.history.empty()) KR_CO_CHECK(co_await put_history(record));
  co_return Result<>();
}

net::Task<> CatalogWriter::put_history(const TagRecord& record) {
  if (job_.request.dry_run) co_return Result<>();
  state::PrependHistory command{record.repository, record.tag, {}};
  auto& values = command.values;
  for (const EventRecord& event : record.history) {
    const state::TagChange change{event.action, event.time_ms, event.actor};
    if (event.digest) {
      values.push_back({.digest = *event.digest, .revision = event.revision, .change = change, .deletion = {}});
    } else if (!values.empty()) {
      values.back().end_revision = event.revision;
      values.back().deletion = change;
    }
  }
  if (!record.deleted)
    values.push_back(
        {.digest = *record.digest, .revision = record.revision, .change = last_change(record), .deletion = {}});
  KR_CO_CHECK(co_await job_.apply(command));
  co_return Result<>();
}

net::Task<> CatalogWriter::write_value(const TagRecord& record, std::optional<metadata::TagRow> current) {
  const bool is_restored = current && current->provenance.origin == state::Origin::kRestored;
  if (current && current->digest != *record.digest) {
    // In a recovery, a backend's value waits for `resume`, and an older backup's gives way.
    const bool is_weaker = is_recovery_ && (current->provenance.is_imported() ||
                                            (is_restored && current->move.change.time_ms < record.moved_ms));
    if (!is_weaker) {
      if (!job_.request.overwrite) co_return co_await report_conflict(record, "now points to " + current->digest.str());
      if (job_.cluster.catalog.protection(record.repository, record.tag).from_overwrite)
        co_return co_await report_conflict(record, "is protected");
      ++overwritten;
    }
  } else if (is_restored) {  // perhaps by a restore that was interrupted
    co_return co_await put_name(record.repository, *record.digest, {record.tag}, record.pushed_as);
  } else if (current && !current->provenance.is_imported()) {
    co_return Result<>();
  }
  if (!job_.request.dry_run) co_return co_await put_tag(record, current);
  ++tags;
  co_return Result<>();
}

net::Task<> CatalogWriter::put_tag(const TagRecord& record, std::optional<metadata::TagRow> current) {
  metadata::Client& client = job_.metadata;
  const state::TagChange change = is_recovery_ ? last_change(record) : client.tag_change(TagAction::kRestore);
  const state::Retag retag{
      .repository = record.repository,
      .tags = {record.tag},
      .manifest = *record.digest,
      .expect =
          current && current->revision != 0 ? state::Expectation::at(current->revision) : state::Expectation::absent(),
      .tasks = tasks_for({record.repository, record.tag.str(), metadata::names_subject(record.tag.str())}, {record.tag},
                         record.cached || record.loaded),
      .opaque = true,
      .provenance = provenance_of(record),
      .change = change};
  const bool keeps_version =
      is_recovery_ && record.version &&
      (!current || (current->provenance.is_imported() && record.version->push.time_ms > PushStamp::kUnknownTime));
  auto proposing = !keeps_version ? client.propose(retag)
                                  : client.propose(state::TakeTag{.repository = record.repository,
                                                                  .tag = record.tag,
                                                                  .manifest = record.digest,
                                                                  .version = *record.version,
                                                                  .here = client.here(),
                                                                  .tasks = {},
                                                                  .provenance = provenance_of(record),
                                                                  .change = change});
  KR_CO_TRY(const auto outcome, co_await std::move(proposing));
  if (outcome.refusal == state::Refusal::kMalformed) co_return std::unexpected(error_of(outcome, record.name()));
  if (outcome.refusal == state::Refusal::kNoManifest) co_return co_await report_conflict(record, "has no manifest");
  if (is_recovery_ && !record.cached && !current && outcome.tag &&
      outcome.tag->provenance.is_imported()) {  // by a pull, just now
    KR_CO_CHECK(co_await put_tag(record, outcome.tag));
    co_return co_await put_history(record);
  }
  if (!outcome.tag || outcome.tag->digest != *record.digest)
    co_return co_await report_conflict(record, "has changed in this cluster");
  ++tags;
  co_return co_await put_name(record.repository, *record.digest, {record.tag}, record.pushed_as);
}

net::Task<> CatalogWriter::put_tombstone(const TagRecord& record) {
  if (!is_recovery_ || job_.request.dry_run) co_return Result<>();
  metadata::Client& client = job_.metadata;
  for (int attempt = 0; record.digest && attempt < kImportRacesMax; ++attempt) {
    KR_CO_TRY(const auto outcome, co_await client.propose(state::PutTombstone{record.repository, record.tag,
                                                                              *record.digest, provenance_of(record)}));
    if (outcome.done()) break;
    KR_CO_TRY(const auto found, co_await client.tags.get(record.repository, record.tag));
    if (!found.row || !found.row->provenance.is_imported()) break;
    const state::DeleteTag deletion{.repository = record.repository,
                                    .tag = record.tag,
                                    .expect = state::Expectation::at(found.row->revision),
                                    .change = client.tag_change(TagAction::kImport)};
    KR_CO_CHECK(co_await client.propose(deletion));
  }
  if (!record.history.empty()) KR_CO_CHECK(co_await put_history(record));
  if (record.version)
    KR_CO_CHECK(co_await client.propose(state::TakeTag{.repository = record.repository,
                                                       .tag = record.tag,
                                                       .manifest = std::nullopt,
                                                       .version = *record.version,
                                                       .here = client.here(),
                                                       .tasks = {},
                                                       .keep = true}));
  co_return Result<>();
}

}  // namespace kraken::backup

#include "src/node/backup/content.h"
#include "src/node/backup/newer_value.h"
#include "src/node/backup/operations.h"
#include "src/node/backup/succession.h"
#include "src/node/catalog/backends/backend_versions.h"
#include "src/node/catalog/lookup.h"
#include "src/node/metadata/client_ask.h"
#include "src/node/replication/comparison.h"
#include "storage/backend/backends.h"

namespace kraken::backup {
namespace {

namespace state = metadata::state;

/// Compares restored rows with backends and remotes, which may have changed after the backup, and adds the tasks that
/// the restore left out. Where they differ, the later change wins.
class Reconciliation {
 public:
  Reconciliation(Job& job, Restoring restoring, bool writes)
      : job_(job), restoring_(std::move(restoring)), writes_(writes) {}

  net::Task<> run() {
    // Tags come first, because they decide which manifests are needed.
    KR_CO_CHECK(co_await each_record(&Records::tags, &Reconciliation::reconcile_tag));
    KR_CO_CHECK(co_await each_record(&Records::manifests, &Reconciliation::reconcile_manifest));
    for (std::size_t before = 0; before != listed_.size();) {  // one pass per level of nesting
      before = listed_.size();
      for (const ManifestRecord& record : std::exchange(listed_, {})) KR_CO_CHECK(co_await reconcile_manifest(record));
    }
    for (const std::string& remote : job_.cluster.replication.names()) {
      const auto compared = co_await compare_remote(remote);
      if (!compared && compared.error().code == Code::kCancelled) co_return compared;
      if (!compared)
        KR_CO_CHECK(co_await job_.note(compared.error().detail + "; run `kraken replicate` when it is back"));
    }
    co_return Result<>();
  }

  std::uint64_t different = 0, missing = 0;

 private:
  static constexpr std::size_t kLookupsAtOnce = 16;
  static constexpr std::size_t kListedMax = 100'000;

  net::Task<> report(const std::string& image, const std::string& where, const std::string& digest,
                     std::string_view outcome) {
    ++different;
    return job_.emit("different",
                     fmt::format("{} is {} in {}; {}", image, digest.empty() ? "deleted" : digest, where, outcome),
                     {{"image", image}, {"where", where}, {"digest", digest}});
  }

  net::Task<> compare_remote(std::string name) {
    job_.progress = {.phase = "comparing with remote " + name};
    for (std::optional<replication::Place> place(std::in_place); place;) {
      KR_CO_TRY(auto page, co_await job_.cluster.comparison.next(name, *place, writes_));
      const auto remote = job_.cluster.replication.remote(name);
      const bool has_versions = remote != nullptr && !remote->cluster().empty();
      for (const replication::Difference& one : page.differences) {
        if (one.there.empty()) {
          ++missing;
          continue;
        }
        KR_CO_CHECK(co_await report(one.value, "remote " + name, one.there,
                                    has_versions ? "the later push wins there" : "it stays there"));
      }
      job_.progress.items += page.compared;
      place = std::move(page.next);
    }
    co_return Result<>();
  }

  template <class Record>
  net::Task<> each_record(std::vector<Record> Records::* kind, net::Task<> (Reconciliation::*step)(const Record&)) {
    KR_CO_TRY(const Parts parts, co_await export_shards(job_, Rows::kRepositories));
    job_.progress = {.phase = "comparing with backends"};
    co_return co_await job_.scan(parts, [&](Records& records) {
      job_.progress.items += (records.*kind).size();
      return for_each_item(records.*kind, kLookupsAtOnce, [&](const Record& one) { return (this->*step)(one); });
    });
  }

  net::Task<> add_task(state::TaskKind kind, Repository repository, TagName tag, Digest manifest,
                       std::uint64_t revision) {
    if (!writes_) co_return Result<>();
    state::TaskRow task;
    task.kind = kind;
    task.repository = repository;
    task.tag = std::move(tag);
    task.manifest = manifest;
    task.tag_revision = revision;
    co_return co_await client_.tasks.add(client_.shards().of(repository), std::move(task));
  }

  /// Only a Kraken cluster can tell an old delete from a later push.
  net::Task<> replicate_delete(replication::Value value, std::uint64_t revision) {
    const replication::Replication& replication = job_.cluster.replication;
    for (const std::string& name : job_.cluster.catalog.remotes_of(
             {.repository = value.repository, .reference = value.reference(), .is_delete = true})) {
      const auto remote = replication.remote(name);
      if (writes_ && remote != nullptr && !remote->cluster().empty())
        KR_CO_CHECK(co_await replication.add_task(name, value, revision));
    }
    co_return Result<>();
  }

  net::Task<> revive_manifest(Repository repository, Digest digest) {
    KR_CO_TRY(const auto found, co_await client_.manifests.get(repository, digest));
    if (writes_ && found.tombstone)
      KR_CO_CHECK(
          co_await client_.propose(state::ClearTombstone{repository, std::nullopt, digest, found.tombstone->revision}));
    co_return Result<>();
  }

  net::Task<> reconcile_manifest(const ManifestRecord& record) {
    const backend::Place* const place = backends_ == nullptr ? nullptr : backends_->for_blobs(record.repository.str());
    if (place != nullptr && place->is_written) {
      const catalog::BackendVersions versions(*backends_, job_.cluster.catalog);
      KR_CO_TRY(const auto last_delete, co_await versions.read(record.repository, {}, record.digest));
      const bool has_later_delete = last_delete && last_delete->number >= record.time_ms;
      bool needs_task = !record.deleted;
      if (record.deleted || has_later_delete) {
        KR_CO_TRY(const bool is_linked,
                  co_await place->has(place->layout.manifest_link(record.repository, record.digest)));
        if (!record.deleted && !is_linked) KR_CO_CHECK(co_await follow_delete(record, *place, last_delete->number));
        if (record.deleted && is_linked) {
          // With a marker too, this delete arrived there and the image was pushed again.
          KR_CO_TRY(const bool has_marker,
                    co_await place->has(place->layout.deletion_marker(record.repository, record.digest)));
          if (has_marker && (has_later_delete || !last_delete) && record.time_ms < (restoring_.since + 1) * 1000)
            co_return co_await revive_manifest(record.repository, record.digest);
          needs_task = true;
        }
      }
      if (needs_task)
        KR_CO_CHECK(co_await add_task(state::TaskKind::kWriteBackTag, record.repository, {}, record.digest, 0));
    }
    if (!record.deleted || record.cached || record.time_ms == 0) co_return Result<>();
    co_return co_await replicate_delete(
        {.repository = record.repository, .tag = {}, .manifest = record.digest, .version = {}, .subject = {}}, 0);
  }

  net::Task<> reconcile_tag(const TagRecord& record) {
    const backend::Place* const place =
        backends_ == nullptr ? nullptr : backends_->for_tag(record.repository, record.tag);
    if (record.digest ? place == nullptr || !place->is_written : !record.version) co_return Result<>();
    KR_CO_TRY(const auto found, co_await metadata::ask(client_, client_.shards().of(record.repository),
                                                       state::GetTagVersion{record.repository, record.tag},
                                                       metadata::Read::kLinearizable));
    if (!record.digest && found.version)
      co_return co_await replicate_delete(
          {.repository = record.repository, .tag = record.tag, .manifest = {}, .version = {}, .subject = {}},
          found.version->revision);
    if (!record.digest || !found.row || found.row->provenance.origin != state::Origin::kRestored) co_return Result<>();

    const state::TagRow& row = *found.row;
    const auto there = co_await place->tag(record.repository, record.tag);
    if (!there && !is_damage(there.error())) co_return std::unexpected(there.error().within(place->title()));
    const TagValues values{{record.repository, record.tag}, row, there ? std::optional(*there) : std::nullopt};
    KR_CO_TRY(const Newer newer, co_await newer_value(job_, *place, values, restoring_.knows_backends));
    if (newer == Newer::kBackendValue) co_return co_await follow_backend(record, row, *place, *there);
    if (newer == Newer::kBackendDelete) co_return co_await follow_delete(record, row, *place);
    if (row.tombstone)
      co_return co_await add_task(state::TaskKind::kDeleteBackendTag, record.repository, record.tag, {}, row.revision);
    if (newer == Newer::kNeither) co_return Result<>();
    if (there) {
      KR_CO_CHECK(co_await report(record.name(), place->title(), there->str(), "the backup's newer value replaces it"));
    } else {
      ++missing;
    }
    co_return co_await add_task(state::TaskKind::kWriteBackTag, record.repository, record.tag, {}, row.revision);
  }

  net::Task<> follow_delete(const TagRecord& record, state::TagRow row, const backend::Place& place) {
    if (job_.cluster.catalog.protection(record.repository, record.tag).from_delete)
      co_return co_await report(record.name(), place.title(), "", "it is protected, so it stays here");
    const state::DeleteTag deletion{.repository = record.repository,
                                    .tag = record.tag,
                                    .expect = state::Expectation::at(row.revision),
                                    .tombstone = true,
                                    .remember = client_.remembers(),
                                    .change = client_.tag_change(TagAction::kImport)};
    if (writes_) KR_CO_CHECK(co_await client_.propose(deletion));
    co_return co_await report(record.name(), place.title(), "", "the cluster deletes it too");
  }

  net::Task<> follow_delete(const ManifestRecord& record, const backend::Place& place, std::uint64_t deleted_ms) {
    if (writes_) {
      const state::DeleteManifest deletion{.repository = record.repository,
                                           .manifest = record.digest,
                                           .only_untagged = true,
                                           .tombstone = true,
                                           .provenance = {state::Origin::kReplicated, deleted_ms}};
      KR_CO_TRY(const auto outcome, co_await client_.propose(deletion));
      if (outcome.refusal == state::Refusal::kReferenced && listed_.size() < kListedMax) listed_.push_back(record);
      if (!outcome.done()) co_return Result<>();
    }
    co_return co_await report(record.repository.str() + "@" + record.digest.str(), place.title(), "",
                              "the cluster deletes it too");
  }

  /// Without a row, the tag is read from the backend.
  net::Task<> follow_backend(const TagRecord& record, state::TagRow row, const backend::Place& place, Digest there) {
    if (!row.tombstone && job_.cluster.catalog.protection(record.repository, record.tag).from_overwrite)
      co_return co_await report(record.name(), place.title(), there.str(), "it is protected, so both values stay");
    if (writes_) {
      KR_CO_CHECK(co_await revive_manifest(record.repository, there));
      KR_CO_TRY(const auto image, co_await catalog::find_manifest(job_.cluster.catalog, record.repository, there,
                                                                  catalog::Intent::kChange, true));
      if (!image.row)
        co_return co_await report(record.name(), place.title(), there.str(),
                                  "that image is unreadable, so both values stay");
      const state::DeleteTag deletion{.repository = record.repository,
                                      .tag = record.tag,
                                      .expect = state::Expectation::at(row.revision),
                                      .change = client_.tag_change(TagAction::kImport)};
      const state::ClearTombstone clearing{record.repository, record.tag, std::nullopt, row.revision};
      auto proposing = row.tombstone ? client_.propose(clearing) : client_.propose(deletion);
      KR_CO_CHECK(co_await std::move(proposing));
      KR_CO_CHECK(
          co_await catalog::find_tag(job_.cluster.catalog, record.repository, record.tag, catalog::Intent::kChange));
    }
    co_return co_await report(record.name(), place.title(), there.str(), "the cluster takes that value");
  }

  Job& job_;
  const Restoring restoring_;
  std::vector<ManifestRecord> listed_;  // deleted in a backend, but an index here still lists them
  metadata::Client& client_ = job_.metadata;
  const backend::Backends* const backends_ = job_.cluster.backends;
  const bool writes_;
};

}  // namespace

net::Task<ResumeResult> resume(Job& job) {
  KR_CO_TRY(const State known, co_await read_state(job.metadata));
  if (known.restoring && !known.restoring->complete && !job.request.force)
    co_return fail(
        Code::kConflict,
        "the restore of {0} is unfinished; run `kraken backup restore {0}` again, or give it up with --force",
        known.restoring->id);
  KR_CO_TRY(const bool takes_over, co_await may_take_over(job, known));
  const bool writes = takes_over && !job.request.dry_run;
  Reconciliation reconciliation(job, known.restoring.value_or(Restoring()), writes);
  if (known.restoring) KR_CO_CHECK(co_await reconciliation.run());
  if (known.restoring && !takes_over && !job.request.dry_run)
    co_return fail(Code::kConflict,
                   "nothing has resumed: this is a rehearsal, because the cluster that was backed up may still run. If "
                   "that cluster is gone, run `kraken backup resume --take-over`");
  if (writes)
    KR_CO_CHECK(co_await update_state(
        job.metadata, [](State& changed) { return std::exchange(changed.restoring, std::nullopt).has_value(); }));
  if (writes && job.request.take_over) KR_CO_CHECK(co_await take_over_location(job, known));
  co_return ResumeResult{.was_paused = known.restoring.has_value(),
                         .rehearsal = !takes_over,
                         .different = reconciliation.different,
                         .missing = reconciliation.missing};
}

}  // namespace kraken::backup

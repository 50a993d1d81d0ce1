#include <re2/re2.h>

#include "config/expression.h"
#include "src/node/backup/catalog_writer.h"
#include "src/node/backup/content.h"
#include "src/node/backup/copies.h"
#include "src/node/backup/damage.h"
#include "src/node/backup/operations.h"
#include "src/node/backup/permissions.h"
#include "src/node/backup/succession.h"
#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/blobs/backends/backing.h"
#include "src/node/blobs/upkeep/placement.h"
#include "src/node/metadata/aliases.h"
#include "src/node/metadata/pages.h"
#include "src/node/upkeep/retention.h"
#include "storage/backend/backends.h"

namespace kraken::backup {
namespace {

namespace state = metadata::state;

/// Whether clients have pushed no tag. Deployment tools push to kraken/.
net::Task<bool> is_unused(metadata::Client& client) {
  metadata::RepositoriesPage page;
  do {
    const std::string after = page.more ? page.repositories.back().str() : "";
    KR_CO_TRY(page, co_await client.tags.list_repositories(after, state::kPageMax));
    for (const Repository& repository : page.repositories) {
      if (repository.str().starts_with("kraken/")) continue;
      for (auto pages = tag_pages(client, repository); pages.has_next();) {
        KR_CO_TRY(const auto tags, co_await pages.next());
        if (std::ranges::any_of(tags.tags, [](const auto& tag) { return !tag.row.provenance.is_imported(); }))
          co_return false;
      }
    }
  } while (page.more && !page.repositories.empty());
  co_return true;
}

class Restore {
 public:
  Restore(Job& job, const Location& location, const Set& set, Contents contents)
      : job_(job), location_(location), set_(set), contents_(std::move(contents)) {}

  net::Task<RestoreResult> run(bool must_be_full) {
    KR_CO_CHECK(co_await choose_mode(must_be_full));
    KR_CO_TRY(const auto backends, co_await report_dependencies(job_, set_.summary, contents_));
    KR_CO_CHECK(co_await select());
    KR_CO_CHECK(co_await check());
    if (!request_.dry_run) KR_CO_CHECK(co_await begin());
    KR_CO_CHECK(co_await restore_settings());
    KR_CO_CHECK(co_await each_blob("restoring blobs", &Restore::restore_blob));
    KR_CO_CHECK(co_await report_damage());
    KR_CO_CHECK(co_await job_.scan(contents_.aliases, [this](Records& records) {
      return for_each_item(records.aliases, kBlobsAtOnce, [this](const auto& alias) { return restore_alias(alias); });
    }));

    job_.progress = {.phase = "restoring manifests and tags"};
    CatalogWriter catalog(job_, recovery_ && request_.as.empty() ? std::optional(lost_ms_) : std::nullopt);
    KR_CO_CHECK(co_await restore_catalog(catalog));
    if (!request_.dry_run) KR_CO_CHECK(co_await end());
    co_return RestoreResult{.id = set_.summary.id,
                            .cluster = own_marker(job_.cluster).title(),
                            .full = recovery_ && !is_partial(),
                            .recovery = recovery_.has_value(),
                            .rehearsal = is_rehearsal_,
                            .depends_on = backends,
                            .corrupt_copies = copies_.corrupt_copies,
                            .tags = catalog.tags,
                            .manifests = catalog.manifests,
                            .blobs = blobs_,
                            .copied_bytes = bytes_,
                            .overwritten = catalog.overwritten,
                            .conflicts = catalog.conflicts,
                            .problems = problems()};
  }

 private:
  bool is_partial() const { return !request_.repo.empty() || !request_.as.empty(); }

  std::vector<std::string> problems() const {
    std::vector<std::string> all = contents_.damage;
    for (const std::string& pin : set_.incomplete_pins)
      if (re2::RE2::FullMatch(pin.substr(0, pin.find_first_of(":@")), pattern_))
        all.push_back(
            fmt::format("the backup lacks parts of the pinned image {}; only its upstream can add them", pin));
    return all;
  }

  net::Task<> choose_mode(bool must_be_full) {
    if (must_be_full && is_partial()) co_return fail(Code::kInvalidArgument, "--full excludes --repo and --as");
    const Marker own = own_marker(job_.cluster);
    KR_CO_TRY(const State known, co_await read_state(client_));
    KR_CO_TRY(const bool is_empty, co_await is_unused(client_));
    const bool is_own = set_.source.cluster_id == own.cluster_id || predecessor() == own.cluster_id ||
                        predecessor() == known.predecessor;
    // A cluster that is set up to continue another's backups replaces it, even if clients have pushed already.
    const bool is_successor = location_.is_configured() && known.succeeded_at == 0 && (is_empty || request_.as.empty());
    if (!is_own && !is_empty && !is_successor && !request_.from_other)
      co_return fail(Code::kInvalidArgument,
                     "backup {} is of cluster {}, and this cluster, {}, already has images; pass --from-other to add "
                     "only its images, "
                     "and also --full to recover that cluster with its users and permissions",
                     set_.summary.id, set_.source.title(), own.title());
    const bool is_import = is_partial() && request_.from_other;
    const bool recovers = is_own ? known.restoring && !(known.restoring->complete && is_partial())
                                 : is_successor || must_be_full || (is_empty && !is_import);
    if (must_be_full && !recovers)
      co_return fail(Code::kInvalidArgument,
                     "backup {} belongs to this running cluster, so a full restore is not needed; `kraken backup "
                     "restore` without --full adds what is missing",
                     set_.summary.id);
    is_rehearsal_ = known.restoring && known.restoring->is_rehearsal;
    if (recovers) {
      const State base = is_own ? known : State();
      co_return co_await plan_recovery(base);
    }
    if (!is_own && !request_.rights)
      KR_CO_CHECK(co_await job_.note("the images get this cluster's permissions; --rights adds the backup's"));
    co_return Result<>();
  }

  /// Continues the recovery in `known`, if there is one.
  net::Task<> plan_recovery(State known) {
    KR_CO_TRY(sets_, co_await location_.list());
    const auto readable = std::ranges::find_if(sets_, [](const Listed& one) { return one.set.has_value(); });
    const Set& newest = readable == sets_.end() ? set_ : *readable->set;
    KR_CO_TRY(const bool is_replacement, co_await has_replaced(job_, newest));
    lost_ms_ = newest.summary.finished_at * 1000;
    last_inherited_ =
        (known.restoring && !request_.take_over) || sets_.empty() ? known.last_inherited : sets_.front().id;
    recovery_ = known.restoring.value_or(Restoring{.since = unix_now(), .is_rehearsal = !is_replacement});
    if (request_.take_over) recovery_->is_rehearsal = false;
    if (std::exchange(recovery_->id, set_.summary.id) != set_.summary.id) recovery_->restored.clear();
    recovery_->knows_backends = set_.summary.knows_backends;
    recovery_->complete = false;
    is_rehearsal_ = recovery_->is_rehearsal;
    co_return Result<>();
  }

  const std::string& predecessor() const {
    return (location_.owner().cluster_id.empty() ? set_.source : location_.owner()).cluster_id;
  }

  /// Gives a selected repository its new name.
  Result<bool> select(Repository& repository) const {
    if (!re2::RE2::FullMatch(repository.str(), pattern_)) return false;
    const std::string& prefix = request_.as;
    KR_TRY(repository,
           Repository::parse(prefix + (prefix.empty() || prefix.ends_with('/') ? "" : "/") + repository.str()));
    return true;
  }

  /// Replaces the parts with ones that hold only what --repo and --as ask for.
  net::Task<> select() {
    if (!is_partial()) co_return Result<>();
    if (const auto valid = config::check_expression(pattern_.pattern()); !valid)
      co_return std::unexpected(valid.error().within("--repo"));
    PartWriter repositories(job_.spool_directory()), blobs(job_.spool_directory());
    DigestSet needed;
    KR_CO_CHECK(co_await job_.visit(contents_.repositories, [&](Records& records) -> Result<> {
      for (ManifestRecord& manifest : records.manifests) {
        KR_TRY(const bool is_selected, select(manifest.repository));
        if (!is_selected) continue;
        for (const Digest& digest : manifest.blobs()) needed.insert(digest);
        KR_CHECK(repositories.add(manifest));
      }
      for (TagRecord& tag : records.tags) {
        KR_TRY(const bool is_selected, select(tag.repository));
        if (is_selected) KR_CHECK(repositories.add(tag));
      }
      return {};
    }));
    needed.seal();
    KR_CO_CHECK(co_await job_.visit(contents_.blobs, [&](Records& records) -> Result<> {
      for (BlobRecord& blob : records.blobs) {
        for (Repository& repository : std::exchange(blob.repositories, {}))
          if (select(repository).value_or(false)) blob.repositories.push_back(repository);
        std::erase_if(blob.deleted_from,
                      [this](Repository one) { return !request_.as.empty() || !select(one).value_or(false); });
        if (needed.contains(blob.digest) || (blob.kept && !blob.repositories.empty())) KR_CHECK(blobs.add(blob));
      }
      return {};
    }));
    KR_CO_TRY(const Part selected_repositories, co_await job_.finish(repositories));
    KR_CO_TRY(const Part selected_blobs, co_await job_.finish(blobs));
    if (selected_blobs->size() == 0 && contents_.damage.empty())
      co_return fail(Code::kNotFound, "no repository in backup {} matches {}", set_.summary.id, pattern_.pattern());
    contents_.repositories = {selected_repositories};
    contents_.blobs = {selected_blobs};
    co_return Result<>();
  }

  /// A set without `knows_backends` lacks `has_access_control` and `has_configured_rules` too.
  bool records_access() const { return set_.summary.knows_backends; }
  bool was_closed() const {
    return set_.has_access_control || settings_.contains(metadata::kClosed.of()) ||
           (!records_access() && has_permissions(settings_));
  }

  /// Everything that can be refused before the first write.
  net::Task<> check() {
    if (contents_.lacks_blobs)
      co_return fail(Code::kCorrupt, "backup {} is damaged: {}. Restore another one", set_.summary.id,
                     fmt::join(contents_.damage, "; "));
    KR_CO_TRY(settings_, co_await read_settings(job_, contents_.settings));
    if (!job_.cluster.config.access.is_on() && was_closed())
      co_return fail(Code::kDenied,
                     "backup {} is of a cluster with access control, but this cluster would let anyone pull; set "
                     "`access.enabled: true` on its nodes, without `access.open`. You can open it after the restore",
                     set_.summary.id);
    KR_CO_TRY(const std::string ca,
              co_await job_.pool.run([this] { return Result<std::string>(ca_sha256(job_.cluster)); }));
    if (recovery_ && job_.cluster.label != kDrillLabel && !ca.empty() && ca != set_.ca_sha256)
      KR_CO_CHECK(
          co_await job_.note("ca.crt differs from that of the backup; agents that do not trust it must enroll again"));
    if (request_.skip_damaged) co_return Result<>();
    KR_CO_CHECK(co_await each_blob("checking blobs", &Restore::check_blob));
    co_return co_await report_damage();
  }

  net::Task<> report_damage() {
    if (damage_.blobs() > 0) {
      KR_CO_TRY(contents_.damage.emplace_back(), co_await damage_.report(job_, contents_.repositories));
    }
    if (contents_.damage.empty() || request_.skip_damaged) co_return Result<>();
    co_return fail(Code::kCorrupt, "backup {} is damaged: {}. --skip-damaged restores the rest", set_.summary.id,
                   fmt::join(contents_.damage, "; "));
  }

  net::Task<> begin() {
    if (!recovery_) co_return co_await job_.pause_deletion();  // blobs arrive long before their manifests
    KR_CO_CHECK(co_await update_state(client_, [this](State& known) {
      known.restoring = recovery_;
      known.last_inherited = last_inherited_;
      known.predecessor = predecessor();
      known.succeeded_at = set_.summary.finished_at;
      known.failure.reset();
      return true;
    }));
    co_return co_await for_each_index(client_.shards().count(), kRecordsAtOnce,
                                      [this](std::size_t i) { return raise_revisions(i); });
  }

  /// No shard commits a million entries a second, so this exceeds every revision of every earlier cluster.
  net::Task<> raise_revisions(std::size_t index) {
    const state::RaiseRevisions command{std::max(unix_now(), set_.summary.finished_at + 1) * 1'000'000};
    KR_CO_TRY(const auto outcome,
              co_await client_.propose_to(client_.shards().at(static_cast<std::uint32_t>(index)), command));
    co_return outcome.done() ? Result<>() : std::unexpected(error_of(outcome, "raising revisions"));
  }

  net::Task<> end() {
    constexpr std::size_t kPatternsMax = 16, kPatternBytesMax = 200;  // the state is one setting
    if (!recovery_) co_return co_await report_expiring();
    recovery_->complete = !is_partial();
    if (is_partial() && request_.as.empty() && contents_.damage.empty() && recovery_->restored.size() < kPatternsMax &&
        request_.repo.size() <= kPatternBytesMax)
      recovery_->restored.push_back(request_.repo);
    co_return co_await save_recovery();
  }

  net::Task<> save_recovery() {
    KR_CO_CHECK(co_await update_state(client_, [this](State& known) {
      known.restoring = recovery_;
      return !request_.dry_run;
    }));
    co_return Result<>();
  }

  /// Restored images keep their age, so retention may delete them again.
  net::Task<> report_expiring() {
    if (!job_.cluster.retention.has_rules()) co_return Result<>();
    std::map<metadata::ShardId, std::set<Repository>> restored;
    KR_CO_CHECK(co_await job_.visit(contents_.repositories, [&](const Records& records) {
      for (const ManifestRecord& one : records.manifests)
        restored[client_.shards().of(one.repository)].insert(one.repository);
      return Result<>();
    }));
    for (const auto& [shard, repositories] : restored) {
      KR_CO_TRY(const auto plan, co_await job_.cluster.retention.plan(shard));
      for (const upkeep::Going& going : plan.going) {
        if (!repositories.contains(going.repository)) continue;
        const std::string image =
            going.repository.str() + (going.tag ? ":" + going.tag->tag.str() : "@" + going.manifest.str());
        KR_CO_CHECK(co_await job_.emit("expiring", "retention will delete: " + image, {{"image", image}}));
      }
    }
    co_return Result<>();
  }

  /// A recovery merges each backup's settings once, so that a second restore undoes nothing that was revoked since.
  net::Task<> restore_settings() {
    if (!recovery_ || recovery_->settings_of == set_.summary.id) {
      if (request_.rights) KR_CO_CHECK(co_await add_missing_settings(job_, settings_));
      co_return Result<>();
    }
    const config::Access& access = job_.cluster.config.access;
    const bool are_lost = contents_.lacks_settings;
    const bool has_only_grants = access.is_on() && access.rules.empty();
    const std::string only_rules = metadata::kOnlyRules.of();
    const bool may_lack_rules = !records_access() && has_permissions(settings_) && !settings_.contains(only_rules);
    if (has_only_grants && (are_lost || set_.has_configured_rules || may_lack_rules))
      KR_CO_CHECK(
          co_await job_.note("the backup lacks rules that its cluster had, also for agents; set access.rules, or use "
                             "`kraken grant`"));
    if (has_only_grants && !are_lost) add_unstored_rules(set_, settings_);
    if (access.is_on() && (are_lost || set_.has_access_control)) settings_.emplace(only_rules, "");
    Settings base;
    if (recovery_->settings_of.empty() && settings_.contains(only_rules)) {
      KR_CO_TRY(base, co_await read_first_rules(job_));
    }
    if (const auto earlier = std::ranges::find(sets_, recovery_->settings_of, &Listed::id);
        earlier != sets_.end() && earlier->set && !are_lost) {
      if (earlier->id > set_.summary.id && is_partial()) co_return Result<>();  // one older image needs no older users
      KR_CO_TRY(const Contents loaded, co_await location_.load(*earlier->set, "settings"));
      KR_CO_TRY(base, co_await read_settings(job_, loaded.settings));
      if (has_only_grants) add_unstored_rules(*earlier->set, base);
    }
    KR_CO_CHECK(co_await merge_settings(job_, settings_, std::move(base)));
    if (!are_lost) recovery_->settings_of = set_.summary.id;
    co_return co_await save_recovery();
  }

  net::Task<> restore_catalog(CatalogWriter& catalog) {
    // Repositories that went first have been in use since, and not every delete leaves a trace.
    std::deque<re2::RE2> in_use;
    if (recovery_ && request_.as.empty() && !request_.overwrite)
      for (const std::string& pattern : recovery_->restored) in_use.emplace_back(pattern, re2::RE2::Quiet);
    const auto is_skipped = [&](const auto& record) {
      const std::optional<Digest> digest = record.digest;
      return (!record.deleted && digest && damage_.affects(*digest)) ||
             std::ranges::any_of(
                 in_use, [&](const re2::RE2& one) { return re2::RE2::FullMatch(record.repository.str(), one); });
    };
    KR_CO_CHECK(co_await job_.scan(contents_.repositories, [&](Records& records) {
      std::erase_if(records.manifests, is_skipped);
      std::erase_if(records.tags, is_skipped);
      return catalog.write(records);
    }));
    co_return co_await catalog.finish();
  }

  using BlobStep = net::Task<> (Restore::*)(const BlobRecord&);
  net::Task<> each_blob(std::string phase, BlobStep step) {
    job_.progress = {.phase = std::move(phase)};
    KR_CO_CHECK(co_await job_.scan(contents_.blobs, [&](Records& records) {
      return for_each_item(records.blobs, kBlobsAtOnce, [&](const BlobRecord& blob) {
        ++job_.progress.items;
        return (this->*step)(blob);
      });
    }));
    restored_.seal();
    co_return Result<>();
  }

  Result<> note_damage(const BlobRecord& blob, Result<> result) {
    if (result || !is_damage(result.error())) return result;
    damage_.add(blob.digest, result.error().code == Code::kNotFound ? "is missing" : "is corrupt");
    return {};
  }

  net::Task<> check_blob(const BlobRecord& blob) { co_return note_damage(blob, co_await location_.check_size(blob)); }

  /// The repository that an upload is for. Without one, every repository could read the blob.
  static std::optional<Repository> first_reader(const BlobRecord& blob) {
    if (blob.shared) return std::nullopt;
    return blob.repositories.empty() ? *Repository::parse("kraken/restored") : blob.repositories.front();
  }

  net::Task<> copy_blob(const BlobRecord& blob) {
    if (request_.dry_run) co_return co_await location_.check_size(blob);
    blobs::UploadHints hints{
        .digest = blob.digest, .bytes = blob.size, .repository = first_reader(blob), .is_kept = blob.kept};
    if (blob.piece_length != 0 && blob.piece_length % PieceSummer::kUnitBytes == 0)
      hints.piece_length = blob.piece_length;
    KR_CO_TRY(http::BodyReader reader, co_await location_.store().open(blob_key(blob.digest)));
    co_return co_await upload_blob(job_, std::move(reader), std::move(hints));
  }

  net::Task<> restore_blob(const BlobRecord& blob) {
    KR_CO_TRY(const bool is_corrupt, co_await copies_.is_corrupt(blob.digest));
    KR_CO_TRY(const bool has_files, co_await job_.cluster.blobs.placement.present(blob.digest));
    const bool is_present = has_files && !is_corrupt;
    if (!is_present) {
      if (const auto copied = co_await copy_blob(blob); !copied) co_return note_damage(blob, copied);
      ++blobs_;
      bytes_ += blob.size;
    }
    if (request_.dry_run) co_return Result<>();
    restored_.insert(blob.digest);
    for (const Repository& repository : blob.repositories)
      if (is_present || repository != first_reader(blob))
        KR_CO_CHECK(co_await client_.blobs.mount(repository, blob.digest));
    for (const Repository& repository : blob.deleted_from)
      if (recovery_)
        KR_CO_CHECK(co_await client_.propose(state::DeleteIn{blob.digest, repository, client_.options().grace}));
    if (blob.kept)
      KR_CO_CHECK(co_await client_.blobs.arrive(blob.digest, client_.new_mark(), std::nullopt, {.is_kept = true}));
    if (blob.cached && !is_present)
      KR_CO_CHECK(co_await client_.propose(state::Backed{blob.digest, std::string(state::kCacheMarker)}));
    co_return co_await reconnect_backends(blob);
  }

  /// A cluster may hold more than fits its disks, so an evicted blob must become evictable again during the restore.
  /// Writing a blob replaces nothing newer, but a rehearsal only reads.
  net::Task<> reconnect_backends(const BlobRecord& blob) {
    if (job_.cluster.backends == nullptr || blob.cached) co_return Result<>();
    std::set<std::string> written;
    for (const Repository& repository : blob.repositories) {
      if (blob.kept) KR_CO_CHECK(co_await job_.cluster.blobs.cache.plan_write_back(repository.str(), blob.digest));
      const backend::Place* const place = job_.cluster.backends->for_blobs(repository.str());
      if (!blob.evicted || place == nullptr || !place->is_durable() || !written.insert(place->name).second) continue;
      const auto found = co_await find_in_backend(blob, *place);
      if (!found && !is_rehearsal_)
        std::ignore = co_await job_.cluster.write_back(blob.digest, place->name);  // its image's task retries
    }
    co_return Result<>();
  }

  net::Task<> find_in_backend(const BlobRecord& blob, const backend::Place& place) {
    KR_CO_TRY(const auto own, co_await client_.blobs.get(blob.digest));
    if (own.row && std::ranges::binary_search(own.row->backends, place.name)) co_return Result<>();
    if (place.has_shadow) co_return fail(Code::kNotFound, "a read proves nothing about the shadow");
    const std::string key = place.layout.blob("", blob.digest);
    KR_CO_TRY(const auto object, co_await place.backend->stat(key));
    if (object.bytes != blob.size || object.digest != blob.digest)
      KR_CO_CHECK(co_await backend::check_stored(*place.backend, key, blob.size, blob.digest));
    co_return co_await blobs::note_source(place, client_, blob.digest);
  }

  /// An alias is permanent, so it is computed again.
  net::Task<> restore_alias(const AliasRecord& alias) {
    if (!restored_.contains(alias.content)) co_return Result<>();
    Sha512 hash;
    KR_CO_TRY(http::BodyReader reader, co_await read_blob(job_, alias.content));
    KR_CO_CHECK(co_await consume(job_, std::move(reader), [&](std::string_view chunk) {
      hash.update(chunk);
      return Result<>();
    }));
    const DigestName name = hash.finish();
    if (name.key() != alias.key) co_return co_await job_.note("ignored a wrong SHA-512 name of " + alias.content.str());
    co_return co_await metadata::put_alias(client_, name, alias.content);
  }

  Job& job_;
  const Location& location_;
  const Set& set_;
  Contents contents_;
  metadata::Client& client_ = job_.metadata;
  const Request& request_ = job_.request;
  const re2::RE2 pattern_{request_.repo.empty() ? ".*" : request_.repo, re2::RE2::Quiet};
  bool is_rehearsal_ = false;
  std::optional<Restoring> recovery_;  // none: a restore into a live cluster, which has no use for the next three
  std::vector<Listed> sets_;
  std::string last_inherited_;
  std::uint64_t lost_ms_ = 0;
  Settings settings_;
  CopyChecker copies_{job_};
  Damage damage_;
  DigestSet restored_;
  std::uint64_t blobs_ = 0, bytes_ = 0;
};

}  // namespace

net::Task<RestoreResult> restore_contents(Job& job, const Location& location, const Set& set, Contents contents,
                                          bool must_be_full) {
  Restore restoring(job, location, set, std::move(contents));
  co_return co_await restoring.run(must_be_full);
}

net::Task<RestoreResult> restore(Job& job) {
  KR_CO_TRY(const Location location, co_await Location::open(job, Location::Access::kRead));
  KR_CO_TRY(const Set set, co_await location.select());
  KR_CO_TRY(Contents contents, co_await location.load(set));
  co_return co_await restore_contents(job, location, set, std::move(contents), job.request.full);
}

}  // namespace kraken::backup

#include <re2/re2.h>

#include "src/backup/catalog_writer.h"
#include "src/backup/content.h"
#include "src/backup/damage.h"
#include "src/backup/operations.h"
#include "src/backup/state.h"
#include "src/metadata/aliases.h"
#include "src/metadata/settings.h"
#include "src/tasks/retention.h"
#include "storage/backend/backends.h"

namespace kraken::backup {
namespace {

namespace state = metadata::state;

/// Whether clients have pushed no tag. Deployment tools push to kraken/.
net::Task<bool> is_unused(metadata::Client& client) {
  metadata::RepositoriesPage page;
  do {
    KR_CO_TRY(page,
              co_await client.list_repositories(page.more ? page.repositories.back().str() : "", state::kPageMax));
    for (const Repository& repository : page.repositories) {
      if (repository.str().starts_with("kraken/")) continue;
      metadata::TagsPage tags;
      do {
        KR_CO_TRY(tags,
                  co_await client.list_tags(repository, tags.more ? tags.tags.back().tag.str() : "", state::kPageMax));
        if (std::ranges::any_of(tags.tags, [](const auto& tag) { return !tag.row.provenance.is_imported(); }))
          co_return false;
      } while (tags.more && !tags.tags.empty());
    }
  } while (page.more && !page.repositories.empty());
  co_return true;
}

class Restore {
 public:
  Restore(Job& job, const Location& location, const Set& set, Contents contents)
      : job_(job), location_(location), set_(set), contents_(std::move(contents)) {}

  net::Task<Json> run(bool must_be_full) {
    KR_CO_CHECK(client_.require_version(3, "restoring a backup"));
    KR_CO_CHECK(co_await choose_mode(must_be_full));
    KR_CO_CHECK(co_await select());
    KR_CO_CHECK(co_await check());
    if (!request_.dry_run) KR_CO_CHECK(co_await begin());
    KR_CO_CHECK(co_await job_.scan(contents_.settings, [this](Records& records) {
      return for_each_item(records.settings, kRecordsAtOnce,
                           [this](const auto& setting) { return restore_setting(setting); });
    }));
    KR_CO_CHECK(co_await each_blob("restoring blobs", &Restore::restore_blob));
    KR_CO_CHECK(co_await report_damage());
    KR_CO_CHECK(co_await job_.scan(contents_.aliases, [this](Records& records) {
      return for_each_item(records.aliases, kBlobsAtOnce, [this](const auto& alias) { return restore_alias(alias); });
    }));

    job_.progress = {.phase = "restoring manifests and tags"};
    CatalogWriter catalog(job_, is_full_);
    KR_CO_CHECK(co_await job_.scan(contents_.repositories, [&](Records& records) {
      std::erase_if(records.manifests, [&](const auto& one) { return !one.deleted && damage_.affects(one.digest); });
      std::erase_if(records.tags,
                    [&](const auto& one) { return !one.deleted && one.digest && damage_.affects(*one.digest); });
      return catalog.write(records);
    }));
    if (!request_.dry_run) KR_CO_CHECK(co_await end());
    co_return Json{{"id", set_.summary.id},
                   {"cluster", own_marker(job_.cluster).title()},
                   {"full", is_full_},
                   {"tags", catalog.tags},
                   {"manifests", catalog.manifests},
                   {"blobs", blobs_},
                   {"copied_bytes", bytes_},
                   {"overwritten", catalog.overwritten},
                   {"conflicts", catalog.conflicts},
                   {"problems", contents_.damage}};
  }

 private:
  bool is_partial() const { return !request_.repo.empty() || !request_.as.empty(); }

  net::Task<> choose_mode(bool must_be_full) {
    if (must_be_full && is_partial()) co_return fail(Code::kInvalidArgument, "--full excludes --repo and --as");
    const Marker own = own_marker(job_.cluster);
    KR_CO_TRY(const State known, co_await read_state(client_));
    KR_CO_TRY(const bool is_empty, co_await is_unused(client_));
    const bool is_own = set_.source.cluster_id == own.cluster_id || predecessor() == own.cluster_id ||
                        predecessor() == known.predecessor;
    if (!is_own && !is_empty && !request_.from_other)
      co_return fail(
          Code::kInvalidArgument,
          "backup {} is of cluster {}, and this cluster, {}, already has images; pass --from-other to add to them",
          set_.summary.id, set_.source.title(), own.title());
    is_full_ = !is_partial() && (is_own ? known.restoring.has_value() : is_empty || must_be_full);
    if (must_be_full && !is_full_)
      co_return fail(Code::kInvalidArgument,
                     "backup {} belongs to this running cluster, so a full restore is not needed; `kraken backup "
                     "restore` without --full adds what is missing",
                     set_.summary.id);
    if (!is_full_ && !request_.rights) contents_.settings.clear();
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
    if (!pattern_.ok())
      co_return fail(Code::kInvalidArgument, "--repo is not a regular expression: {}", pattern_.error());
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

  /// Everything that can be refused before the first write.
  net::Task<> check() {
    if (std::ranges::any_of(contents_.damage, [](const std::string& text) { return text.starts_with("blobs"); }))
      co_return fail(Code::kCorrupt, "backup {} is damaged: {}. Restore another one", set_.summary.id,
                     fmt::join(contents_.damage, "; "));
    KR_CO_CHECK(co_await job_.visit(contents_.settings, [&](const Records& records) -> Result<> {
      const auto is_permission = [](const auto& one) {
        return one.name.starts_with("access/") && !one.name.starts_with("access/revoked-");
      };
      if (job_.cluster.config.access.is_on() || std::ranges::none_of(records.settings, is_permission)) return {};
      return fail(
          Code::kDenied,
          "backup {} has users and permissions, but this cluster would let anyone pull; set `access.enabled: true`",
          set_.summary.id);
    }));
    KR_CO_TRY(const std::string ca,
              co_await job_.pool.run([this] { return Result<std::string>(ca_sha256(job_.cluster)); }));
    if (is_full_ && !ca.empty() && ca != set_.ca_sha256)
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
    if (!is_full_) co_return co_await job_.pause_deletion();  // blobs arrive long before their manifests
    KR_CO_CHECK(co_await update_state(client_, [this](State& known) {
      known.restoring = Restoring{.id = set_.summary.id, .since = unix_now()};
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
    if (!is_full_) co_return co_await report_expiring();
    KR_CO_CHECK(co_await update_state(
        client_, [](State& known) { return known.restoring && !std::exchange(known.restoring->complete, true); }));
    co_return Result<>();
  }

  /// Restored images keep their age, so retention may delete them again.
  net::Task<> report_expiring() {
    if (job_.cluster.config.retention.empty()) co_return Result<>();
    std::map<metadata::ShardId, std::set<Repository>> restored;
    KR_CO_CHECK(co_await job_.visit(contents_.repositories, [&](const Records& records) {
      for (const ManifestRecord& one : records.manifests)
        restored[client_.shards().of(one.repository)].insert(one.repository);
      return Result<>();
    }));
    for (const auto& [shard, repositories] : restored) {
      KR_CO_TRY(const auto plan, co_await job_.cluster.retention.plan(shard));
      for (const tasks::Going& going : plan.going) {
        if (!repositories.contains(going.repository)) continue;
        const std::string image =
            going.repository.str() + (going.tag ? ":" + going.tag->tag.str() : "@" + going.manifest.str());
        KR_CO_CHECK(co_await job_.emit("expiring", "retention will delete: " + image, {{"image", image}}));
      }
    }
    co_return Result<>();
  }

  /// A setting that the cluster has is newer, and stays.
  net::Task<> restore_setting(const SettingRecord& setting) {
    constexpr std::string_view kUserPrefix = "access/user/";
    if (!is_saved_setting(setting.name)) co_return Result<>();
    if (!request_.dry_run) {
      KR_CO_TRY(const auto written, co_await metadata::put_setting(client_, {setting.name, setting.value, 0}));
      if (!written) co_return Result<>();
    }
    if (!setting.name.starts_with(kUserPrefix)) co_return Result<>();
    const std::string user = setting.name.substr(kUserPrefix.size());
    co_return co_await job_.emit("user", "user: " + user, {{"user", user}});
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
    KR_CO_TRY(Stream stream, co_await location_.store().open(blob_key(blob.digest)));
    co_return co_await upload_blob(job_, std::move(stream), std::move(hints));
  }

  net::Task<> restore_blob(const BlobRecord& blob) {
    KR_CO_TRY(const bool is_present, co_await job_.cluster.blobs.present(blob.digest));
    if (!is_present) {
      if (const auto copied = co_await copy_blob(blob); !copied) co_return note_damage(blob, copied);
      ++blobs_;
      bytes_ += blob.size;
    }
    if (request_.dry_run) co_return Result<>();
    restored_.insert(blob.digest);
    for (const Repository& repository : blob.repositories)
      if (is_present || repository != first_reader(blob)) KR_CO_CHECK(co_await client_.mount(repository, blob.digest));
    for (const Repository& repository : blob.deleted_from)
      if (is_full_)
        KR_CO_CHECK(co_await client_.propose(state::DeleteIn{blob.digest, repository, client_.options().grace}));
    if (blob.kept) KR_CO_CHECK(co_await client_.arrive(blob.digest, client_.new_mark(), std::nullopt, true));
    if (blob.cached && !is_present)
      KR_CO_CHECK(co_await client_.propose(state::Backed{blob.digest, std::string(state::kCacheMarker)}));
    co_return co_await reconnect_backends(blob);
  }

  /// A cluster may hold more than fits its disks, so an evicted blob must become evictable again during the restore.
  /// Writing a blob replaces nothing newer.
  net::Task<> reconnect_backends(const BlobRecord& blob) {
    if (job_.cluster.backends == nullptr || blob.cached) co_return Result<>();
    std::set<std::string> written;
    for (const Repository& repository : blob.repositories) {
      if (blob.kept) KR_CO_CHECK(co_await job_.cluster.blobs.plan_write_back(repository.str(), blob.digest));
      const backend::Place* const place = job_.cluster.backends->for_blobs(repository.str());
      if (!blob.evicted || place == nullptr || !place->is_durable() || !written.insert(place->name).second) continue;
      std::ignore = co_await job_.cluster.write_back(blob.digest, place->name);  // its image's task retries
    }
    co_return Result<>();
  }

  /// An alias is permanent, so it is computed again.
  net::Task<> restore_alias(const AliasRecord& alias) {
    if (!restored_.contains(alias.content)) co_return Result<>();
    Sha512 hash;
    KR_CO_TRY(Stream stream, co_await read_blob(job_, alias.content));
    KR_CO_CHECK(co_await consume(job_, std::move(stream), [&](std::string_view chunk) {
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
  bool is_full_ = false;
  Damage damage_;
  DigestSet restored_;
  std::uint64_t blobs_ = 0, bytes_ = 0;
};

}  // namespace

net::Task<Json> restore_contents(Job& job, const Location& location, const Set& set, Contents contents,
                                 bool must_be_full) {
  Restore restoring(job, location, set, std::move(contents));
  co_return co_await restoring.run(must_be_full);
}

net::Task<Json> restore(Job& job) {
  KR_CO_TRY(const Location location, co_await Location::open(job, Location::Access::kRead));
  KR_CO_TRY(const Set set, co_await location.select());
  KR_CO_TRY(Contents contents, co_await location.load(set));
  co_return co_await restore_contents(job, location, set, std::move(contents), job.request.full);
}

}  // namespace kraken::backup

#include "src/node/backup/backend_survey.h"

#include "src/core/manifest.h"
#include "src/node/backup/stream.h"
#include "src/node/catalog/backends/backend_importer.h"
#include "src/node/catalog/backends/backend_names.h"
#include "src/node/catalog/lookup.h"
#include "src/node/metadata/image.h"
#include "src/node/metadata/settings.h"
#include "storage/backend/backends.h"

namespace kraken::backup {
namespace {

using catalog::Intent;

constexpr std::size_t kNamesPerPage = 1000, kRepositoriesPerPage = 100;
constexpr std::size_t kRepositoriesAtOnce = 4, kImportsAtOnce = 8;
constexpr std::uint64_t kRecentSeconds = 3600;

auto surveyed_setting(const std::string& backend) { return metadata::kSurveyedBackends.of(Digest::of(backend).hex()); }

class Surveyor {
 public:
  Surveyor(Job& job, const backend::Place& place, PartWriter& tags, PartWriter& aliases)
      : job_(job), place_(place), tags_(tags), aliases_(aliases) {}

  /// Fails if the backend cannot be listed.
  net::Task<> run() {
    job_.progress = {.phase = "listing " + place_.title()};
    for (std::string after;;) {
      KR_CO_TRY(auto names, co_await catalog::repositories_in(place_, after, kRepositoriesPerPage));
      KR_CO_CHECK(co_await for_each_item(names, kRepositoriesAtOnce,
                                         [this](const std::string& name) { return visit_repository(name); }));
      if (names.size() < kRepositoriesPerPage) break;
      after = names.back();
    }
    if (place_.keeps_blobs) KR_CO_CHECK(co_await each_name(place_.layout.aliases(), {}, &Surveyor::visit_alias));
    co_return Result<>();
  }

  std::uint64_t skipped = 0;  // names that could not be imported

 private:
  using Visit = net::Task<> (Surveyor::*)(Repository, std::string name);
  static constexpr int kFailuresInRowMax = 100;  // after which the backend counts as down

  net::Task<> each_name(std::string prefix, Repository repository, Visit visit) {
    for (std::string after;;) {
      auto names = co_await place_.backend->names(prefix, after, kNamesPerPage);
      if (!names) co_return names.error().code == Code::kNotFound ? Result<>() : std::unexpected(names.error());
      KR_CO_CHECK(co_await for_each_item(*names, kImportsAtOnce,
                                         [&](const std::string& name) { return try_visit(visit, repository, name); }));
      if (names->size() < kNamesPerPage) co_return Result<>();
      after = names->back();
    }
  }

  /// One corrupt object must not keep the other images out.
  net::Task<> try_visit(Visit visit, Repository repository, std::string name) {
    auto done = co_await (this->*visit)(repository, name);
    if (!done && done.error().code != Code::kCancelled) done = co_await (this->*visit)(repository, name);
    ++job_.progress.items;
    failures_in_row_ = done ? 0 : failures_in_row_ + 1;
    if (done || done.error().code == Code::kCancelled) co_return done;
    ++skipped;
    if (failures_in_row_ >= kFailuresInRowMax) co_return done;
    const std::string image = repository.str() + (visit == &Surveyor::visit_tag ? ":" : "@sha256:") + name;
    KR_CO_CHECK(co_await job_.note(fmt::format("cannot read {}: {}", image, done.error().detail)));
    co_return co_await job_.emit("affected", "affected: " + image, {{"image", image}});
  }

  net::Task<> visit_repository(std::string name) {
    KR_CO_TRY(const Repository repository, Repository::parse(name));
    if (place_.keeps_tags)
      KR_CO_CHECK(co_await each_name(place_.layout.tags(repository), repository, &Surveyor::visit_tag));
    if (job_.cluster.backends->for_blobs(name) != &place_) co_return Result<>();
    co_return co_await each_name(place_.layout.manifest_links(repository) + "sha256/", repository,
                                 &Surveyor::visit_link);
  }

  net::Task<> visit_tag(Repository repository, std::string name) {
    const auto tag = TagName::parse(name);
    if (!tag || job_.cluster.backends->for_tag(repository, *tag) != &place_) co_return Result<>();
    KR_CO_TRY(auto found, co_await client_.tags.get(repository, *tag));
    if (found.tombstone || (found.row && !found.row->provenance.is_imported())) {
      // Write-back does this too, but may not have run yet.
      if (found.tombstone || found.row->provenance.time_ms / 1000 + kRecentSeconds > unix_now()) {
        const auto imported = co_await job_.cluster.catalog.importer()->history({repository, *tag});
        if (!imported && imported.error().code == Code::kCancelled) co_return imported;
      }
      co_return Result<>();
    }
    KR_CO_TRY(found, co_await job_.cluster.catalog.importer()->tag(repository, *tag, found, Intent::kChange));
    if (!found.row) co_return Result<>();
    const Digest digest = found.row->digest;
    if (found.row->revision != 0) co_return co_await import_image(repository, digest);
    co_return co_await write([&]() -> Result<> {
      KR_CHECK(tags_.add(ManifestRecord{.repository = repository, .digest = digest, .imported = true}));
      return tags_.add(TagRecord{.repository = repository, .tag = *tag, .digest = digest});
    });
  }

  net::Task<> visit_link(Repository repository, std::string hex) {
    const auto digest = Digest::from_hex(hex);
    if (!digest) co_return Result<>();
    KR_CO_TRY(const auto known, co_await client_.manifests.get(repository, *digest));
    if (known.tombstone || (known.row && !known.row->push.is_import())) co_return Result<>();
    if (!known.row) {  // a file system keeps the directory of a deleted link
      KR_CO_TRY(const bool is_linked, co_await place_.has(place_.layout.manifest_link(repository, *digest)));
      if (!is_linked) co_return Result<>();
    }
    co_return co_await import_image(repository, *digest);
  }

  net::Task<> import_image(Repository repository, Digest digest) {
    KR_CO_TRY(const auto found,
              co_await catalog::find_manifest(job_.cluster.catalog, repository, digest, Intent::kChange, true));
    if (found.row && Manifest::is_index_type(found.row->media_type))
      KR_CO_CHECK(co_await catalog::parts_of(job_.cluster.catalog, repository, digest));
    co_return Result<>();
  }

  net::Task<> visit_alias(Repository, std::string hex) {
    const auto key = Digest::from_hex(hex);
    if (!key) co_return Result<>();
    const auto content = co_await place_.link(place_.layout.aliases() + hex);
    if (!content) co_return is_damage(content.error()) ? Result<>() : std::unexpected(content.error());
    co_return co_await write([&] { return aliases_.add(AliasRecord{*key, *content}); });
  }

  net::Task<> write(std::function<Result<>()> work) {
    KR_CO_TRY(const auto turn, co_await writing_.acquire(std::chrono::hours(1)));
    co_return co_await job_.compute(std::move(work));
  }

  Job& job_;
  metadata::Client& client_ = job_.metadata;
  const backend::Place& place_;
  PartWriter& tags_;
  PartWriter& aliases_;
  net::Semaphore writing_{1, kRecordsAtOnce};
  int failures_in_row_ = 0;
};

net::Task<> survey_one(Job& job, const backend::Place& place, Surveyor& surveyor, BackendGaps& gaps) {
  const auto listed = co_await surveyor.run();
  if (!listed && listed.error().code == Code::kCancelled) co_return listed;
  if (listed && surveyor.skipped == 0) co_return co_await mark_surveyed(job.metadata, place.name);
  gaps.depends_on.insert(place.title());
  KR_CO_TRY(const auto mark, co_await job.metadata.settings().get(surveyed_setting(place.name)));
  if (!mark.exists() || surveyor.skipped > 0) gaps.misses_images = true;
  if (!listed) KR_CO_CHECK(co_await job.note(fmt::format("cannot list {}: {}", place.title(), listed.error().detail)));
  co_return Result<>();
}

}  // namespace

net::Task<Survey> survey_backends(Job& job, bool reads, BackendGaps& gaps) {
  PartWriter tags(job.spool_directory()), aliases(job.spool_directory());
  if (job.cluster.backends != nullptr) {
    for (const auto& place : job.cluster.backends->places()) {
      if (!place->is_written) continue;
      Surveyor surveyor(job, *place, tags, aliases);
      if (reads) {
        KR_CO_CHECK(co_await survey_one(job, *place, surveyor, gaps));
      } else {
        gaps.depends_on.insert(place->title());
      }
    }
  }
  Survey survey;
  KR_CO_TRY(survey.tags, co_await job.finish(tags));
  KR_CO_TRY(survey.aliases, co_await job.finish(aliases));
  co_return survey;
}

net::Task<> mark_surveyed(metadata::Client& metadata, std::string backend) {
  KR_CO_CHECK(co_await metadata.settings().put(surveyed_setting(backend), backend, 0));
  co_return Result<>();
}

}  // namespace kraken::backup

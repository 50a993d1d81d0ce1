#include "src/node/upkeep/backend_repair.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/base/log.h"
#include "src/net/parallel.h"
#include "src/node/catalog/lookup.h"
#include "src/node/metadata/image.h"
#include "src/node/metadata/pages.h"
#include "src/node/upkeep/write_back.h"
#include "storage/backend/backends.h"

namespace kraken::upkeep {
namespace {

constexpr std::size_t kRepairsAtOnce = 16;
constexpr std::uint32_t kRepairPage = 500;

}  // namespace

net::Task<> BackendRepair::start(jobs::Runner& runner, std::string by, bool dry_run) {
  if (last_ && last_->record.is_active()) co_return fail(Code::kConflict, "a backend repair is already running");
  const jobs::Record record{.kind = "backend-repair", .by = std::move(by), .dry_run = dry_run};
  KR_CO_TRY(last_, co_await runner.submit(record, std::bind_front(&BackendRepair::run, this)));
  co_return Result<>();
}

bool BackendRepair::has_backends() const { return backends_.is_used(); }

net::Task<std::string> BackendRepair::status() const {
  jobs::Record record = last_ ? last_->record : jobs::Record();
  nlohmann::json out{{"job", record.id}, {"running", last_ && record.is_active()}, {"error", record.error}};
  for (const char* name : {"blobs", "blobs_lost", "tags", "tags_missing"}) out[name] = record.counts[name];
  co_return out.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

net::Task<void> BackendRepair::run(jobs::Run& run) {
  const bool dry_run = run.record.dry_run;
  // What blobs were lost first: a tag's task then writes them again.
  auto done = co_await compare_blobs(dry_run);
  if (done) done = co_await compare_tags(dry_run);
  if (done) done = co_await compare_untagged(dry_run);
  log::info("tasks.backends_compared", "blobs={} lost={} tags={} missing={} dry_run={} error=\"{}\"", count("blobs"),
            count("blobs_lost"), count("tags"), count("tags_missing"), dry_run, done ? "" : done.error().detail);
  co_return done;
}

net::Task<BackendRepair::Looked> BackendRepair::look(Digest digest, metadata::BlobRow row) {
  for (const std::string& name : row.backends) {
    const backend::Place* const place = backends_.named(name);
    if (place == nullptr) continue;
    const auto object = co_await place->backend->stat(place->layout.blob("", digest));
    if (!object && object.error().code != Code::kNotFound)
      co_return std::unexpected(Error(object.error()).within(place->title()));
    if (!object || object->bytes != row.size) co_return Looked{.digest = digest, .lost_by = name};
  }
  co_return Looked{.digest = digest, .lost_by = {}};
}

net::Task<void> BackendRepair::compare_blobs(bool dry_run) {
  for (std::uint32_t i = 0; i < metadata_.shards().count(); ++i) {
    const metadata::state::ListBlobs all{.after = std::nullopt, .limit = kRepairPage};
    for (metadata::Pages pages(metadata_, metadata_.shards().at(i), all, metadata::Read::kLinearizable);
         pages.has_next();) {
      KR_CO_TRY(const auto page, co_await pages.next());
      std::vector<net::Task<Looked>> looks;
      for (const metadata::state::NamedBlob& blob : page.blobs)
        if (blob.row.readable() && !blob.row.backends.empty()) looks.push_back(look(blob.digest, blob.row));
      KR_CO_CHECK(last_->check());
      const auto looked = co_await net::parallel(std::move(looks), kRepairsAtOnce);
      for (const auto& one : looked) {
        if (!one) co_return std::unexpected(one.error());
        if (one->lost_by.empty()) continue;
        ++count("blobs_lost");
        if (!dry_run) KR_CO_CHECK(co_await metadata_.blobs.unbacked(one->digest, one->lost_by));
      }
      count("blobs") += looked.size();
    }
  }
  co_return Result<>();
}

net::Task<void> BackendRepair::compare_tag(Repository repository, metadata::state::NamedTag tag, bool dry_run) {
  const backend::Place* const place = backends_.for_tag(repository, tag.tag);
  const backend::Place* const blobs = backends_.for_blobs(repository.str());
  const bool is_written = (place != nullptr && place->is_written) || (blobs != nullptr && blobs->is_written);
  if (!is_written || tag.row.provenance.is_cached()) co_return Result<>();
  ++count("tags");
  // The backend may have a newer value, which must not be overwritten.
  if (tag.row.provenance.is_imported() && place != nullptr) {
    const auto named = co_await place->tag(repository, tag.tag);
    if (named && *named != tag.row.digest) co_return Result<>();
  }
  KR_CO_TRY(bool is_missing, co_await is_unrecorded(repository, tag.row.digest));
  if (!is_missing && place != nullptr && place->is_written) {
    const auto named = co_await place->tag(repository, tag.tag);
    if (!named && named.error().code != Code::kNotFound && named.error().code != Code::kCorrupt)
      co_return std::unexpected(Error(named.error()).within(place->title()));
    is_missing = !named || *named != tag.row.digest;
  }
  // Somewhere below any tag may be what was lost, and its task costs little where nothing is.
  const bool any_lost = count("blobs_lost") > 0;
  if (is_missing) ++count("tags_missing");
  if ((!is_missing && !any_lost) || dry_run) co_return Result<>();
  co_return co_await add_task(std::move(repository), tag, tag.row.digest);
}

net::Task<bool> BackendRepair::is_unrecorded(Repository repository, Digest manifest) {
  const backend::Place* const blobs = backends_.for_blobs(repository.str());
  if (blobs == nullptr || !blobs->is_written) co_return false;
  KR_CO_TRY(auto parts, co_await catalog::parts_of(catalog_, repository, manifest));
  for (const auto& [digest, row] : parts.manifests) {
    if (row.provenance.is_cached()) co_return false;
    parts.blobs.push_back(digest);
    // A manifest without a recorded origin may have been written back without its links, referrer entry or alias.
    if (!row.provenance.is_recorded()) {
      KR_CO_TRY(const bool is_linked, co_await has_links(*blobs, repository, {digest, row}));
      if (!is_linked) co_return true;
    }
  }
  for (const Digest& digest : parts.blobs) {
    KR_CO_TRY(const auto found, co_await metadata_.blobs.get(digest));
    if (found.readable() && !std::ranges::binary_search(found.row->backends, blobs->name)) co_return true;
  }
  co_return false;
}

net::Task<bool> BackendRepair::has_links(const backend::Place& place, Repository repository,
                                         metadata::ImageParts::Part manifest) {
  const auto& [digest, row] = manifest;
  std::vector<std::string> keys;
  if (!place.has_shadow) keys.push_back(place.layout.manifest_link(repository, digest));
  if (row.subject) keys.push_back(place.layout.referrers(repository, *row.subject) + digest.hex());
  auto text = co_await catalog_.read_body(repository, digest);
  if (!text) co_return false;  // its write-back task reports why
  KR_CO_TRY(const auto names, co_await metadata::sha512_names(metadata_, *std::move(text), row.media_type));
  for (const auto& [content, name] : names) keys.push_back(place.layout.alias(name));
  for (const std::string& key : keys) {
    KR_CO_TRY(const bool exists, co_await place.has(key));
    if (!exists) co_return false;
  }
  co_return true;
}

net::Task<void> BackendRepair::add_task(Repository repository, std::optional<metadata::state::NamedTag> tag,
                                        Digest manifest) {
  metadata::state::TaskRow task;
  task.kind = metadata::state::TaskKind::kWriteBackTag;
  task.repository = repository;
  if (tag) {
    task.tag = tag->tag;
    task.tag_revision = tag->row.revision;
    task.target = kOnceMore;
  } else {
    task.manifest = manifest;
  }
  co_return co_await metadata_.tasks.add(metadata_.shards().of(repository), std::move(task));
}

net::Task<void> BackendRepair::compare_untagged(bool dry_run) {
  const bool any_lost = count("blobs_lost") > 0;
  for (std::uint32_t i = 0; i < metadata_.shards().count(); ++i) {
    const metadata::state::ListUntagged all{.after = std::nullopt, .limit = kRepairPage};
    for (metadata::Pages pages(metadata_, metadata_.shards().at(i), all, metadata::Read::kLinearizable);
         pages.has_next();) {
      KR_CO_TRY(const auto page, co_await pages.next());
      for (const metadata::state::NamedManifest& one : page.manifests) {
        KR_CO_TRY(const bool is_missing, co_await is_unrecorded(one.repository, one.manifest));
        KR_CO_CHECK(last_->check());
        ++count("tags");
        if (is_missing) ++count("tags_missing");
        if ((is_missing || any_lost) && !dry_run)
          KR_CO_CHECK(co_await add_task(one.repository, std::nullopt, one.manifest));
      }
    }
  }
  co_return Result<>();
}

net::Task<void> BackendRepair::compare_tags(bool dry_run) {
  for (std::string last_repository;;) {
    KR_CO_TRY(const auto repositories, co_await metadata_.tags.list_repositories(last_repository, kRepairPage));
    for (const Repository& repository : repositories.repositories) {
      for (auto pages = tag_pages(metadata_, repository, kRepairPage); pages.has_next();) {
        KR_CO_TRY(const auto page, co_await pages.next());
        KR_CO_CHECK(last_->check());
        std::vector<net::Task<void>> tags;
        for (const auto& tag : page.tags) tags.push_back(compare_tag(repository, tag, dry_run));
        const auto compared = co_await net::parallel(std::move(tags), kRepairsAtOnce);
        for (const auto& one : compared)
          if (!one) co_return one;
      }
    }
    if (!repositories.more || repositories.repositories.empty()) co_return Result<>();
    last_repository = repositories.repositories.back().str();
  }
}

}  // namespace kraken::upkeep

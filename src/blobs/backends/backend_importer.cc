#include "src/blobs/backends/backend_importer.h"

#include <fmt/ranges.h>

#include "src/base/log.h"
#include "src/blobs/backends/backend_versions.h"
#include "src/blobs/backends/proof.h"
#include "src/blobs/backends/stall_watch.h"
#include "src/blobs/upkeep/evictable.h"
#include "src/metadata/aliases.h"
#include "src/metadata/image.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"

namespace kraken::blobs {
namespace {

using namespace std::chrono_literals;
using metadata::Intent;
using metadata::TagFound;

constexpr Duration kFoundTtl = 1min;
constexpr Duration kMissingTtl = 15s;
constexpr Duration kLookupTimeout = 2800ms;
constexpr Duration kReadPatience = 300ms;  // agents wait less than a second for a tag
/// Shorter than a tombstone outlives the backend's delete, so that a slow import cannot bring a tag back.
constexpr Duration kImportTimeout = 20s;
/// How long a lookup in a writable backend may run, and its result be used. Both count against the tombstone too.
constexpr Duration kLateLookup = 15s;
constexpr Duration kUpstreamLookupMax = 10min;  // its `timeout` normally ends it sooner
constexpr Duration kScanTimeout = 1h;
constexpr Duration kReferrersPatience = 5s;
constexpr std::size_t kScanPage = 1000;
constexpr std::size_t kImportsAtOnce = 8;

std::unexpected<Error> as_outage(Error error) {
  if (error.code != Code::kNotFound && error.code != Code::kCancelled) error.code = Code::kUnavailable;
  return std::unexpected(std::move(error));
}

metadata::Provenance imported_from(const backend::Place* place) {
  return {.origin = place != nullptr && !place->is_written ? metadata::Origin::kCached : metadata::Origin::kAdopted};
}

TagFound uncommitted(const backend::Place& place, const std::optional<Digest>& digest) {
  TagFound found;
  if (digest) found.row = metadata::TagRow{.digest = *digest, .provenance = imported_from(&place)};
  return found;
}

}  // namespace

net::Task<> BackendImporter::share(std::string key, Work work, Duration patience, Duration timeout) {
  Runs::Work bounded = [work = std::move(work), timeout](const std::shared_ptr<Run>&) {
    return net::with_deadline(timeout, work());
  };
  return runs_.join(scope_, "import of " + key, std::move(bounded), patience);
}

net::Task<TagFound> BackendImporter::tag(Repository repository, TagName tag, TagFound known, Intent intent) {
  const backend::Place* const place = backends_.for_tag(repository, tag);
  if (place == nullptr) co_return known;
  const QualifiedTag name{repository, tag};
  const auto current = known.row ? std::optional(known.row->digest) : std::nullopt;
  if (const auto recent = resolved_.find(name.str(), system_clock().wall());
      recent && intent == Intent::kRead && *recent == current)
    co_return known;
  KR_CO_TRY(const auto digest, co_await resolve(*place, name, current, intent));
  if (digest == current) co_return known;

  const auto expect = known.row ? metadata::Expectation::at(known.row->revision) : metadata::Expectation::absent();
  const Duration patience = intent == Intent::kRead && !current ? kReadPatience
                            : current                           ? kLookupTimeout
                                                                : kImportTimeout;
  const auto committed =
      co_await share(name.str(), [=, this] { return commit_tag(name, digest, expect); }, patience, kImportTimeout);
  if (committed) {
    KR_CO_TRY(TagFound found, co_await metadata_.get_tag(repository, tag));
    if (found.row || found.tombstone || !digest || !current) co_return found;
    // The old value has expired meanwhile, so the commit was refused.
    co_return co_await this->tag(std::move(repository), std::move(tag), std::move(found), Intent::kChange);
  }
  if (committed.error().code != Code::kPending)
    log::info("blobs.tag_not_noted", "tag={} error=\"{}\"", name.str(), committed.error().detail);
  if (current) co_return known;
  // Uber Kraken's tags may point to any blob. Those are served without a row.
  if (intent == Intent::kRead || committed.error().code == Code::kNotFound) co_return uncommitted(*place, digest);
  co_return as_outage(committed.error());
}

net::Task<> BackendImporter::refresh(QualifiedTag name) {
  const backend::Place* const place = backends_.for_tag(name.repository, name.tag);
  if (place == nullptr) co_return Result<>();
  KR_CO_TRY(const TagFound known, co_await metadata_.get_tag(name.repository, name.tag));
  const bool is_protected = metadata_.protection(name.repository, name.tag).from_overwrite;
  if (known.tombstone || (known.row && (is_protected || !known.row->provenance.is_imported()))) co_return Result<>();
  const auto digest = co_await net::with_deadline(kLateLookup, place->tag(name.repository, name.tag), "the lookup");
  if (!digest) co_return as_outage(digest.error().within(place->title()));
  if (!known.row || known.row->digest != *digest) {
    const auto expect = known.row ? metadata::Expectation::at(known.row->revision) : metadata::Expectation::absent();
    KR_CO_CHECK(co_await net::with_deadline(kImportTimeout, commit_tag(name, *digest, expect), "the import"));
  }
  const WallTime now = system_clock().wall();
  resolved_.add(name.str(), *digest, now + (place->is_written ? kFoundTtl : upstream_ttl_), now);
  co_return Result<>();
}

net::Task<Digest> BackendImporter::look_up(const backend::Place& place, QualifiedTag name,
                                           std::optional<Digest> current, Intent intent) {
  // A lookup that began before the tag was last imported must not move it back.
  const std::string key = current ? name.str() + "@" + current->str() : name.str();
  if (const auto last = lookups_.find(key, system_clock().wall()); last && last->is_late) co_return last->digest;
  Runs::Work work = [this, &place, name, key](std::shared_ptr<Run> run) {
    return look_up_now(place, name, key, std::move(run));
  };
  Result<> ended;
  if (intent == Intent::kChange && place.is_written) {
    // A client that pulls tries its next mirror, but one that pushes only fails. So this waits for up to kLateLookup.
    const auto run = runs_.start(scope_, "lookup of " + key, std::move(work));
    KR_CO_CHECK(co_await run->wait());
    ended = run->result;
  } else {
    ended = co_await runs_.join(scope_, "lookup of " + key, std::move(work), kLookupTimeout);
  }
  if (!ended && ended.error().code != Code::kPending) co_return std::unexpected(ended.error());
  const auto last = lookups_.find(key, system_clock().wall());
  if (!ended || !last) co_return fail(Code::kDeadlineExceeded, "the lookup of {} timed out", name.str());
  co_return last->digest;
}

net::Task<> BackendImporter::look_up_now(const backend::Place& place, QualifiedTag name, std::string key,
                                         std::shared_ptr<Run> run) {
  const StallWatch watch(scope_, place, std::move(run));
  if (!place.is_written) backends_.on_upstream_request(name.repository.str());
  const MonotonicTime began = system_clock().monotonic();
  auto digest = co_await net::with_deadline(place.is_written ? kLateLookup : kUpstreamLookupMax,
                                            place.tag(name.repository, name.tag));
  if (!digest && digest.error().code != Code::kNotFound) co_return std::unexpected(digest.error());
  const WallTime now = system_clock().wall();
  const Duration ttl = place.is_written ? kLateLookup
                       : digest         ? std::clamp(upstream_ttl_, kLateLookup, kFoundTtl)
                                        : kMissingTtl;
  lookups_.add(key, {std::move(digest), system_clock().monotonic() - began >= kLookupTimeout}, now + ttl, now);
  co_return Result<>();
}

net::Task<std::optional<Digest>> BackendImporter::resolve(const backend::Place& place, QualifiedTag name,
                                                          std::optional<Digest> current, Intent intent) {
  const WallTime now = system_clock().wall();
  const auto answer = co_await look_up(place, name, current, intent);
  if (!answer && answer.error().code == Code::kCancelled) co_return std::unexpected(answer.error());
  const bool is_absent = !answer && answer.error().code == Code::kNotFound;
  const auto protection = metadata_.protection(name.repository, name.tag);
  if (answer) {
    if (!current || !protection.from_overwrite) current = *answer;
  } else if (is_absent && place.is_written) {
    if (!protection.from_delete) current.reset();
  } else {
    // Hosts may still run an image that its upstream has deleted.
    if (!current) current = (co_await metadata_.get_elsewhere(name.repository, name.tag)).value_or(std::nullopt);
    if (!current && !is_absent) co_return as_outage(Error(answer.error()).within(place.title()));
    if (current) log::warn("blobs.tag_of_silent_backend", "tag={} error=\"{}\"", name.str(), answer.error().detail);
  }
  const Duration ttl = place.is_written ? kFoundTtl : upstream_ttl_;
  resolved_.add(name.str(), current, now + (answer ? ttl : is_absent ? std::min(ttl, kMissingTtl) : kMissingTtl), now);
  co_return current;
}

/// A refusal is a success: a push, a delete or another import came first.
net::Task<> BackendImporter::commit_tag(QualifiedTag name, std::optional<Digest> digest, metadata::Expectation expect) {
  const auto& [repository, tag] = name;
  if (!digest) {
    const metadata::state::DeleteTag deletion{
        .repository = repository, .tag = tag, .expect = expect, .change = metadata_.tag_change(TagAction::kImport)};
    KR_CO_CHECK(co_await metadata_.propose(deletion));
    co_return Result<>();
  }
  KR_CO_TRY(const auto found, co_await metadata::find_manifest(metadata_, repository, *digest, Intent::kChange, true));
  if (!found.row && !found.tombstone) co_return fail(Code::kNotFound, "{} is not a readable manifest", digest->str());
  if (!found.row) co_return Result<>();
  KR_CO_TRY(const auto sha512, co_await import_sha512(repository, *digest));
  const metadata::state::Retag command{.repository = repository,
                                       .tags = {tag},
                                       .manifest = *digest,
                                       .expect = expect,
                                       .tasks = {},
                                       .opaque = true,
                                       .provenance = imported_from(backends_.for_tag(repository, tag)),
                                       .pushed_as = sha512 ? sha512->str() : "",
                                       .change = metadata_.tag_change(TagAction::kImport)};
  KR_CO_TRY(const auto outcome, co_await metadata_.propose(command));
  if (outcome.refusal == metadata::state::Refusal::kNoManifest)
    co_return fail(Code::kUnavailable, "{} expired while {} was imported", digest->str(), name.str());
  co_return Result<>();
}

net::Task<> BackendImporter::check_manifest(const backend::Place& place, Repository repository, Digest digest,
                                            bool is_listed) {
  const auto none = fail(Code::kNotFound, "{} has no manifest {}", repository.str(), digest.str());
  if (place.is_written) {
    KR_CO_TRY(const bool is_linked, co_await place.has(place.layout.manifest_link(repository, digest)));
    if (is_linked) co_return Result<>();
    KR_CO_TRY(const bool is_deleted, co_await place.has(place.layout.deletion_marker(repository, digest)));
    if (is_deleted) co_return none;
  }
  KR_CO_TRY(const bool is_used, co_await is_used_by(metadata_, repository, digest));
  if (!place.is_written) {
    // If the cluster lacks the bytes, fetching them is the check.
    KR_CO_TRY(const auto stored, co_await metadata_.get_blob(digest));
    if (!is_listed && !is_used && stored.readable()) KR_CO_CHECK(co_await prove(place, metadata_, repository, digest));
    co_return Result<>();
  }
  if (is_listed) {
    if (is_used || !metadata_.members_only()) co_return Result<>();
    // The reference stands in for the missing link (proof.h), and is swept like that of an abandoned push.
    KR_CO_CHECK(co_await metadata_.propose(
        metadata::state::AddRef{digest, {repository, digest, metadata::PushId::for_import({})}}));
    co_return Result<>();
  }
  KR_CO_TRY(const bool is_stored, co_await place.has(place.layout.blob("", digest)));
  if (!is_stored) co_return none;
  if (is_used) co_return Result<>();
  KR_CO_TRY(const bool is_unlinked, co_await may_lack_links(place, repository));
  if (is_unlinked && !metadata_.members_only()) co_return Result<>();
  // Only a tag that reaches the manifest can show that it belongs here.
  KR_CO_CHECK(co_await tags(repository));
  KR_CO_TRY(const bool is_reached, co_await is_used_by(metadata_, repository, digest));
  if (!is_reached) co_return none;
  co_return Result<>();
}

net::Task<std::string> BackendImporter::read_manifest(Repository repository, Digest digest, bool is_listed) {
  if (const backend::Place* const place = backends_.for_blobs(repository.str())) {
    const auto checked = co_await check_manifest(*place, repository, digest, is_listed);
    // During an outage, the nodes may still have what a known tag points to.
    if (!checked && (!is_listed || checked.error().code == Code::kNotFound)) co_return std::unexpected(checked.error());
  } else if (!is_listed) {
    co_return fail(Code::kNotFound, "{} has no manifest {}", repository.str(), digest.str());
  }
  co_return co_await read_(std::move(repository), digest);
}

net::Task<metadata::ManifestRow> BackendImporter::manifest(Repository repository, Digest digest, Intent intent,
                                                           bool is_listed) {
  const Duration patience = intent == Intent::kRead ? kLookupTimeout : kImportTimeout;
  const auto body = co_await net::with_deadline(patience, read_manifest(repository, digest, is_listed),
                                                "fetching the manifest from its backend");
  if (!body && body.error().code != Code::kTooLarge) co_return as_outage(body.error());
  auto parsed = Manifest::parse(body.value_or(""), "");
  if (!parsed) co_return fail(Code::kNotFound, "{} is not a manifest", digest.str());
  KR_CO_TRY(const auto unresolved, co_await metadata::translate(metadata_, repository, parsed->references));

  auto push = metadata::push_of(repository, digest, body->size(), *std::move(parsed));
  push.provenance = imported_from(backends_.for_blobs(repository.str()));
  // A row would lack the references to layers whose SHA-512 is unknown.
  if (unresolved.empty()) {
    const auto committed = co_await share(
        repository.str() + "@" + digest.str(), [this, push] { return commit_manifest(push); }, patience,
        kImportTimeout);
    if (!committed && (intent == Intent::kChange || committed.error().code == Code::kNotFound))
      co_return as_outage(committed.error());
  }
  co_return metadata::ManifestRow{.media_type = push.media_type,
                                  .size = push.size,
                                  .references = push.references,
                                  .subject = push.subject,
                                  .push = metadata::PushId::for_import({}),
                                  .provenance = *push.provenance};
}

net::Task<> BackendImporter::commit_manifest(metadata::ManifestPush push) {
  std::optional<DigestName> sha512;
  if (push.subject) {
    KR_CO_TRY(sha512, co_await import_sha512(push.repository, push.manifest));
  }
  KR_CO_CHECK(co_await metadata::import_manifest(metadata_, push));
  if (sha512) KR_CO_CHECK(co_await metadata::name_pushed(metadata_, push.repository, push.manifest, {}, *sha512));
  co_return Result<>();
}

net::Task<std::optional<DigestName>> BackendImporter::import_sha512(Repository repository, Digest digest) {
  const backend::Place* const place = backends_.for_blobs(repository.str());
  if (place == nullptr || !place->is_written) co_return std::nullopt;
  const auto body = co_await read_(repository, digest);
  if (!body && body.error().code == Code::kTooLarge) co_return std::nullopt;  // a tagged blob, not a manifest
  if (!body) co_return std::unexpected(body.error());
  const DigestName name = DigestName::sha512_of(*body);
  KR_CO_TRY(const bool is_named, co_await place->has(place->layout.alias(name)));
  if (!is_named) co_return std::nullopt;
  KR_CO_CHECK(co_await metadata::put_alias(metadata_, name, digest));
  co_return name;
}

net::Task<Digest> BackendImporter::alias(DigestName name) {
  for (const auto& place : backends_.places()) {
    if (!place->is_written || !place->keeps_blobs) continue;
    const auto content = co_await net::with_deadline(kLookupTimeout, place->link(place->layout.alias(name)));
    if (!content) continue;
    KR_CO_CHECK(co_await metadata::put_alias(metadata_, name, *content));
    co_return content;
  }
  co_return fail(Code::kNotFound, "no content has the digest {}", name.str());
}

net::Task<> BackendImporter::scan(const backend::Place& place, std::string prefix, Visitor visit) {
  const std::string key = place.name + " " + prefix;
  if (scanned_.find(key, system_clock().wall())) co_return Result<>();
  const auto done =
      co_await share(key, [=, this, &place] { return scan_now(place, prefix, visit); }, kLookupTimeout, kScanTimeout);
  if (done || done.error().code == Code::kPending) co_return done;
  co_return as_outage(Error(done.error()).within(place.title()));
}

net::Task<> BackendImporter::scan_now(const backend::Place& place, std::string prefix, Visitor visit) {
  const MonotonicTime began = system_clock().monotonic();
  for (std::string after;;) {
    auto names = co_await net::with_deadline(kImportTimeout, place.backend->names(prefix, after, kScanPage));
    if (!names && names.error().code == Code::kNotFound) break;
    if (!names && names.error().code == Code::kTooLarge) {  // no retry would succeed
      log::warn("blobs.backend_not_listed", "backend={} error=\"{}\"", place.name, names.error().detail);
      break;
    }
    if (!names) co_return std::unexpected(std::move(names).error());
    std::vector<net::Task<>> visits;
    for (const std::string& name : *names) visits.push_back(visit(name));
    for (const auto& visited : co_await net::parallel(std::move(visits), kImportsAtOnce)) KR_CO_CHECK(visited);
    if (names->size() < kScanPage) break;
    after = names->back();
  }
  const WallTime now = system_clock().wall();
  // The larger a repository, the less often it is scanned.
  scanned_.add(place.name + " " + prefix, true, now + kFoundTtl + 100 * (system_clock().monotonic() - began), now);
  co_return Result<>();
}

net::Task<> BackendImporter::visit_tag(Repository repository, std::string name) {
  if (const auto tag = TagName::parse(name))
    KR_CO_CHECK(co_await metadata::find_tag(metadata_, repository, *tag, Intent::kChange));
  co_return Result<>();
}

net::Task<> BackendImporter::visit_manifest(Repository repository, std::string hex) {
  if (const auto digest = Digest::from_hex(hex))
    KR_CO_CHECK(co_await metadata::find_manifest(metadata_, repository, *digest, Intent::kChange, true));
  co_return Result<>();
}

net::Task<> BackendImporter::import_all(Repository repository, std::vector<std::string> hexes) {
  std::vector<net::Task<>> visits;
  for (std::string& hex : hexes) visits.push_back(visit_manifest(repository, std::move(hex)));
  for (const auto& visited : co_await net::parallel(std::move(visits), kImportsAtOnce)) KR_CO_CHECK(visited);
  co_return Result<>();
}

bool BackendImporter::has_upstream(const Repository& repository) const {
  const backend::Place* const place = backends_.for_blobs(repository.str());
  return place != nullptr && !place->is_written;
}

net::Task<metadata::ImportedList> BackendImporter::referrers(Repository repository, DigestName subject) {
  const backend::Place* const place = backends_.for_blobs(repository.str());
  if (place == nullptr) co_return metadata::ImportedList();
  const std::string prefix = place->layout.referrers(repository, subject);
  if (place->is_written) {
    KR_CO_CHECK(co_await scan(*place, prefix, std::bind_front(&BackendImporter::visit_manifest, this, repository)));
    co_return metadata::ImportedList();
  }
  KR_CO_TRY(const auto list, co_await lists_.get(*place, prefix));
  // Compared each time, because expiry may have forgotten some since.
  std::vector<std::string> missing = *list.names;
  if (!missing.empty()) {
    KR_CO_TRY(const auto known, co_await metadata::referrers_of(metadata_, repository, subject));
    std::erase_if(missing, [&](const std::string& hex) {
      return std::ranges::binary_search(known, Digest::from_hex(hex).value_or(Digest()));
    });
  }
  if (!missing.empty()) {
    const std::string key = fmt::format("{} {}", prefix, Digest::of(fmt::format("{}", fmt::join(missing, ""))).hex());
    const auto done =
        co_await share(key, [=, this] { return import_all(repository, missing); }, kReferrersPatience, kScanTimeout);
    if (!done) co_return as_outage(Error(done.error()).within(place->title()));
  }
  co_return metadata::ImportedList{list.exists, list.stale_age};
}

/// The hub has no manifests, so a file stands for the model.
net::Task<bool> BackendImporter::can_fetch_model(const backend::Place& hub, metadata::state::ManifestUse model) {
  for (const Digest& file : model.row.references) {
    KR_CO_TRY(const auto blob, co_await metadata_.get_blob(file, false, metadata::Read::kLocal));
    if (!blob.readable() || blob.row->size <= kSmallBlobBytes) continue;
    co_return co_await net::with_deadline(kLateLookup, hub.has(hub.layout.blob(model.name.repository.str(), file)));
  }
  co_return true;
}

net::Task<bool> BackendImporter::can_fetch(metadata::state::ManifestUse image) {
  const auto& [repository, manifest] = image.name;
  const backend::Place* const place = backends_.for_blobs(repository.str());
  if (place == nullptr) co_return false;
  if (place->backend->hub() != nullptr) co_return co_await can_fetch_model(*place, image);
  bool is_confirmed = false;
  for (const TagName& tag : image.tags) {
    const backend::Place* const of_tag = backends_.for_tag(repository, tag);
    if (of_tag == nullptr) co_return false;
    const auto digest = co_await net::with_deadline(kLateLookup, of_tag->tag(repository, tag));
    if (!digest && digest.error().code == Code::kNotFound) co_return false;
    KR_CO_CHECK(digest);
    is_confirmed |= *digest == manifest;
  }
  if (is_confirmed) co_return true;
  const auto& layout = place->layout;
  const std::string key = layout.lists_repositories() ? layout.blob(repository.str(), manifest)
                                                      : layout.manifest_link(repository, manifest);
  co_return co_await net::with_deadline(kLateLookup, place->has(key));
}

net::Task<> BackendImporter::history(QualifiedTag name) {
  const BackendVersions versions(backends_, metadata_);
  co_return co_await net::with_deadline(kLookupTimeout, versions.import_history(std::move(name)));
}

net::Task<> BackendImporter::tags(Repository repository) {
  const backend::Place* const place = backends_.for_tags(repository);
  if (place == nullptr || !place->is_written) co_return Result<>();
  co_return co_await scan(*place, place->layout.tags(repository),
                          std::bind_front(&BackendImporter::visit_tag, this, repository));
}

net::Task<> BackendImporter::manifests(Repository repository) {
  const backend::Place* const place = backends_.for_blobs(repository.str());
  if (place == nullptr || !place->is_written) co_return Result<>();
  co_return co_await scan(*place, place->layout.manifest_links(repository) + "sha256/",
                          std::bind_front(&BackendImporter::visit_manifest, this, repository));
}

}  // namespace kraken::blobs

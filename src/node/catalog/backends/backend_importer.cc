#include "src/node/catalog/backends/backend_importer.h"

#include <fmt/ranges.h>

#include "src/base/log.h"
#include "src/core/manifest_json.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"
#include "src/node/blobs/backends/proof.h"
#include "src/node/blobs/backends/stall_watch.h"
#include "src/node/blobs/upkeep/evictable.h"
#include "src/node/catalog/backends/backend_versions.h"
#include "src/node/catalog/manifest_push.h"
#include "src/node/catalog/ownership.h"
#include "src/node/metadata/aliases.h"
#include "src/node/metadata/image.h"
#include "src/node/metadata/settings.h"
#include "storage/backend/huggingface/huggingface.h"
#include "storage/backend/registry/registry.h"

namespace kraken::catalog {
namespace {

using namespace std::chrono_literals;

constexpr Duration kFoundTtl = 1min;
constexpr Duration kMissingTtl = 15s;
constexpr Duration kLookupTimeout = 2800ms;
constexpr Duration kReadPatience = 300ms;  // for a new tag's row, which its first pull can do without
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
  if (error.code != Code::kNotFound && error.code != Code::kCancelled && !error.is_withheld())
    error.code = Code::kUnavailable;
  return std::unexpected(std::move(error));
}

Provenance imported_from(const backend::Place* place) {
  return {.origin = place != nullptr && !place->is_written ? Origin::kCached : Origin::kAdopted};
}

TagFound uncommitted(const backend::Place& place, const std::optional<Digest>& digest) {
  TagFound found;
  if (digest) found.row = TagRow{.digest = *digest, .provenance = imported_from(&place)};
  return found;
}

std::optional<Digest> digest_of(const TagFound& found) {
  return found.row ? std::optional(found.row->digest) : std::nullopt;
}

Expectation still(const TagFound& known) {
  return known.row ? Expectation::at(known.row->revision) : Expectation::absent();
}

/// By its name, or as the signature of an image that is.
net::Task<bool> is_pinned(metadata::Client& client, QualifiedTag name) {
  std::vector<std::string> pins{name.str()};
  if (const auto subject = metadata::subject_of(name.tag.str())) {
    pins.push_back(name.repository.str() + "@" + subject->str());
    KR_CO_TRY(const auto names, co_await client.manifests.get_names(name.repository, *subject));
    for (const TagName& tag : names.tags) pins.push_back(QualifiedTag{name.repository, tag}.str());
  }
  for (const std::string& pin : pins) {
    KR_CO_TRY(const auto row, co_await client.settings().get(metadata::kPins.of(pin)));
    if (row.exists()) co_return true;
  }
  co_return false;
}

}  // namespace

net::Task<> BackendImporter::share(std::string key, Work work, Duration patience, Duration timeout) {
  blobs::Runs::Work bounded = [work = std::move(work), timeout](const std::shared_ptr<blobs::Run>&) {
    return net::with_deadline(timeout, work());
  };
  return runs_.join(scope_, "import of " + key, std::move(bounded), patience);
}

net::Task<TagFound> BackendImporter::tag(Repository repository, TagName tag, TagFound known, Intent intent) {
  const backend::Place* const place = backends_.for_tag(repository, tag);
  if (place == nullptr) co_return known;
  const QualifiedTag name{repository, tag};
  if (const auto recent = resolved_.find(name.str(), system_clock().wall());
      recent && intent == Intent::kRead && *recent == digest_of(known))
    co_return known;
  if (place->is_written) co_return co_await follow_writable(*place, name, std::move(known), intent);
  co_return co_await follow_upstream(*place, name, std::move(known), intent);
}

net::Task<TagFound> BackendImporter::follow_writable(const backend::Place& place, QualifiedTag name, TagFound known,
                                                     Intent intent) {
  const auto current = digest_of(known);
  KR_CO_TRY(const auto digest, co_await resolve(place, name, current, intent));
  if (digest == current) co_return known;

  const auto committed = co_await await_commit(name, known, digest, intent);
  if (committed) {
    KR_CO_TRY(TagFound found, co_await metadata_.tags.get(name.repository, name.tag));
    if (found.row || found.tombstone || !digest || !current) co_return found;
    // The old value has expired meanwhile, so the commit was refused.
    co_return co_await follow_writable(place, std::move(name), std::move(found), Intent::kChange);
  }
  if (current) co_return known;
  // Uber Kraken's tags may point to any blob. Those are served without a row.
  if (intent == Intent::kRead || committed.error().code == Code::kNotFound) co_return uncommitted(place, digest);
  co_return as_outage(committed.error());
}

net::Task<> BackendImporter::refresh(QualifiedTag name) {
  const backend::Place* const place = backends_.for_tag(name.repository, name.tag);
  if (place == nullptr) co_return Result<>();
  KR_CO_TRY(const TagFound known, co_await metadata_.tags.get(name.repository, name.tag));
  const bool is_protected = catalog_.protection(name.repository, name.tag).from_overwrite;
  if (known.tombstone || (known.row && (is_protected || !known.row->provenance.is_imported()))) co_return Result<>();
  const auto digest = co_await net::with_deadline(kLateLookup, place->tag(name.repository, name.tag), "the lookup");
  if (!digest) co_return as_outage(digest.error().within(place->title()));
  if (digest_of(known) != *digest)
    KR_CO_CHECK(co_await net::with_deadline(kImportTimeout, commit_tag(name, *digest, still(known)), "the import"));
  const WallTime now = system_clock().wall();
  resolved_.add(name.str(), *digest, now + (place->is_written ? kFoundTtl : upstream_ttl_), now);
  co_return Result<>();
}

net::Task<Digest> BackendImporter::look_up(const backend::Place& place, QualifiedTag name,
                                           std::optional<Digest> current, Intent intent) {
  // A lookup that began before the tag was last imported must not move it back.
  const std::string key = current ? name.str() + "@" + current->str() : name.str();
  if (const auto last = lookups_.find(key, system_clock().wall()); last && last->is_late) co_return last->digest;
  blobs::Runs::Work work = [this, &place, name, key](std::shared_ptr<blobs::Run> run) {
    return look_up_now(place, name, key, std::move(run));
  };
  Result<> ended;
  if (intent == Intent::kChange) {
    // A client that pulls tries its next mirror, but one that pushes only fails. So this waits for up to kLateLookup.
    const auto run = runs_.start(scope_, "lookup of " + key, std::move(work));
    KR_CO_CHECK(co_await run->wait());
    ended = run->result;
  } else {
    ended = co_await runs_.join(scope_, "lookup of " + key, std::move(work), kLookupTimeout);
  }
  if (!ended && ended.error().code != Code::kPending) co_return std::unexpected(ended.error());
  const auto last = lookups_.find(key, system_clock().wall());
  if (!ended || !last) co_return fail(Code::kDeadlineExceeded, "the lookup of {} timed out", name);
  co_return last->digest;
}

net::Task<> BackendImporter::look_up_now(const backend::Place& place, QualifiedTag name, std::string key,
                                         std::shared_ptr<blobs::Run> run) {
  const blobs::StallWatch watch(scope_, place, std::move(run));
  const MonotonicTime began = system_clock().monotonic();
  auto digest = co_await net::with_deadline(kLateLookup, place.tag(name.repository, name.tag));
  if (!digest && digest.error().code != Code::kNotFound) co_return std::unexpected(digest.error());
  const WallTime now = system_clock().wall();
  lookups_.add(key, {std::move(digest), system_clock().monotonic() - began >= kLookupTimeout}, now + kLateLookup, now);
  co_return Result<>();
}

net::Task<std::optional<Digest>> BackendImporter::resolve(const backend::Place& place, QualifiedTag name,
                                                          std::optional<Digest> current, Intent intent) {
  const WallTime now = system_clock().wall();
  const auto answer = co_await look_up(place, name, current, intent);
  if (!answer && answer.error().code == Code::kCancelled) co_return std::unexpected(answer.error());
  const bool is_absent = !answer && answer.error().code == Code::kNotFound;
  const auto protection = catalog_.protection(name.repository, name.tag);
  if (answer) {
    if (!current || !protection.from_overwrite) current = *answer;
  } else if (is_absent) {
    if (!protection.from_delete) current.reset();
  } else {
    if (!current) current = (co_await metadata_.tags.get_elsewhere(name.repository, name.tag)).value_or(std::nullopt);
    if (!current) co_return as_outage(Error(answer.error()).within(place.title()));
    log::warn("blobs.tag_of_silent_backend", "tag={} error=\"{}\"", name, answer.error().detail);
  }
  resolved_.add(name.str(), current, now + (answer ? kFoundTtl : kMissingTtl), now);
  co_return current;
}

bool BackendImporter::is_mirrored(const QualifiedTag& name) const {
  const backend::Place* const place = backends_.for_tag(name.repository, name.tag);
  return place != nullptr && !place->is_written;
}

net::Task<Digest> BackendImporter::upstream_tag(QualifiedTag name) {
  const backend::Place* const place = backends_.for_tag(name.repository, name.tag);
  if (place == nullptr || place->is_written) co_return fail(Code::kNotFound, "{} has no upstream", name);
  const auto answer = co_await ask_upstream(*place, name, TagFound());
  if (!answer) co_return as_outage(answer.error().within(place->title()));
  if (!answer->is_current) co_return fail(Code::kUnavailable, "{} has not confirmed {}", place->title(), name);
  co_return answer->digest;
}

net::Task<TagFound> BackendImporter::follow_upstream(const backend::Place& place, QualifiedTag name, TagFound known,
                                                     Intent intent) {
  if (known.row && catalog_.protection(name.repository, name.tag).from_overwrite) co_return known;
  const WallTime asked = system_clock().wall();
  const auto answer = co_await ask_any_node(place, name, known);
  if (!answer && answer.error().code == Code::kCancelled) co_return std::unexpected(answer.error());
  const bool is_hub = place.backend->hub() != nullptr;
  if (!answer && is_hub && backends_.hub_catalog().is_importing(name))
    co_return fail(Code::kUnavailable, "the current revision of {} is being imported", name);
  const Result<Digest> digest =
      answer ? Result<Digest>(answer->digest) : Result<Digest>(std::unexpected(answer.error()));
  KR_CO_TRY(TagFound found, co_await take_answer(place, name, std::move(known), digest, intent));
  if (answer && !answer->is_current) found.is_unconfirmed = true;
  if (found.is_unconfirmed) co_return found;
  const Duration ttl = is_hub && backends_.hub_catalog().names_commit(name.tag) ? kFoundTtl : upstream_ttl_;
  resolved_.add(name.str(), digest_of(found), asked + (found.row ? ttl : std::min(ttl, kMissingTtl)), asked);
  co_return found;
}

net::Task<UpstreamTags::Answer> BackendImporter::ask_upstream(const backend::Place& place, QualifiedTag name,
                                                              TagFound known) {
  UpstreamTags::Request request = [this, &place, name, known](std::shared_ptr<blobs::Run> run) {
    return ask_upstream_now(place, name, known, std::move(run));
  };
  return upstream_tags_.ask(name.str(), known.row.has_value(), std::move(request));
}

net::Task<UpstreamTags::Answer> BackendImporter::ask_any_node(const backend::Place& place, QualifiedTag name,
                                                              TagFound known) {
  const MonotonicTime deadline =
      system_clock().monotonic() + (known.row ? UpstreamTags::kLateAfter : UpstreamTags::kFirstPatience);
  auto own = co_await ask_upstream(place, name, known);
  if (own || own.error().blame != Blame::kAccess) co_return own;
  const Duration left = deadline - system_clock().monotonic();
  if (left <= Duration::zero() || !ask_other_nodes_ || place.backend->hub() != nullptr) co_return own;
  const auto digest = co_await net::with_deadline(left, ask_other_nodes_(std::move(name)));
  if (digest) co_return UpstreamTags::Answer{*digest};
  const Error& error = digest.error();
  if (error.code == Code::kNotFound || error.code == Code::kCancelled || error.is_withheld())
    co_return std::unexpected(error);
  if (error.blame != Blame::kNode) own.error().blame = Blame::kBackend;  // so that the agent asks no further node
  co_return own;
}

net::Task<UpstreamTags::Answer> BackendImporter::ask_upstream_now(const backend::Place& place, QualifiedTag name,
                                                                  TagFound known, std::shared_ptr<blobs::Run> run) {
  // Only pulls without a cached value wait long enough to gain from the watch's pings.
  std::optional<blobs::StallWatch> watch;
  if (!known.row) watch.emplace(scope_, place, std::move(run));
  backends_.on_upstream_request(name.repository.str());
  const MonotonicTime began = system_clock().monotonic();
  const auto link =
      co_await net::with_deadline(kUpstreamLookupMax, place.read_link(place.layout.tag(name.repository, name.tag)));
  const Result<Digest> answer = link ? Result<Digest>(link->digest) : Result<Digest>(std::unexpected(link.error()));
  if (system_clock().monotonic() - began >= UpstreamTags::kLateAfter &&
      (answer || answer.error().code == Code::kNotFound || answer.error().is_withheld()))
    scope_.spawn("blobs.late_tag", take_late_answer(place, name, known, answer));
  if (!link) co_return std::unexpected(link.error());
  co_return UpstreamTags::Answer{link->digest, link->is_confirmed};
}

net::Task<> BackendImporter::take_late_answer(const backend::Place& place, QualifiedTag name, TagFound known,
                                              Result<Digest> answer) {
  std::ignore = co_await take_answer(place, name, known, answer, Intent::kRead);  // otherwise the next pull does it
  co_return Result<>();
}

net::Task<TagFound> BackendImporter::take_answer(const backend::Place& place, QualifiedTag name, TagFound known,
                                                 Result<Digest> answer, Intent intent) {
  if (answer) co_return co_await move_cached(place, name, known, *answer, intent);
  if (answer.error().is_withheld()) co_return co_await take_refusal(place, name, std::move(known), answer.error());
  const bool is_absent = answer.error().code == Code::kNotFound;
  const bool is_deleted = is_absent && !answer.error().is_refusal();
  if (is_deleted && known.row) {
    KR_CO_TRY(const bool stays, co_await outlives_upstream(place, name));
    // An adopted tag came from a writable backend that has since been removed. The upstream never had it.
    if (stays || !known.row->provenance.is_cached()) co_return known;
    KR_CO_TRY(const bool was_copied, co_await is_owned(metadata_, name.repository, known.row->digest));
    if (was_copied) co_return known;
    co_return co_await move_cached(place, name, known, std::nullopt, intent);
  }
  // A value that was noted without a row gets one, so that its content stays even if the tag then goes.
  if (!known.row && (!is_deleted || intent == Intent::kChange)) {
    const auto noted = (co_await metadata_.tags.get_elsewhere(name.repository, name.tag)).value_or(std::nullopt);
    KR_CO_TRY(known, co_await move_cached(place, name, known, noted, intent));
  }
  if (!known.row && is_absent) co_return known;
  if (!known.row) co_return as_outage(answer.error().within(place.title()));
  if (const WallTime now = system_clock().wall(); !warned_.find(name.str(), now)) {
    warned_.add(name.str(), true, now + kMissingTtl, now);
    log::warn("blobs.tag_of_silent_backend", "tag={} error=\"{}\"", name, answer.error().detail);
  }
  known.is_unconfirmed = true;
  co_return known;
}

net::Task<TagFound> BackendImporter::take_refusal(const backend::Place& place, QualifiedTag name, TagFound known,
                                                  Error refusal) {
  if (!known.row) co_return std::unexpected(std::move(refusal));
  KR_CO_TRY(const bool has_pin, co_await is_pinned(metadata_, name));
  if (has_pin || !known.row->provenance.is_cached()) co_return known;
  // Without its row, the tag does not come back during an outage or in a stale read.
  if (!place.keeps_deleted_tags && !catalog_.protection(name.repository, name.tag).from_delete)
    std::ignore = co_await await_commit(name, known, std::nullopt, Intent::kRead);
  co_return std::unexpected(std::move(refusal));
}

net::Task<bool> BackendImporter::outlives_upstream(const backend::Place& place, QualifiedTag name) {
  if (place.keeps_deleted_tags || catalog_.protection(name.repository, name.tag).from_delete) co_return true;
  co_return co_await is_pinned(metadata_, std::move(name));
}

net::Task<TagFound> BackendImporter::move_cached(const backend::Place& place, QualifiedTag name, TagFound known,
                                                 std::optional<Digest> digest, Intent intent) {
  if (digest == digest_of(known)) co_return known;
  const auto committed = co_await await_commit(name, known, digest, intent);
  if (!digest) co_return TagFound();
  if (committed) {
    KR_CO_TRY(TagFound found, co_await metadata_.tags.get(name.repository, name.tag));
    const bool is_overruled = found.tombstone || (found.row && !found.row->provenance.is_imported());
    if (is_overruled || digest_of(found) == digest || intent == Intent::kChange) co_return found;
    // The commit was refused: the old value has expired, another node's answer came first, or the image is deleted.
    KR_CO_TRY(const auto manifest, co_await metadata_.manifests.get(name.repository, *digest));
    co_return manifest.tombstone ? TagFound() : uncommitted(place, digest);
  }
  if (committed.error().is_withheld()) co_return co_await take_refusal(place, name, known, committed.error());
  const Code code = committed.error().code;
  // The upstream does not give the new manifest, as Docker Hub does above its limit.
  if (known.row && code != Code::kPending && metadata_.blocks().check(*digest)) {
    known.is_unconfirmed = true;
    co_return known;
  }
  if (intent == Intent::kRead || code == Code::kNotFound) co_return uncommitted(place, digest);
  co_return as_outage(committed.error());
}

net::Task<> BackendImporter::await_commit(QualifiedTag name, TagFound known, std::optional<Digest> digest,
                                          Intent intent) {
  // An agent that came before the row would make a node ask a registry for the manifest as for a layer.
  const backend::Place* const place = backends_.for_tag(name.repository, name.tag);
  const bool is_registry = place != nullptr && place->backend->registry() != nullptr;
  const Duration first_read = is_registry ? kLookupTimeout : kReadPatience;
  const Duration patience = known.row ? kLookupTimeout : intent == Intent::kRead ? first_read : kImportTimeout;
  const std::string key = digest ? name.str() + "@" + digest->str() : name.str();
  Work work = [this, name, digest, expect = still(known)] { return commit_tag(name, digest, expect); };
  const auto committed = co_await share(key, std::move(work), patience, kImportTimeout);
  if (!committed && committed.error().code != Code::kPending)
    log::info("blobs.tag_not_noted", "tag={} error=\"{}\"", name, committed.error().detail);
  co_return committed;
}

/// A refusal is a success: a push, a delete or another import came first.
net::Task<> BackendImporter::commit_tag(QualifiedTag name, std::optional<Digest> digest, Expectation expect) {
  const auto& [repository, tag] = name;
  if (!digest) {
    const state::DeleteTag deletion{
        .repository = repository, .tag = tag, .expect = expect, .change = metadata_.tag_change(TagAction::kImport)};
    KR_CO_CHECK(co_await metadata_.propose(deletion));
    co_return Result<>();
  }
  KR_CO_TRY(const auto found, co_await find_manifest(catalog_, repository, *digest, Intent::kChange, true));
  if (!found.row && !found.tombstone) co_return fail(Code::kNotFound, "{} is not a readable manifest", *digest);
  if (!found.row) co_return Result<>();
  KR_CO_TRY(const auto sha512, co_await import_sha512(repository, *digest));
  const state::Retag command{.repository = repository,
                             .tags = {tag},
                             .manifest = *digest,
                             .expect = expect,
                             .tasks = {},
                             .opaque = true,
                             .provenance = imported_from(backends_.for_tag(repository, tag)),
                             .pushed_as = sha512 ? sha512->str() : "",
                             .change = metadata_.tag_change(TagAction::kImport)};
  KR_CO_TRY(const auto outcome, co_await metadata_.propose(command));
  if (outcome.refusal == state::Refusal::kNoManifest)
    co_return fail(Code::kUnavailable, "{} expired while {} was imported", *digest, name);
  co_return Result<>();
}

net::Task<> BackendImporter::check_manifest(const backend::Place& place, Repository repository, Digest digest,
                                            bool is_listed) {
  const auto none = fail(Code::kNotFound, "{} has no manifest {}", repository, digest);
  if (place.is_written) {
    KR_CO_TRY(const bool is_linked, co_await place.has(place.layout.manifest_link(repository, digest)));
    if (is_linked) co_return Result<>();
    KR_CO_TRY(const bool is_deleted, co_await place.has(place.layout.deletion_marker(repository, digest)));
    if (is_deleted) co_return none;
  }
  KR_CO_TRY(const bool is_used, co_await blobs::is_used_by(metadata_, repository, digest));
  if (!place.is_written) {
    // If the cluster lacks the bytes, fetching them is the check.
    KR_CO_TRY(const auto stored, co_await metadata_.blobs.get(digest));
    if (is_listed || is_used || !stored.readable()) co_return Result<>();
    if (backend::Registry* const registry = place.backend->registry())
      registry->expect_manifest(place.layout.blob(repository.str(), digest));
    KR_CO_CHECK(co_await blobs::prove(place, metadata_, repository, digest));
    co_return Result<>();
  }
  if (is_listed) {
    if (is_used || !metadata_.members_only()) co_return Result<>();
    // The reference stands in for the missing link (proof.h), and is swept like that of an abandoned push.
    KR_CO_CHECK(co_await metadata_.propose(state::AddRef{digest, {repository, digest, PushId::for_import({})}}));
    co_return Result<>();
  }
  KR_CO_TRY(const bool is_stored, co_await place.has(place.layout.blob("", digest)));
  if (!is_stored) co_return none;
  if (is_used) co_return Result<>();
  KR_CO_TRY(const bool is_unlinked, co_await blobs::may_lack_links(place, repository));
  if (is_unlinked && !metadata_.members_only()) co_return Result<>();
  // Only a tag that reaches the manifest can show that it belongs here.
  KR_CO_CHECK(co_await tags(repository));
  KR_CO_TRY(const bool is_reached, co_await blobs::is_used_by(metadata_, repository, digest));
  if (!is_reached) co_return none;
  co_return Result<>();
}

net::Task<std::string> BackendImporter::read_manifest(Repository repository, Digest digest, bool is_listed) {
  if (const backend::Place* const place = backends_.for_blobs(repository.str())) {
    const auto checked = co_await check_manifest(*place, repository, digest, is_listed);
    // During an outage, the nodes may still have what a known tag points to.
    if (!checked && (!is_listed || checked.error().code == Code::kNotFound)) co_return std::unexpected(checked.error());
  } else if (!is_listed) {
    co_return fail(Code::kNotFound, "{} has no manifest {}", repository, digest);
  }
  co_return co_await catalog_.read_body(std::move(repository), digest);
}

net::Task<ManifestRow> BackendImporter::manifest(Repository repository, Digest digest, Intent intent, bool is_listed) {
  const Duration patience = intent == Intent::kRead ? kLookupTimeout : kImportTimeout;
  const auto body = co_await net::with_deadline(patience, read_manifest(repository, digest, is_listed),
                                                "fetching the manifest from its backend");
  if (!body && body.error().code != Code::kTooLarge) co_return as_outage(body.error());
  auto parsed = Manifest::parse(body.value_or(""), "");
  if (!parsed && is_listed && catalog_.has_upstream(repository)) {
    const Result<> legible = body ? check_manifest_is_legible(*body) : std::unexpected(body.error());
    if (!legible) co_return as_outage(Error(legible.error()).within("the upstream's manifest " + digest.str()));
  }
  if (!parsed) co_return fail(Code::kNotFound, "{} is not a manifest", digest);
  KR_CO_TRY(const auto unresolved, co_await translate(catalog_, repository, parsed->references));

  auto push = push_of(repository, digest, body->size(), *std::move(parsed));
  push.provenance = imported_from(backends_.for_blobs(repository.str()));
  // A row would lack the references to layers whose SHA-512 is unknown.
  if (unresolved.empty()) {
    const auto committed = co_await share(
        repository.str() + "@" + digest.str(), [this, push] { return commit_manifest(push); }, patience,
        kImportTimeout);
    if (!committed && (intent == Intent::kChange || committed.error().code == Code::kNotFound))
      co_return as_outage(committed.error());
  }
  co_return ManifestRow{.media_type = push.media_type,
                        .size = push.size,
                        .references = push.references,
                        .subject = push.subject,
                        .push = PushId::for_import({}),
                        .provenance = *push.provenance};
}

net::Task<> BackendImporter::commit_manifest(ManifestPush push) {
  std::optional<DigestName> sha512;
  if (push.subject) {
    KR_CO_TRY(sha512, co_await import_sha512(push.repository, push.manifest));
  }
  KR_CO_CHECK(co_await import_manifest(catalog_, push));
  if (sha512) KR_CO_CHECK(co_await metadata::name_pushed(metadata_, push.repository, push.manifest, {}, *sha512));
  co_return Result<>();
}

net::Task<std::optional<DigestName>> BackendImporter::import_sha512(Repository repository, Digest digest) {
  const backend::Place* const place = backends_.for_blobs(repository.str());
  if (place == nullptr || !place->is_written) co_return std::nullopt;
  const auto body = co_await catalog_.read_body(repository, digest);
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
  co_return fail(Code::kNotFound, "no content has the digest {}", name);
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
    KR_CO_CHECK(co_await find_tag(catalog_, repository, *tag, Intent::kChange));
  co_return Result<>();
}

net::Task<> BackendImporter::visit_manifest(Repository repository, std::string hex) {
  if (const auto digest = Digest::from_hex(hex))
    KR_CO_CHECK(co_await find_manifest(catalog_, repository, *digest, Intent::kChange, true));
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

net::Task<ImportedList> BackendImporter::referrers(Repository repository, DigestName subject) {
  const backend::Place* const place = backends_.for_blobs(repository.str());
  if (place == nullptr) co_return ImportedList();
  const std::string prefix = place->layout.referrers(repository, subject);
  if (place->is_written) {
    KR_CO_CHECK(co_await scan(*place, prefix, std::bind_front(&BackendImporter::visit_manifest, this, repository)));
    co_return ImportedList();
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
  co_return ImportedList{list.exists, list.stale_age};
}

/// The hub has no manifests, so a file stands for the model.
net::Task<bool> BackendImporter::can_fetch_model(const backend::Place& hub, state::ManifestUse model) {
  for (const Digest& file : model.row.references) {
    KR_CO_TRY(const auto blob, co_await metadata_.blobs.get(file, false, Read::kLocal));
    if (!blob.readable() || blob.row->size <= blobs::kSmallBlobBytes) continue;
    co_return co_await net::with_deadline(kLateLookup, hub.has(hub.layout.blob(model.name.repository.str(), file)));
  }
  co_return true;
}

net::Task<bool> BackendImporter::can_fetch(state::ManifestUse image) {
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
  const BackendVersions versions(backends_, catalog_);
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

}  // namespace kraken::catalog

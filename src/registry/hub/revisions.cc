#include "src/registry/hub/revisions.h"

#include "src/net/deadline.h"
#include "src/registry/hub/names.h"

namespace kraken::hub {
namespace {

using namespace std::chrono_literals;

constexpr Duration kCommitTtl = 30s;
constexpr Duration kSharedFor = 1s;
constexpr Duration kPollTtl = 1min;
constexpr std::size_t kCommitDigits = 40;
constexpr Duration kDemandTtl = 1min;
constexpr Duration kGroupWait = 3s;  // Clients give a file's headers ten seconds.
constexpr Duration kImportWaitMax = 10min;

std::string cache_key(const Repository& repository, const std::string& revision) {
  return Digest::of(repository.str() + ":" + revision).hex();
}

}  // namespace

net::Task<Revisions::Found> Revisions::find(const content::Permit& permit, Request request, std::string file_request) {
  const std::string key = cache_key(request.repository, request.revision);
  if (auto known = by_commit_.find(key, system_clock().wall())) {
    Found cached{.revision = *std::move(known)};
    if (auto found = co_await expand(permit, std::move(cached))) co_return found;  // A listing may have been dropped.
  }
  if (const auto last = by_branch_.find(key, system_clock().wall()); last && begins_sharing(*last, file_request))
    co_return last->found;
  Result<Found> found = Found{ImportState::kNoRevision};
  if (const auto digest = Digest::from_hex(request.revision)) {
    found = co_await read(permit, request, *digest, false);
  } else if (const auto tag = tag_of(request.revision)) {
    found = co_await find_tag(permit, request, *tag);
  }
  if (!found && found.error().code == Code::kNotFound) found = Found{ImportState::kNoRevision};
  if (!found) co_return found;
  const Lookup lookup{*found, ++lookups_};
  const WallTime now = system_clock().wall();
  by_branch_.add(key, lookup, now + (found->is_mirrored ? kSharedFor : Duration::zero()), now);
  if (found->is_mirrored) begins_sharing(lookup, file_request);
  co_return found;
}

bool Revisions::begins_sharing(const Lookup& lookup, const std::string& file_request) {
  const std::string key = Digest::of(fmt::format("{} {}", lookup.serial, file_request)).hex();
  const WallTime now = system_clock().wall();
  if (file_request.empty() || sharing_.find(key, now)) return false;
  sharing_.add(key, true, now + kSharedFor, now);
  return true;
}

net::Task<Revisions::Found> Revisions::find_file(const content::Permit& permit, Request request,
                                                 const Revision& listing, const artifact::File& file) {
  const TagName commit = tag_of(listing.commit).value();
  const auto index = static_cast<std::size_t>(&file - listing.content->files.data());
  KR_CO_TRY(const TagName own, tag_of_part({commit, std::to_string(index)}));
  KR_CO_TRY(const TagName group, tag_of_part({commit, group_around(index)}));
  const auto has_file = [&file](const Revision& part) { return part.content->find(file.path) != nullptr; };
  for (const TagName& tag : {group, own}) {
    auto known = by_part_.find(cache_key(request.repository, tag.str()), system_clock().wall());
    if (known && has_file(**known)) co_return Found{.revision = *std::move(known)};
  }
  if (is_grouped(file)) {
    const std::size_t files = files_of_part(*listing.content, group_around(index)).size();
    KR_CO_TRY(auto found, co_await find_group(permit, request, group, files));
    if (found && has_file(*found->revision)) co_return *std::move(found);
  }
  KR_CO_TRY(const Found found, co_await find_tag(permit, request, own));
  if (found.revision && !has_file(*found.revision))
    co_return fail(Code::kCorrupt, "the tag {} does not have {}", own.str(), file.path);
  co_return found;
}

net::Task<std::optional<Revisions::Found>> Revisions::find_group(const content::Permit& permit, Request request,
                                                                 TagName tag, std::size_t files) {
  const std::string key = cache_key(request.repository, tag.str());
  Demand demand = demands_.find(key, system_clock().wall()).value_or(Demand());
  const auto note = [&] { demands_.add(key, demand, system_clock().wall() + kDemandTtl, system_clock().wall()); };
  if (demand.has_failed) co_return std::nullopt;
  ++demand.files;
  note();
  if (demand.files * kFetchesPerRequest < files) co_return std::nullopt;
  auto found = co_await net::with_deadline(kGroupWait, find_tag(permit, std::move(request), std::move(tag)));
  if (found && found->revision) co_return *std::move(found);
  if (!found && found.error().code == Code::kCancelled) co_return std::unexpected(found.error());
  // An import that is only slow goes on, and the nodes then name the group for each of its files.
  demand.has_failed = true;
  note();
  co_return std::nullopt;
}

net::Task<Revisions::Found> Revisions::expand(const content::Permit& permit, Found found) {
  if (!found.revision->is_listing) co_return found;
  const auto expanded = std::make_shared<Revision>(*found.revision);
  const auto read_blob = [&](Digest blob) { return store_.read(permit, blob, kListingBytesMax); };
  KR_CO_TRY(expanded->content, co_await listings_.expand(*found.revision->content, read_blob));
  found.revision = expanded;
  co_return found;
}

void Revisions::remember(const QualifiedTag& name, std::string reference) {
  const WallTime now = system_clock().wall();
  polled_.add(cache_key(name.repository, name.tag.str()), {std::move(reference), now}, WallTime::max(), now);
}

net::Task<Revisions::Found> Revisions::find_tag(const content::Permit& permit, Request request, TagName tag) {
  const auto last = polled_.find(cache_key(request.repository, tag.str()), system_clock().wall());
  // `latest` stands for `main` only until that is pushed.
  if (last && system_clock().wall() < last->at + kPollTtl && last->reference != "latest")
    if (auto found = co_await read_polled(permit, request, tag, last->reference)) co_return found;

  const ImportRequest wanted{{request.repository, tag}, request.name, true};
  const auto polled = co_await await_import(wanted);
  if (polled && polled->state != ImportState::kReady) co_return Found{polled->state};
  if (!polled && (polled.error().code == Code::kTooLarge || polled.error().code == Code::kInvalidArgument))
    co_return std::unexpected(polled.error());
  // Even if no node responds, an agent may remember the tag.
  const std::string reference = polled ? polled->reference : last ? last->reference : "";
  auto found = co_await read_polled(permit, request, tag, reference);
  // The first read may have ended while the nodes were waiting for a silent hub, or importing a new commit.
  if (!found && polled && found.error().retryable()) {
    KR_CO_CHECK(co_await await_import(wanted));
    found = co_await read_polled(permit, request, tag, reference);
  }
  if (!found && !polled && polled.error().code != Code::kUnsupported) co_return std::unexpected(polled.error());
  if (found) remember({request.repository, tag}, reference);
  co_return found;
}

net::Task<Import> Revisions::await_import(ImportRequest request) {
  for (const MonotonicTime end = system_clock().monotonic() + kImportWaitMax; system_clock().monotonic() < end;) {
    KR_CO_TRY(const Import found, co_await imports_.poll(request));
    if (found.state != ImportState::kRunning) co_return found;
  }
  co_return fail(Code::kUnavailable, "{} is still being imported; try again later", request.name);
}

net::Task<Revisions::Found> Revisions::read_polled(const content::Permit& permit, Request request, TagName tag,
                                                   std::string reference) {
  if (const auto digest = Digest::parse(reference)) return read(permit, std::move(request), *digest, true);
  return read(permit, std::move(request), TagName::parse(reference).value_or(std::move(tag)), !reference.empty());
}

net::Task<Revisions::Found> Revisions::read(const content::Permit& permit, Request request,
                                            content::Reference reference, bool may_abbreviate) {
  const Repository& repository = request.repository;
  KR_CO_TRY(const auto manifest, co_await store_.manifest(permit, reference));
  KR_CO_TRY(auto parsed, artifact::parse(manifest.body));
  const std::string commit = parsed.revision;
  const auto revision =
      std::make_shared<Revision>(manifest.digest, commit, std::make_shared<artifact::Files>(std::move(parsed)));
  const auto* const tag = std::get_if<TagName>(&reference);
  const std::string part = tag == nullptr || !is_commit(commit) ? "" : part_of(*tag).name;
  revision->is_listing = part == Part::kListing;
  Found found{.revision = revision, .stale = manifest.stale, .is_mirrored = manifest.tag.is_mirrored};
  const WallTime now = system_clock().wall();
  if (revision->is_listing) {
    const std::string key = cache_key(repository, commit);
    if (found.is_mirrored && !by_commit_.find(key, now)) by_commit_.add(key, revision, now + kCommitTtl, now);
    co_return co_await expand(permit, std::move(found));
  }
  if (!part.empty()) {
    by_part_.add(cache_key(repository, tag->str()), revision, now + kCommitTtl, now);
    co_return found;
  }

  // Clients ask for the commit next, so it must lead to this manifest. In a copy of an import it may not.
  bool is_tagged = tag != nullptr && is_commit(commit);
  if (is_tagged && commit != tag->str()) {
    const auto known = by_commit_.find(cache_key(repository, commit), system_clock().wall());
    if (known && (*known)->manifest == manifest.digest) {
      found.revision = *known;
      co_return found;
    }
    const auto tagged = co_await store_.manifest(permit, tag_of(commit).value());
    is_tagged = tagged && tagged->digest == manifest.digest;
  }
  if (!is_tagged)
    revision->commit = manifest.digest.hex().substr(0, may_abbreviate ? kCommitDigits : std::string::npos);
  if (!is_tagged && may_abbreviate && tag != nullptr)
    remember({repository, tag_of(revision->commit).value()}, manifest.digest.str());
  by_commit_.add(cache_key(repository, revision->commit), revision, now + kCommitTtl, now);
  co_return found;
}

}  // namespace kraken::hub

// What agents and the hub's API ask of the importer.

#include "src/base/log.h"
#include "src/base/number.h"
#include "src/net/deadline.h"
#include "src/node/catalog/hub/importer.h"
#include "src/node/catalog/lookup.h"
#include "src/node/metadata/client_ask.h"
#include "src/registry/hub/names.h"
#include "src/registry/hub/unverified_ranges.h"

namespace kraken::hub {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kRunsMax = 1000;
// A revision within these limits is imported whole, so that it is one ordinary manifest.
constexpr std::size_t kWholeFilesMax = 1000;

net::Task<std::string> read_range(backend::Backend& hub, std::string key, http::Range range) {
  KR_CO_TRY(const auto download, co_await hub.open_range(std::move(key), range.offset, range.length));
  std::string bytes(range.length, '\0');
  for (std::span<char> rest(bytes); !rest.empty();) {
    KR_CO_TRY(const std::size_t count, co_await download->read(rest));
    if (count == 0) co_return fail(Code::kClosed, "the hub's response ended early");
    rest = rest.subspan(count);
  }
  co_return bytes;
}

}  // namespace

backend::HubClient* Importer::hub_for(const QualifiedTag& name) const {
  const auto* const place = deps_.backends == nullptr ? nullptr : deps_.backends->for_tag(name.repository, name.tag);
  return place == nullptr ? nullptr : place->backend->hub();
}

net::Task<std::optional<TagName>> Importer::find_group(QualifiedTag name) {
  const Part part = part_of(name.tag);
  const auto index = parse_number<std::size_t>(part.name);
  backend::HubClient* const hub = hub_for(name);
  if (!index || hub == nullptr) co_return std::nullopt;
  KR_CO_TRY(const TagName group, tag_of_part({part.revision, group_around(*index)}));
  KR_CO_TRY(const auto found, co_await deps_.metadata.tags.get(name.repository, group));
  if (!found.row) co_return std::nullopt;
  KR_CO_TRY(const auto listing, co_await listing_of(*hub, {name.repository, part.revision}));
  co_return *index < listing->files.size() && is_grouped(listing->files[*index]) ? std::optional(group) : std::nullopt;
}

net::Task<std::optional<std::string>> Importer::find_stored(ImportRequest request) {
  const Repository& repository = request.name.repository;
  const TagName& tag = request.name.tag;
  KR_CO_TRY(const auto exact, co_await deps_.metadata.tags.get(repository, tag));
  if (!request.takes_reference) co_return exact.row ? std::optional("") : std::nullopt;
  if (exact.row && (!exact.row->provenance.is_imported() || is_commit(tag.str()))) co_return tag.str();

  // A branch's listing is cheaper to keep current than its whole manifest. A whole commit has each of its files.
  const Part part = part_of(tag);
  const auto other = part.name.empty() ? tag_of_part({tag, Part::kListing}) : part.revision;
  if (other && hub_for(request.name) != nullptr) {
    KR_CO_TRY(const auto found, co_await deps_.metadata.tags.get(repository, *other));
    if (found.row) co_return other->str();
  }
  if (const auto group = (co_await find_group(request.name)).value_or(std::nullopt)) co_return group->str();
  if (exact.row) co_return tag.str();
  if (!is_commit(tag.str())) co_return std::nullopt;
  const metadata::state::SeekManifest query{{repository, Digest::from_hex(fmt::format("{:0<64}", tag)).value()}};
  KR_CO_TRY(const auto next,
            co_await ask(deps_.metadata, deps_.metadata.shards().of(repository), query, metadata::Read::kLinearizable));
  for (const auto& found : next.manifests)
    if (found.name.manifest.hex().starts_with(tag.str())) co_return found.name.manifest.str();
  co_return std::nullopt;
}

net::Task<Import> Importer::poll(ImportRequest request) {
  const QualifiedTag name = request.name;
  const Repository& repository = name.repository;
  KR_CO_TRY(auto stored, co_await net::with_deadline(2 * kPollWait, find_stored(request), "reading the tag"));
  if (const auto tag = TagName::parse(stored.value_or("")); tag && is_importing({repository, *tag})) {
    KR_CO_CHECK(co_await net::sleep_for(kPollWait));
    co_return Import{ImportState::kRunning};
  }
  if (stored) co_return Import{.reference = *stored};
  if (scope_.size() >= kRunsMax) co_return fail(Code::kOverloaded, "too many imports are running");
  if (repository_of(request.spelling).value_or(Repository()) == repository)
    remember(spellings_, repository.str(), request.spelling, 1h);

  const bool may_list = request.takes_reference;
  const auto work = [=, this](const auto&) {
    return net::with_deadline(kImportTimeout, may_list ? import_cheapest(name) : import_tag(name));
  };
  const auto done = co_await runs_.join(scope_, (may_list ? "lookup of " : "import of ") + name.str(), work, kPollWait);
  if (done) {
    KR_CO_TRY(stored, co_await find_stored(request));
    co_return Import{.reference = stored.value_or("")};
  }
  const Code code = done.error().code;
  if (code == Code::kPending) co_return Import{ImportState::kRunning};
  if (code == Code::kDenied) co_return Import{ImportState::kGated};
  if (code == Code::kTooLarge || code == Code::kInvalidArgument) co_return std::unexpected(done.error());
  if (code != Code::kNotFound) co_return std::unexpected(done.error().as(Code::kUnavailable));
  if (request.takes_reference && name.tag.str() == "main") {
    KR_CO_TRY(const auto latest, co_await deps_.metadata.tags.get(repository, tag_of("latest").value()));
    if (latest.row) co_return Import{.reference = "latest"};
  }
  KR_CO_TRY(const auto tags, co_await deps_.metadata.tags.list(repository, "", 1));
  const bool exists = tags.repository_known || at_hub_.find(repository.str(), system_clock().wall());
  co_return Import{exists ? ImportState::kNoRevision : ImportState::kNoRepository};
}

net::Task<> Importer::import_cheapest(QualifiedTag name) {
  backend::HubClient* const hub = hub_for(name);
  const auto listing = tag_of_part({name.tag, Part::kListing});
  if (hub == nullptr || !listing || !part_of(name.tag).name.empty()) co_return co_await import_tag(name);
  KR_CO_TRY(const auto revision, co_await find_revision(*hub, name));
  auto content = co_await builder_.list(*hub, revision, kWholeFilesMax);
  if (!content && content.error().code != Code::kTooLarge) co_return std::unexpected(content.error());
  const auto is_fetched = [](const artifact::File& file) { return !file.git_hash.empty(); };
  if (!content || std::cmp_greater(std::ranges::count_if(content->files, is_fetched), kFetchesPerRequest))
    name.tag = *listing;
  co_return co_await import_tag(name);
}

net::Task<> Importer::import_tag(QualifiedTag name) {
  const auto* const place = deps_.backends == nullptr ? nullptr : deps_.backends->for_tag(name.repository, name.tag);
  const bool is_upstream = place != nullptr && !place->is_written;
  if (is_upstream) {
    const auto digest = co_await place->tag(name.repository, name.tag);
    if (!digest && digest.error().code != Code::kNotFound)
      log::warn("hub.import_failed", "tag={} error=\"{}\"", name, digest.error().detail);
    KR_CO_CHECK(digest);
  }
  KR_CO_TRY(const auto found,
            co_await catalog::find_tag(deps_.catalog, name.repository, name.tag, catalog::Intent::kChange));
  if (!found.row) co_return fail(Code::kNotFound, "tag {} not found", name);
  co_return Result<>();
}

net::Task<std::string> Importer::hub_description(QualifiedTag name) {
  backend::HubClient* const hub = hub_for(name);
  if (hub == nullptr) co_return fail(Code::kNotFound, "{} is not from a hub", name);
  KR_CO_TRY(const std::string id, co_await spelled_id(*hub, name.repository));
  const std::string& tag = name.tag.str();
  auto read = net::with_deadline(
      3s, tag == kOverview ? hub->describe_owner(id) : hub->describe({id, is_commit(tag) ? tag : ""}));
  co_return co_await descriptions_.get(Digest::of(name.str()).hex(), std::move(read));
}

net::Task<Excerpt> Importer::excerpt(content::Permit permit, Digest digest, http::Range range) {
  KR_CO_CHECK(deps_.store.check(permit, digest));
  const auto stored = co_await read_stored(permit, digest, range, kHeaderBytesMax);
  if (stored) co_return Excerpt{*stored, true};
  KR_CO_TRY(const Repository repository, permit.repository());
  const auto* const place = deps_.backends == nullptr ? nullptr : deps_.backends->for_blobs(repository.str());
  if (place == nullptr || place->backend->hub() == nullptr) co_return std::unexpected(stored.error());
  const std::string key = fmt::format("{}/blobs/{}", repository, digest);
  const Digest request = Digest::of(fmt::format("{} {} {}", key, range.offset, range.length));
  KR_CO_TRY(std::string bytes, co_await excerpts_.get(request.hex(), read_range(*place->backend, key, range)));
  co_return Excerpt{std::move(bytes), false};
}

}  // namespace kraken::hub

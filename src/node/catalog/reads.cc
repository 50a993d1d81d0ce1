// The catalog's reads of tags, manifests and lists of names.

#include <algorithm>
#include <span>

#include "src/net/deadline.h"
#include "src/net/each.h"
#include "src/node/catalog/backends/backend_importer.h"
#include "src/node/catalog/backends/backend_names.h"
#include "src/node/catalog/ownership.h"
#include "src/node/metadata/available.h"

namespace kraken::catalog {
namespace {

using content::ManifestContent;
using metadata::Available;

constexpr Duration kRecheckTimeout = std::chrono::seconds(1);

/// No replica is asked for a list while a quorum responds.
Consistency for_lists(Consistency consistency) {
  return consistency == Consistency::kStale ? Consistency::kWithoutQuorum : consistency;
}

TagTraits traits_of(const Catalog& catalog, const QualifiedTag& name, const TagRow& row) {
  const Protection protection = catalog.protection(name.repository, name.tag);
  const bool is_cached = row.provenance.is_cached();
  return {.is_immutable = row.revision != 0 && protection.from_overwrite && protection.from_delete,
          .is_mirrored = is_cached,
          .hides_upstream = !is_cached && !row.provenance.is_loaded() && catalog.importer() != nullptr &&
                            catalog.importer()->is_mirrored(name)};
}

/// An image that cannot be checked in time stays, and a pull of it then says what is wrong.
net::Task<bool> seems_stranded(const Catalog& catalog, Repository repository, Digest root) {
  const auto stranded = co_await net::with_deadline(kRecheckTimeout, is_stranded(catalog, std::move(repository), root));
  if (!stranded && stranded.error().code == Code::kCancelled) co_return stranded;
  co_return stranded.value_or(false);
}

/// The tag of a stranded image goes back to the image that a copy tool found there, or becomes a tombstone.
net::Task<> rescue_or_hide(const Catalog& catalog, QualifiedTag name, TagRow& row) {
  if (!row.provenance.is_cached()) co_return Result<>();
  KR_CO_TRY(const bool is_absent, co_await seems_stranded(catalog, name.repository, row.digest));
  if (!is_absent) co_return Result<>();
  KR_CO_TRY(const auto earlier, co_await last_owned(catalog.metadata(), std::move(name)));
  row.digest = earlier.value_or(row.digest);
  row.tombstone = !earlier;
  co_return Result<>();
}

/// Leaves the tags of stranded images out of a page, and fills it up again.
net::Task<metadata::TagsPage> without_stranded(const Catalog& catalog, Repository repository, metadata::TagsPage page,
                                               std::uint32_t limit) {
  constexpr std::size_t kChecksAtOnce = 16;
  metadata::TagRows& rows = catalog.metadata().tags;
  const auto is_cached = [](const state::NamedTag& one) { return one.row.provenance.is_cached(); };
  for (std::size_t checked = 0; checked < page.tags.size();) {
    const auto fresh = std::span(page.tags).subspan(checked);
    if (std::ranges::none_of(fresh, is_cached) || catalog.has_upstream(repository)) break;
    const std::string last = fresh.back().tag.str();
    const auto check = [&](std::size_t i) { return rescue_or_hide(catalog, {repository, fresh[i].tag}, fresh[i].row); };
    KR_CO_CHECK(co_await net::for_each_index(fresh.size(), kChecksAtOnce, check));
    std::erase_if(page.tags, [](const state::NamedTag& one) { return one.row.tombstone; });
    checked = page.tags.size();
    if (!page.more || checked >= limit) break;
    KR_CO_TRY(const auto next, co_await rows.list(repository, last, limit - static_cast<std::uint32_t>(checked)));
    page.tags.append_range(next.tags);
    page.more = next.more;
  }
  co_return page;
}

/// Returns the upstream's value as a row that is never committed.
net::Task<TagFound> find_upstream_tag(BackendImporter* importer, QualifiedTag name) {
  TagFound found;
  if (importer == nullptr) co_return found;
  KR_CO_TRY(const Digest digest, co_await importer->upstream_tag(std::move(name)));
  found.row = TagRow{.digest = digest, .provenance = {.origin = Origin::kCached}};
  co_return found;
}

/// Reads the manifest's row through `rows`, and then its bytes.
net::Task<ManifestContent> content_of(Catalog& catalog, metadata::ManifestRows& rows, Repository repository,
                                      Digest digest, bool is_tagged) {
  ManifestFound found;
  // A tag names only what has a row, and was read just now. So a row that some replica shows is the right one.
  if (is_tagged) found = (co_await rows.get(repository, digest, Read::kLocal)).value_or(ManifestFound());
  if (!found.row) {
    KR_CO_TRY(found, co_await rows.get(repository, digest));
    if (!found.row && !found.tombstone) {
      KR_CO_TRY(found, co_await find_in_backend(catalog, repository, digest, Intent::kRead, is_tagged));
    }
    if (!found.row || found.row->opaque()) co_return fail(Code::kNotFound, "{} has no manifest {}", repository, digest);
  }
  if (!is_tagged && found.row->provenance.is_cached() && !catalog.has_upstream(repository)) {
    KR_CO_TRY(const bool is_absent, co_await seems_stranded(catalog, repository, digest));
    if (is_absent) co_return fail(Code::kNotFound, "{} has no manifest {}", repository, digest);
  }
  auto body = co_await catalog.read_body(std::move(repository), digest);
  // The row says that the manifest exists, so missing bytes are an outage and never a 404.
  if (!body && body.error().code == Code::kNotFound) body.error().code = Code::kUnavailable;
  if (!body) co_return std::unexpected(std::move(body).error());
  co_return ManifestContent{.digest = digest,
                            .media_type = std::move(found.row->media_type),
                            .body = *std::move(body),
                            .is_cached = found.row->provenance.is_cached()};
}

}  // namespace

metadata::Client& Catalog::reader(Available& available, Consistency consistency) const {
  if (consistency == Consistency::kConfigured) consistency = policy_.consistency;
  return consistency == Consistency::kWithoutQuorum ? available.client() : metadata_;
}

net::Task<TagFound> Catalog::resolve(Available& available, const QualifiedTag& name, Consistency consistency) {
  if (consistency == Consistency::kStale) co_return co_await metadata_.tags.get_stale(name.repository, name.tag);
  if (consistency == Consistency::kUpstream) co_return co_await find_upstream_tag(importer(), name);
  KR_CO_TRY(TagFound found, co_await reader(available, consistency).tags.get(name.repository, name.tag));
  found.stale = available.stale();
  if (found.stale) co_return found;  // an import needs a quorum
  if (found.row && found.row->provenance.is_cached() && !has_upstream(name.repository)) {
    KR_CO_CHECK(co_await rescue_or_hide(*this, name, *found.row));
    if (found.row->tombstone) co_return TagFound();
  }
  if (!importer_) co_return found;
  KR_CO_TRY(found, co_await follow_backend(*this, name.repository, name.tag, std::move(found)));
  if (found.row && found.is_unconfirmed) found.stale = content::Staleness::of_backend({});
  co_return found;
}

net::Task<TagRead> Catalog::tag(QualifiedTag name, Consistency consistency) {
  Available available(metadata_);
  KR_CO_TRY(TagFound found, co_await resolve(available, name, consistency));
  if (!found.row && found.stale && consistency == Consistency::kConfigured)
    co_return co_await tag(std::move(name), Consistency::kStrict);
  TagRead read{.value = value_of(found.row), .stale = found.stale};
  if (read.value) {
    read.value->pushed_as = std::move(found.pushed_as);
    read.value->traits = traits_of(*this, name, *found.row);
  }
  co_return read;
}

net::Task<ManifestContent> Catalog::tagged_manifest(Available& available, QualifiedTag name, Consistency consistency) {
  KR_CO_TRY(TagFound found, co_await resolve(available, name, consistency));
  if (!found.row && found.stale)
    co_return fail(Code::kUnavailable, "tag {} is unknown to a possibly stale replica", name);
  if (!found.row) co_return fail(Code::kNotFound, "tag {} not found", name);
  metadata::ManifestRows& rows = reader(available, consistency).manifests;
  KR_CO_TRY(ManifestContent image, co_await content_of(*this, rows, name.repository, found.row->digest, true));
  image.revision = found.row->revision;
  image.stale = found.stale;
  image.pushed_as = std::move(found.pushed_as);
  image.tag = traits_of(*this, name, *found.row);
  if (found.row->revision == 0 && found.row->provenance.origin == Origin::kAdopted) {
    // Only the committed row has the tag's SHA-512 name. Its import was waiting for the same manifest.
    const auto imported =
        co_await net::with_deadline(kRecheckTimeout, find_tag(*this, name.repository, name.tag, Intent::kChange));
    if (imported && imported->row && imported->row->digest == image.digest) image.pushed_as = imported->pushed_as;
  }
  co_return image;
}

net::Task<ManifestContent> Catalog::manifest(Repository repository, content::Reference reference,
                                             Consistency consistency) {
  Available available(metadata_);
  const auto* const name = std::get_if<TagName>(&reference);
  auto reading = name != nullptr ? tagged_manifest(available, {repository, *name}, consistency)
                                 : content_of(*this, reader(available, consistency).manifests, repository,
                                              std::get<Digest>(reference), false);
  auto image = co_await std::move(reading);
  if (!available.stale()) co_return image;
  if (!image) co_return co_await manifest(std::move(repository), std::move(reference), Consistency::kStrict);
  image->stale = available.stale();
  co_return image;
}

net::Task<TagNames> Catalog::tags(Repository repository, std::string after, std::size_t count,
                                  Consistency consistency) {
  Available available(metadata_);
  metadata::TagRows& rows = reader(available, for_lists(consistency)).tags;
  const auto limit = static_cast<std::uint32_t>(count);
  KR_CO_TRY(auto found, co_await rows.list(repository, after, limit));
  if (!available.stale()) {
    KR_CO_TRY(found, co_await without_stranded(*this, repository, std::move(found), limit));
  }
  if (available.stale() && !found.repository_known)
    co_return co_await tags(std::move(repository), std::move(after), count, Consistency::kStrict);
  registry::Page page{.names = {}, .more = found.more, .stale = available.stale()};
  for (const auto& named : found.tags) page.names.push_back(named.tag.str());
  if (names_ && !page.stale) {
    KR_CO_TRY(page, co_await names_->with_tags(std::move(page), std::move(repository), std::move(after), count));
  }
  co_return TagNames{std::move(page), found.repository_known};
}

net::Task<metadata::TagsPage> Catalog::stored_tags(Repository repository, std::string after,
                                                   std::uint32_t limit) const {
  KR_CO_TRY(auto page, co_await metadata_.tags.list(repository, std::move(after), limit));
  co_return co_await without_stranded(*this, std::move(repository), std::move(page), limit);
}

net::Task<registry::Page> Catalog::repositories(std::string after, std::size_t count, Consistency consistency) {
  Available available(metadata_);
  metadata::TagRows& rows = reader(available, for_lists(consistency)).tags;
  KR_CO_TRY(const auto found, co_await rows.list_repositories(after, static_cast<std::uint32_t>(count)));
  registry::Page page{.names = {}, .more = found.more, .stale = available.stale()};
  for (const Repository& repository : found.repositories) page.names.push_back(repository.str());
  if (!names_ || page.stale) co_return page;
  co_return co_await names_->with_repositories(std::move(page), std::move(after), count);
}

net::Task<metadata::TagHistory> Catalog::history(QualifiedTag name) {
  Result<> imported;
  // An upstream tells no history, so asking it would only cache a tag that nobody has pulled.
  if (!has_upstream(name.repository)) imported = co_await prepare_tag_change(*this, name.repository, name.tag);
  if (imported && importer_) imported = co_await importer_->history(name);
  KR_CO_TRY(auto recorded, co_await metadata::recorded_history(metadata_, name));
  if (!recorded.events.empty()) co_return recorded;  // also during the backend's outage
  KR_CO_CHECK(imported);
  co_return fail(Code::kNotFound, "tag {} has no history", name);
}

net::Task<bool> Catalog::is_absent_locally(Repository repository, content::Reference reference) {
  if (!has_backends()) co_return false;
  if (const auto* const name = std::get_if<TagName>(&reference)) {
    KR_CO_TRY(const auto found, co_await net::with_deadline(kRecheckTimeout, metadata_.tags.get(repository, *name)));
    co_return !found.row;
  }
  KR_CO_TRY(const auto found,
            co_await net::with_deadline(kRecheckTimeout, stored_manifest(repository, std::get<Digest>(reference))));
  co_return !found.row;
}

}  // namespace kraken::catalog

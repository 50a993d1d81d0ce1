#include "src/node/upkeep/cache_pins.h"

#include "src/node/catalog/backends/backend_importer.h"
#include "src/node/catalog/lookup.h"
#include "src/node/metadata/image.h"
#include "src/node/metadata/lost.h"
#include "src/node/metadata/settings.h"

namespace kraken::upkeep {
namespace {

using metadata::kPins;

constexpr std::size_t kPinsMax = 1000;  // each eviction resolves them all

}  // namespace

Result<ImageName> ImageName::parse(std::string_view text) {
  const std::size_t at = text.find('@');
  if (at == std::string_view::npos) {
    KR_TRY(const auto name, QualifiedTag::parse(text));
    return ImageName{name.repository, name.tag};
  }
  KR_TRY(const auto repository, Repository::parse(text.substr(0, std::min(at, text.find(':')))));
  KR_TRY(const auto digest, Digest::parse(text.substr(at + 1)));
  return ImageName{repository, std::nullopt, digest};
}

net::Task<std::optional<Digest>> resolve_image(metadata::Client& metadata, ImageName name) {
  if (!name.tag) co_return name.digest;
  KR_CO_TRY(const auto found, co_await metadata.tags.get(name.repository, *name.tag));
  co_return found.row ? std::optional(found.row->digest) : std::nullopt;
}

net::Task<> pin_image(catalog::Catalog& catalog, ImageName name, AdmitPin admit) {
  metadata::Client& metadata = catalog.metadata();
  if (name.tag) KR_CO_CHECK(co_await catalog::prepare_tag_change(catalog, name.repository, *name.tag));
  KR_CO_TRY(const auto digest, co_await resolve_image(metadata, name));
  if (!digest) co_return fail(Code::kNotFound, "{} not found", name.str());
  KR_CO_TRY(const auto found,
            co_await catalog::find_manifest(catalog, name.repository, *digest, catalog::Intent::kChange));
  if (!found.row) co_return fail(Code::kNotFound, "{} not found", name.str());
  if (!found.row->provenance.is_cached())
    co_return fail(Code::kInvalidArgument, "{} is not cached from an upstream, so it does not expire", name.str());
  KR_CO_TRY(const auto pins, co_await list_pins(metadata));
  if (pins.size() >= kPinsMax && !pins.contains(name.str()))
    co_return fail(Code::kTooLarge, "the limit of {} pins is reached; unpin some, or push the image", kPinsMax);
  // So that every node knows the layers once it hears of the pin. During an outage, PinKeeper catches up.
  std::ignore = co_await catalog::parts_of(catalog, name.repository, *digest);
  if (admit && !pins.contains(name.str())) KR_CO_CHECK(co_await admit(name.repository, *digest));
  KR_CO_CHECK(co_await metadata.settings().put(kPins.of(name.str()), ""));
  co_return Result<>();
}

net::Task<bool> unpin_image(metadata::Client& metadata, ImageName name) {
  KR_CO_TRY(const auto pins, co_await list_pins(metadata, name.str()));
  KR_CO_CHECK(co_await metadata.settings().erase(kPins.of(name.str())));
  co_return pins.contains(name.str());
}

net::Task<std::set<std::string>> list_pins(metadata::Client& metadata, std::string prefix) {
  std::set<std::string> names;
  KR_CO_TRY(const auto rows, co_await metadata.settings().list(kPins.of(prefix)));
  for (const auto& row : rows) names.insert(kPins.rest_of(row.name));
  co_return names;
}

net::Task<std::set<Digest>> blobs_of_pin(metadata::Client& metadata, Repository repository, Digest root) {
  KR_CO_TRY(std::vector<Digest> images, co_await metadata::referrers_of(metadata, repository, root));
  KR_CO_TRY(const auto tags, co_await metadata::attached_tags(metadata, repository, root));
  for (const auto& tag : tags) images.push_back(tag.row.digest);
  images.push_back(root);
  std::set<Digest> blobs;
  for (const Digest& image : images) {
    KR_CO_TRY(const auto parts, co_await metadata::known_parts_of(metadata, repository, image));
    blobs.insert(parts.blobs.begin(), parts.blobs.end());
    for (const auto& part : parts.manifests) blobs.insert(part.digest);
    for (const Digest& digest : parts.absent) blobs.erase(digest);
  }
  co_return blobs;
}

net::Task<std::vector<PinnedImage>> pinned_images(metadata::Client& metadata) {
  std::vector<PinnedImage> images;
  KR_CO_TRY(const auto pins, co_await list_pins(metadata));
  for (const std::string& pin : pins) {
    KR_CO_TRY(const auto name, ImageName::parse(pin));
    KR_CO_TRY(const auto digest, co_await resolve_image(metadata, name));
    if (digest) images.push_back({name.repository, *digest});
  }
  co_return images;
}

net::Task<std::set<Digest>> pinned_blobs(metadata::Client& metadata) {
  std::set<Digest> blobs;
  KR_CO_TRY(const auto images, co_await pinned_images(metadata));
  for (const PinnedImage& image : images) {
    KR_CO_TRY(auto own, co_await blobs_of_pin(metadata, image.repository, image.root));
    blobs.merge(own);
  }
  co_return blobs;
}

net::Task<> import_pinned(catalog::Catalog& catalog, Repository repository, Digest root) {
  metadata::Client& metadata = catalog.metadata();
  KR_CO_CHECK(co_await catalog::parts_of(catalog, repository, root));
  KR_CO_CHECK(co_await catalog.importer()->referrers(repository, root));
  for (const char* suffix : {"", ".sig", ".att", ".sbom"}) {
    KR_CO_TRY(const auto tag, TagName::parse("sha256-" + root.hex() + suffix));
    KR_CO_TRY(const auto found, co_await catalog::find_tag(catalog, repository, tag, catalog::Intent::kChange));
    if (found.row) KR_CO_CHECK(co_await catalog::parts_of(catalog, repository, found.row->digest));
  }
  KR_CO_CHECK(co_await metadata.propose(metadata::state::NoteReferrersCached{repository, root}));
  co_return Result<>();
}

net::Task<> fetch_pinned(catalog::Catalog& catalog, Repository repository, Digest root) {
  metadata::Client& metadata = catalog.metadata();
  KR_CO_TRY(const auto wanted, co_await blobs_of_pin(metadata, repository, root));
  Result<> missing;
  for (const Digest& digest : wanted) {
    // A blob that another repository brought is not yet this one's, and only the upstream can grant it.
    KR_CO_TRY(const auto found, co_await metadata.blobs.get_in(repository, digest, metadata::Read::kLocal));
    if (found.readable() && metadata::is_secured(*found.row, "")) continue;
    const auto fetched = co_await catalog.importer()->blob(repository, digest);
    if (!fetched && fetched.error().code != Code::kNotFound) co_return fetched;
    if (!fetched) missing = fetched;
  }
  co_return missing;
}

}  // namespace kraken::upkeep

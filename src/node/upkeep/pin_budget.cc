#include "src/node/upkeep/pin_budget.h"

#include <algorithm>
#include <map>

#include "src/base/human.h"
#include "src/core/manifest.h"
#include "src/net/deadline.h"
#include "src/node/blobs/upkeep/disk.h"
#include "src/node/upkeep/cache_pins.h"

namespace kraken::upkeep {
namespace {

constexpr Duration kBudgetTimeout = std::chrono::seconds(1);
// A manifest may claim any size, and the sum must not overflow.
constexpr std::uint64_t kClaimedBytesMax = std::uint64_t{1} << 46;

using BlobSizes = std::map<Digest, std::uint64_t>;

/// Adds those of the blobs that the nodes store, and returns the others.
net::Task<std::set<Digest>> add_stored(metadata::Client& metadata, std::set<Digest> blobs, BlobSizes& sizes) {
  std::set<Digest> lacking;
  for (const Digest& digest : blobs) {
    KR_CO_TRY(const auto found, co_await metadata.blobs.get(digest, false, metadata::Read::kLocal));
    if (found.readable() && !found.row->holders.empty()) {
      sizes[digest] = found.row->size;
    } else {
      lacking.insert(digest);
    }
  }
  co_return lacking;
}

/// Adds all blobs of an image, and returns whether the nodes lack any. Only their manifests have the sizes of those.
net::Task<bool> add_image(catalog::Catalog& catalog, Repository repository, Digest root, BlobSizes& sizes) {
  metadata::Client& metadata = catalog.metadata();
  KR_CO_TRY(const auto blobs, co_await blobs_of_pin(metadata, repository, root));
  KR_CO_TRY(const auto lacking, co_await add_stored(metadata, blobs, sizes));
  if (lacking.empty()) co_return false;
  for (const Digest& digest : blobs) {
    KR_CO_TRY(const auto found, co_await metadata.manifests.get(repository, digest));
    const auto is_lacking = [&lacking](const Digest& reference) { return lacking.contains(reference); };
    if (!found.row || std::ranges::none_of(found.row->references, is_lacking)) continue;
    const auto body = co_await catalog.read_body(repository, digest);
    if (!body && body.error().code == Code::kNotFound) continue;  // fetch_pinned reports it
    KR_CO_CHECK(body);
    KR_CO_TRY(const Manifest manifest, Manifest::parse(*body, found.row->media_type));
    for (const Descriptor& reference : manifest.references)
      if (is_lacking(reference.digest)) sizes[reference.digest] = std::min(reference.size, kClaimedBytesMax);
  }
  co_return true;
}

/// None: the node does not tell. Its ledger still refuses what cannot fit.
net::Task<std::optional<std::uint64_t>> budget_of(blobs::Service& blobs, std::string label) {
  if (label == blobs.self()) co_return std::optional(blobs.disk.pin_budget());
  const auto state = co_await net::with_deadline(kBudgetTimeout, blobs.peers.look(std::move(label)));
  if (!state && state.error().code == Code::kCancelled) co_return std::unexpected(state.error());
  co_return state ? state->pin_budget : std::nullopt;
}

net::Task<> check_budgets(blobs::Service& blobs, BlobSizes sizes) {
  std::map<std::string, std::uint64_t> needs;  // by label
  for (const auto& [digest, bytes] : sizes)
    for (const std::string& owner : blobs.disk.owners(digest)) needs[owner] += bytes;
  for (const auto& [label, bytes] : needs) {
    KR_CO_TRY(const auto budget, co_await budget_of(blobs, label));
    if (budget && bytes > *budget)
      co_return fail(Code::kTooLarge,
                     "pinned images would take {} on {}, whose budget for pins is {}: half of the space that pushed "
                     "images and blobs.reserve leave. Unpin others, pin one platform by its digest, or add disk space",
                     human_bytes(static_cast<double>(bytes)), label, human_bytes(static_cast<double>(*budget)));
  }
  co_return Result<>();
}

}  // namespace

net::Task<> check_new_pin(catalog::Catalog& catalog, blobs::Service& blobs, Repository repository, Digest root) {
  BlobSizes sizes;
  KR_CO_CHECK(co_await add_image(catalog, std::move(repository), root, sizes));
  KR_CO_TRY(const auto images, co_await pinned_images(catalog.metadata()));
  for (const PinnedImage& image : images) KR_CO_CHECK(co_await add_image(catalog, image.repository, image.root, sizes));
  co_return co_await check_budgets(blobs, std::move(sizes));
}

net::Task<> check_pin_fetch(catalog::Catalog& catalog, blobs::Service& blobs, Repository repository, Digest root) {
  BlobSizes sizes;
  KR_CO_TRY(const bool lacks_any, co_await add_image(catalog, std::move(repository), root, sizes));
  if (!lacks_any) co_return Result<>();
  KR_CO_TRY(auto pinned, co_await pinned_blobs(catalog.metadata()));
  KR_CO_CHECK(co_await add_stored(catalog.metadata(), std::move(pinned), sizes));
  co_return co_await check_budgets(blobs, std::move(sizes));
}

}  // namespace kraken::upkeep

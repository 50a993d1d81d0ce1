#include "src/node/migrations/complete_index.h"

#include <algorithm>
#include <iterator>

#include "src/net/parallel.h"
#include "src/node/catalog/lookup.h"
#include "src/node/catalog/manifest_push.h"
#include "src/node/metadata/aliases.h"
#include "src/node/metadata/lost.h"

namespace kraken::migrations {

using namespace metadata;

namespace {

// Each may hold a body of kManifestBytesMax.
constexpr std::size_t kIndexedAtOnce = 4;

/// None: no disk has it any more, or it is too large for a manifest.
net::Task<std::optional<std::string>> text_of(catalog::Catalog& catalog, Repository repository, Digest digest) {
  auto body = co_await catalog::read_manifest(catalog, std::move(repository), digest);
  if (body) co_return *std::move(body);
  if (body.error().code == Code::kNotFound || body.error().code == Code::kTooLarge) co_return std::nullopt;
  KR_CO_TRY(const auto found, co_await catalog.metadata().blobs.get(digest));
  if (!found.row || is_lost(*found.row)) co_return std::nullopt;
  co_return std::unexpected(std::move(body).error());
}

net::Task<std::vector<Digest>> bring_all(catalog::Catalog& catalog, Repository repository,
                                         std::vector<Descriptor> children, int depth);

/// `depth`: of the index that names it. Those that cannot come.
net::Task<std::vector<Digest>> bring(catalog::Catalog& catalog, Repository repository, Descriptor child, int depth) {
  const Digest digest = child.digest;
  KR_CO_TRY(const auto found, co_await catalog.metadata().manifests.get(repository, digest));
  if (found.row && !found.row->opaque()) co_return std::vector<Digest>{};  // an index is completed by itself
  KR_CO_TRY(const auto body, co_await text_of(catalog, repository, digest));
  if (!body) co_return std::vector{digest};
  auto manifest = Manifest::parse(*body, child.media_type);
  if (!manifest) manifest = Manifest::parse(*body, "");
  if (!manifest) co_return std::vector<Digest>{};  // a blob: the index refers to it, and it names nothing
  KR_CO_TRY(const auto unknown, co_await catalog::translate(catalog, repository, manifest->references));
  if (!unknown.empty()) co_return std::vector{digest};

  catalog::ManifestPush push = catalog::push_of(repository, digest, body->size(), *std::move(manifest));
  std::vector<Digest> lacking;
  if (!push.children.empty() && depth < kIndexDepthMax) {
    // First, so that they are there even if this one cannot come.
    KR_CO_TRY(lacking, co_await bring_all(catalog, repository, push.children, depth + 1));
  }
  const auto pushed = co_await catalog.put(std::move(push));
  if (!pushed && pushed.error().code != Code::kInvalidArgument) co_return std::unexpected(pushed.error());
  if (!pushed || pushed->what != catalog::Written::What::kStored) lacking.push_back(digest);
  co_return lacking;
}

net::Task<std::vector<Digest>> bring_all(catalog::Catalog& catalog, Repository repository,
                                         std::vector<Descriptor> children, int depth) {
  std::vector<net::Task<std::vector<Digest>>> pushes;
  for (Descriptor& child : children) pushes.push_back(bring(catalog, repository, std::move(child), depth));
  auto results = co_await net::parallel(std::move(pushes), kIndexedAtOnce);
  std::vector<Digest> lacking;
  for (auto& result : results) {
    if (!result) co_return std::unexpected(std::move(result).error());
    std::ranges::copy(*result, std::back_inserter(lacking));
  }
  co_return lacking;
}

}  // namespace

net::Task<std::vector<Digest>> complete_index(catalog::Catalog& catalog, state::NamedManifest index) {
  // A backend's index needs only the platforms that are pulled. Completing it would fetch all of them.
  KR_CO_TRY(const auto found, co_await catalog.metadata().manifests.get(index.repository, index.manifest));
  if (found.row && found.row->push.is_import()) co_return std::vector<Digest>{};
  KR_CO_TRY(const auto body, co_await text_of(catalog, index.repository, index.manifest));
  if (!body) co_return std::vector{index.manifest};
  auto manifest = Manifest::parse(*body, "");
  if (!manifest) co_return std::vector{index.manifest};
  // Version 1 knew no names but SHA-256.
  std::erase_if(manifest->references, [](const Descriptor& one) { return !one.is_child() || one.sha512; });
  co_return co_await bring_all(catalog, std::move(index.repository), std::move(manifest->references), 1);
}

}  // namespace kraken::migrations

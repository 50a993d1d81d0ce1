#include "src/node/catalog/reach.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "src/net/parallel.h"
#include "src/node/catalog/lookup.h"
#include "src/node/catalog/manifest_push.h"

namespace kraken::catalog {
namespace {

// Each may hold a body of kManifestBytesMax.
constexpr std::size_t kAtOnce = 8;

struct Inspected {
  std::vector<DigestName> missing;  // the manifest itself, or what it names
  std::optional<ManifestPush> brought;
  std::vector<Descriptor> children;
};

// An image's row has the references that hold its layers. An index's may be older than the rows of what it names, or
// outlive them.
net::Task<Inspected> look_at(Catalog& catalog, Repository repository, Descriptor child) {
  KR_CO_TRY(const auto found, co_await catalog.metadata().manifests.get(repository, child.digest));
  const bool there = found.row && !found.row->opaque() && !found.row->provenance.is_cached();
  Inspected inspected;
  if (there && !Manifest::is_index_type(found.row->media_type)) co_return inspected;
  const DigestName name = child.sha512.value_or(child.digest);
  const auto body = co_await read_manifest(catalog, repository, child.digest);
  if (!body && body.error().code == Code::kNotFound && !there) {
    inspected.missing = {name};
    co_return inspected;
  }
  if (!body) {
    const bool too_large = body.error().code == Code::kTooLarge;
    const Code code = body.error().code == Code::kNotFound ? Code::kUnavailable : body.error().code;
    co_return fail(too_large ? Code::kInvalidArgument : code, "manifest {} referenced by the index: {}",
                   child.digest.str(), body.error().detail);
  }
  auto manifest = Manifest::parse(*body, child.media_type);
  // The index may call it something else than it does itself, which is what it will be served as.
  if (!manifest) manifest = Manifest::parse(*body, "");
  if (!manifest)
    co_return fail(Code::kInvalidArgument, "manifest {} referenced by the index: {}", child.digest.str(),
                   manifest.error().detail);
  KR_CO_TRY(inspected.missing, co_await translate(catalog, repository, manifest->references));
  ManifestPush push = push_of(std::move(repository), child.digest, body->size(), *std::move(manifest));
  inspected.children = push.children;
  if (!there) inspected.brought = std::move(push);
  co_return inspected;
}

}  // namespace

net::Task<Reached> reach(Catalog& catalog, Repository repository, std::vector<Descriptor> children) {
  Reached reached;
  std::set<Digest> seen;
  std::size_t references = 0;
  for (int depth = 1; !children.empty(); ++depth) {
    if (depth > kIndexDepthMax)
      co_return fail(Code::kInvalidArgument, "indexes are nested deeper than {}", kIndexDepthMax);
    std::vector<net::Task<Inspected>> looks;
    for (Descriptor& child : children) {
      if (!seen.insert(child.digest).second) continue;
      looks.push_back(look_at(catalog, repository, std::move(child)));
    }
    children.clear();
    references += looks.size();
    auto results = co_await net::parallel(std::move(looks), kAtOnce);
    std::vector<ManifestPush>& brought = reached.brought.emplace_back();
    for (auto& result : results) {
      if (!result) co_return std::unexpected(std::move(result).error());
      Inspected& inspected = *result;
      std::ranges::move(inspected.missing, std::back_inserter(reached.missing));
      std::ranges::move(inspected.children, std::back_inserter(children));
      if (!inspected.brought) continue;
      references += inspected.brought->references.size();
      brought.push_back(*std::move(inspected.brought));
    }
    if (references + children.size() > kReachedReferencesMax)
      co_return fail(Code::kInvalidArgument, "the manifests of the index reference more than {} blobs",
                     kReachedReferencesMax);
  }
  std::erase_if(reached.brought, [](const auto& level) { return level.empty(); });
  co_return reached;
}

}  // namespace kraken::catalog

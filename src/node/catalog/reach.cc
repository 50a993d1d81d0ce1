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
constexpr std::size_t kReachedAtOnce = 8;

struct Inspected {
  std::vector<DigestName> missing;  // the manifest itself, or what it names
  std::optional<ManifestPush> brought;
  std::vector<Descriptor> children;
};

/// Whether the failed read of a manifest leaves it missing. A load does not wait for its upstream to come back.
net::Task<bool> means_missing(Catalog& catalog, Digest digest, Code failure, bool is_load) {
  if (failure == Code::kNotFound) co_return true;
  if (!is_load || failure == Code::kCancelled) co_return false;
  KR_CO_TRY(const auto stored, co_await catalog.metadata().blobs.get(digest));
  co_return !stored.readable();
}

// An image's row has the references that hold its layers. An index's may be older than the rows of what it names, or
// outlive them.
net::Task<Inspected> look_at(Catalog& catalog, Repository repository, Descriptor child, bool is_load) {
  KR_CO_TRY(const auto found, co_await catalog.metadata().manifests.get(repository, child.digest));
  const bool there = found.row && !found.row->opaque() && !found.row->provenance.is_cached();
  Inspected inspected;
  if (there && !Manifest::is_index_type(found.row->media_type)) co_return inspected;
  const DigestName name = child.sha512.value_or(child.digest);
  const auto body = co_await read_manifest(catalog, repository, child.digest);
  if (!body && !there) {
    KR_CO_TRY(const bool is_missing, co_await means_missing(catalog, child.digest, body.error().code, is_load));
    if (is_missing) {
      inspected.missing = {name};
      co_return inspected;
    }
  }
  if (!body) {
    const bool too_large = body.error().code == Code::kTooLarge;
    const Code code = body.error().code == Code::kNotFound ? Code::kUnavailable : body.error().code;
    co_return fail(too_large ? Code::kInvalidArgument : code, "manifest {} referenced by the index: {}", child.digest,
                   body.error().detail);
  }
  auto manifest = Manifest::parse(*body, child.media_type);
  // The index may call it something else than it does itself, which is what it will be served as.
  if (!manifest) manifest = Manifest::parse(*body, "");
  if (!manifest)
    co_return fail(Code::kInvalidArgument, "manifest {} referenced by the index: {}", child.digest,
                   manifest.error().detail);
  KR_CO_TRY(inspected.missing, co_await translate(catalog, repository, manifest->references));
  ManifestPush push = push_of(std::move(repository), child.digest, body->size(), *std::move(manifest));
  push.is_load = is_load;
  inspected.children = push.children;
  if (!there) inspected.brought = std::move(push);
  co_return inspected;
}

}  // namespace

net::Task<Reached> reach(Catalog& catalog, const ManifestPush& index) {
  std::vector<Descriptor> children = index.children;
  Reached reached;
  std::set<Digest> seen;
  std::size_t references = 0;
  for (int depth = 1; !children.empty(); ++depth) {
    if (depth > kIndexDepthMax)
      co_return fail(Code::kInvalidArgument, "indexes are nested deeper than {}", kIndexDepthMax);
    std::vector<net::Task<Inspected>> looks;
    for (Descriptor& child : children) {
      if (!seen.insert(child.digest).second) continue;
      looks.push_back(look_at(catalog, index.repository, std::move(child), index.is_load));
    }
    children.clear();
    references += looks.size();
    auto results = co_await net::parallel(std::move(looks), kReachedAtOnce);
    std::vector<ManifestPush>& brought = reached.brought.emplace_back();
    for (auto& result : results) {
      if (!result) co_return std::unexpected(std::move(result).error());
      Inspected& inspected = *result;
      std::ranges::move(inspected.missing, std::back_inserter(reached.missing));
      std::ranges::move(inspected.children, std::back_inserter(children));
      if (!inspected.brought) continue;
      if (index.is_load) inspected.brought->provenance = index.provenance;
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

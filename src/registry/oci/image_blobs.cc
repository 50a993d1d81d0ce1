#include "src/registry/oci/image_blobs.h"

#include <fnmatch.h>

#include <algorithm>
#include <set>

#include "src/core/json_shape.h"
#include "src/core/json_text.h"
#include "src/core/manifest_json.h"

namespace kraken::registry {
namespace {

/// The digests that an index lists for the platform or for none. REQUIRES: Manifest::parse accepts it.
Result<std::set<std::string>> entries_for(const std::string& index, const std::string& platform) {
  if (json_shape(index).values > kManifestValuesMax) return fail(Code::kTooLarge, "the index is too large");
  auto document = nlohmann::json::parse(index, nullptr, false);
  std::set<std::string> digests;
  for (const auto& entry : document["manifests"]) {
    const auto own = entry.find("platform");
    if (own == entry.end() || !own->is_object() ||
        fmt::format("{}/{}/{}/", text_at(*own, "os"), text_at(*own, "architecture"), text_at(*own, "variant"))
            .starts_with(platform + "/"))
      digests.insert(text_at(entry, "digest"));
  }
  return digests;
}

bool is_included(const nlohmann::json& layer, const std::vector<std::string>& patterns) {
  const auto annotations = layer.find("annotations");
  if (annotations == layer.end() || !annotations->is_object()) return false;
  std::string path = text_at(*annotations, "org.cncf.model.filepath");
  if (path.empty()) path = text_at(*annotations, "org.opencontainers.image.title");
  return !path.empty() && std::ranges::any_of(patterns, [&](const std::string& pattern) {
    return ::fnmatch(pattern.c_str(), path.c_str(), 0) == 0;
  });
}

/// The digests of the included layers and, if there are any, of the configuration. REQUIRES: as entries_for.
Result<std::set<std::string>> files_for(const std::string& manifest, const std::vector<std::string>& patterns) {
  if (json_shape(manifest).values > kManifestValuesMax) return fail(Code::kTooLarge, "the manifest is too large");
  auto document = nlohmann::json::parse(manifest, nullptr, false);
  std::set<std::string> digests;
  for (const auto& layer : document["layers"])
    if (is_included(layer, patterns)) digests.insert(text_at(layer, "digest"));
  if (!digests.empty()) digests.insert(text_at(document["config"], "digest"));
  return digests;
}

struct ImageWalk {
  Interfaces source;
  content::Permit permit;
  std::string platform;
  std::vector<std::string> include;
  std::set<Digest> seen = {};
  std::map<Digest, std::uint64_t> blobs = {};

  net::Task<> visit_manifest(Reference reference, int depth) {
    KR_CO_TRY(const auto content, co_await source.store->manifest(permit, std::move(reference)));
    KR_CO_TRY(auto manifest, Manifest::parse(content.body, content.media_type));
    if (manifest.is_index ? platform != kAllPlatforms : !include.empty()) {
      KR_CO_TRY(const auto wanted,
                manifest.is_index ? entries_for(content.body, platform) : files_for(content.body, include));
      std::erase_if(manifest.references, [&](const Descriptor& entry) {
        return !wanted.contains(entry.sha512 ? entry.sha512->str() : entry.digest.str());
      });
    }
    for (const Descriptor& entry : manifest.references) {
      const auto visited = co_await visit(entry, depth);
      // A sparse index lacks some of its images.
      if (!visited && !(entry.is_child() && visited.error().code == Code::kNotFound)) co_return visited;
    }
    co_return Result<>();
  }

  net::Task<> visit(Descriptor entry, int depth) {
    if (!seen.insert(entry.digest).second) co_return Result<>();
    if (seen.size() > 2 * kManifestReferencesMax) co_return fail(Code::kTooLarge, "the image has too many parts");
    if (entry.sha512 && source.aliases != nullptr) {
      KR_CO_TRY(entry.digest, co_await source.aliases->find(*entry.sha512));
    }
    if (entry.is_child() && depth < kIndexDepthMax) co_return co_await visit_manifest(entry.digest, depth + 1);
    KR_CO_CHECK(source.store->check(permit, entry.digest));
    blobs.emplace(entry.digest, entry.size);
    co_return Result<>();
  }
};

}  // namespace

net::Task<std::map<Digest, std::uint64_t>> image_blobs(Interfaces source, content::Permit permit, Reference reference,
                                                       std::string platform, std::vector<std::string> include) {
  ImageWalk walk{source, std::move(permit), platform, include};
  KR_CO_CHECK(co_await walk.visit_manifest(std::move(reference), 0));
  if (walk.blobs.empty() && !include.empty())
    co_return fail(Code::kNotFound, "no file of the image matches {}", fmt::join(include, " or "));
  if (walk.blobs.empty() && platform != kAllPlatforms)
    co_return fail(Code::kNotFound, "the index has no image for {}", platform);
  co_return std::move(walk.blobs);
}

}  // namespace kraken::registry

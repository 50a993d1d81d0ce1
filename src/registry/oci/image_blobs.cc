#include "src/registry/oci/image_blobs.h"

#include <fnmatch.h>

#include <algorithm>
#include <set>

#include "src/core/manifest_labels.h"

namespace kraken::registry {
namespace {

/// The digests that an index lists for the platform or for none. REQUIRES: Manifest::parse accepts it.
Result<std::set<std::string>> entries_for(const std::string& index, const std::string& platform) {
  KR_TRY(const auto labels, ManifestLabels::read(index, "index"));
  std::set<std::string> digests;
  for (const auto& [entry] : labels.manifests.value) {
    const auto& own = entry.platform.value;
    if (!own || fmt::format("{}/{}/{}/", own->os.value, own->architecture.value, own->variant.value)
                    .starts_with(platform + "/"))
      digests.insert(entry.digest.value);
  }
  return digests;
}

bool is_included(const Annotations& annotations, const std::vector<std::string>& patterns) {
  std::string path = annotations.at("org.cncf.model.filepath");
  if (path.empty()) path = annotations.at("org.opencontainers.image.title");
  return !path.empty() && std::ranges::any_of(patterns, [&](const std::string& pattern) {
    return ::fnmatch(pattern.c_str(), path.c_str(), 0) == 0;
  });
}

/// The digests of the included layers and, if there are any, of the configuration. REQUIRES: as entries_for.
Result<std::set<std::string>> files_for(const std::string& manifest, const std::vector<std::string>& patterns) {
  KR_TRY(const auto labels, ManifestLabels::read(manifest));
  std::set<std::string> digests;
  for (const auto& [layer] : labels.layers.value)
    if (is_included(layer.annotations.value, patterns)) digests.insert(layer.digest.value);
  if (!digests.empty()) digests.insert(labels.config.value.digest.value);
  return digests;
}

struct ImageWalk {
  Interfaces source;
  content::Permit permit;
  std::string platform;
  std::vector<std::string> include;
  std::set<Digest> seen = {};
  std::map<Digest, std::uint64_t> blobs = {};
  std::set<Digest> configurations = {};

  net::Task<> visit_manifest(Reference reference, int depth) {
    KR_CO_TRY(const auto content, co_await source.store->manifest(permit, std::move(reference)));
    KR_CO_TRY(auto manifest, Manifest::parse(content.body, content.media_type));
    if (!manifest.is_index && !manifest.references.empty()) configurations.insert(manifest.references.front().digest);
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

net::Task<std::string> image_id(Interfaces source, content::Permit permit, Reference reference, std::string platform) {
  ImageWalk walk{source, std::move(permit), std::move(platform), {}};
  KR_CO_CHECK(co_await walk.visit_manifest(std::move(reference), 0));
  co_return walk.configurations.size() == 1 ? std::string(walk.configurations.begin()->str()) : std::string();
}

}  // namespace kraken::registry

#pragma once
// Cached images that neither expire nor lose their layers to eviction. Threads: any loop.

#include <functional>
#include <set>
#include <vector>

#include "src/node/catalog/catalog.h"
#include "src/node/metadata/client.h"

namespace kraken::upkeep {

/// REPOSITORY:TAG or REPOSITORY@DIGEST.
struct ImageName {
  Repository repository;
  std::optional<TagName> tag = {};
  Digest digest = {};

  static Result<ImageName> parse(std::string_view text);
  std::string str() const { return repository.str() + (tag ? ":" + tag->str() : "@" + digest.str()); }
};

/// What the name points to in the catalog, without asking an upstream.
net::Task<std::optional<Digest>> resolve_image(metadata::Client& metadata, ImageName name);

/// May refuse to pin the image with this manifest.
using AdmitPin = std::function<net::Task<>(Repository, Digest)>;
/// A pinned tag keeps whichever image it points to. Imports the manifest if necessary.
net::Task<> pin_image(catalog::Catalog& catalog, ImageName name, AdmitPin admit = {});
/// Whether it was pinned.
net::Task<bool> unpin_image(metadata::Client& metadata, ImageName name);
net::Task<std::set<std::string>> list_pins(metadata::Client& metadata, std::string prefix = {});
/// The manifests and blobs of an image and its attachments, from the catalog alone.
net::Task<std::set<Digest>> blobs_of_pin(metadata::Client& metadata, Repository repository, Digest root);
struct PinnedImage {
  Repository repository;
  Digest root;
};
/// What the pins point to now.
net::Task<std::vector<PinnedImage>> pinned_images(metadata::Client& metadata);
/// The manifests and blobs of all pinned images.
net::Task<std::set<Digest>> pinned_blobs(metadata::Client& metadata);

// These two complete a pinned image. REQUIRES: the catalog has an importer.

/// Imports the image's platforms and signatures, as far as its upstream has them.
net::Task<> import_pinned(catalog::Catalog& catalog, Repository repository, Digest root);
/// Fetches the blobs that the nodes lack. kNotFound, after all others, if the upstream lacks one too.
net::Task<> fetch_pinned(catalog::Catalog& catalog, Repository repository, Digest root);

}  // namespace kraken::upkeep

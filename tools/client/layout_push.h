#pragma once
// Pushes a layout's image in two steps, so that a command can send many before it changes any tag. Blocks.
// Threads: not on a loop.

#include "tools/client/layout_index.h"
#include "tools/client/transfer.h"

namespace kraken::client {

/// The registry has all that these manifests reference.
struct StagedImage {
  LayoutManifest manifest;                              // another than the layout's, if that lacks platforms
  std::map<std::string, LayoutManifest> attachments{};  // by tag
};

/// Sends the image and its attachments, and changes no tag. It notes the platforms that the layout lacks.
Result<StagedImage> stage_image(Registry& registry, Observer& observer, const Layout& layout, const LayoutImage& image);
/// Stores the manifest by its digest, which keeps its blobs from garbage collection.
Result<> hold_image(Registry& registry, const StagedImage& image);
/// `reference` comes last, so that no admission controller finds the image without its signature.
Result<> publish_image(Registry& registry, const StagedImage& image, const std::string& reference);

}  // namespace kraken::client

#pragma once
// An OCI image layout to and from a registry. Both return the manifest's digest. Blocks.
// Threads: not on a loop.

#include <vector>

#include "src/client/transfer.h"

namespace kraken::client {

bool is_layout(const std::filesystem::path& directory);

/// An image of a layout, by the names under which it was pulled. Either may be empty.
struct LayoutImage {
  Digest digest;
  std::string repository, tag;
};
/// Without signatures and other attachments, in the order in which they were added.
Result<std::vector<LayoutImage>> images_in(const std::filesystem::path& layout);
/// With its attachments.
Result<> push_layout_image(Transfer transfer, const Digest& image, const std::string& reference);
/// The only image, or else the one with the destination's name, or else the last.
Result<Digest> push_layout(Transfer transfer, const std::string& reference);
/// Adds the image and its attachments, in place of one with the same name.
Result<Digest> pull_layout(Transfer transfer, const Repository& name, const std::string& reference,
                           bool with_attachments = true);

}  // namespace kraken::client

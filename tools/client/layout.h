#pragma once
// An OCI image layout to and from a registry. Blocks.
// Threads: not on a loop.

#include <optional>

#include "tools/client/layout_index.h"
#include "tools/client/transfer.h"

namespace kraken::client {

bool is_layout(const std::filesystem::path& directory);

/// With its attachments. `layout` is what `transfer.root` contains.
Result<> push_layout_image(Transfer transfer, const LayoutContents& layout, const Digest& image,
                           const std::string& reference);
/// The image that choose_image finds. Returns its digest.
Result<Digest> push_layout(Transfer transfer, const std::string& reference, const std::string& selected);

struct LayoutPull {
  bool with_attachments = true;
  bool overwrites = false;  // another tool's image that has only the same tag for its name
};
struct Pulled {
  Digest digest;
  std::optional<Error> attachments = {};  // why some may be missing
};
/// Adds the image and its attachments, in place of one with the same name.
Result<Pulled> pull_layout(Transfer transfer, const Repository& name, const std::string& reference, LayoutPull options);

}  // namespace kraken::client

#pragma once
// Adds a registry's image to an OCI image layout. Blocks. Threads: not on a loop.

#include <optional>

#include "tools/client/layout_index.h"
#include "tools/client/transfer.h"

namespace kraken::client {

struct LayoutPull {
  bool with_attachments = true;
  bool overwrites = false;  // another tool's image that has only the same tag for its name
};
struct Pulled {
  Digest digest;
  std::optional<Error> attachments = {};  // why some may be missing
};
/// Adds the image and its attachments as `name`, in place of an image that has this name.
Result<Pulled> pull_layout(Transfer transfer, const std::string& reference, const LayoutName& name, LayoutPull options);

}  // namespace kraken::client

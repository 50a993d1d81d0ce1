#pragma once
// The one reader of saved images, as a directory or a tar archive: an OCI layout, what `docker save` wrote before it
// adopted that, or skopeo's `dir:`. Blocks. Threads: not on a loop.

#include <functional>

#include "tools/client/layout_index.h"

namespace kraken::client {

/// Otherwise it is a directory of plain files.
bool has_images(const std::filesystem::path& directory);

/// Calls `use` with a layout that has at least one image. For that time, an archive is unpacked into the
/// WorkDirectory of `purpose`.
Result<> with_images(const std::filesystem::path& path, std::string_view purpose,
                     const std::function<Result<>(const Layout&)>& use);

}  // namespace kraken::client

#pragma once
// Directories with images or their names, which other accounts of the host must not read. Blocks. Threads: any.

#include <filesystem>

#include "src/base/error.h"

namespace kraken::file {

/// Creates the directory if necessary, and gives it mode 0700. Its parents keep their modes, because they also hold
/// what others need, such as ca.crt. One whose mode cannot be changed, as on a volume with fsGroup, is accepted if only
/// its owner and group have access. kInvalidArgument otherwise, and for a shared directory such as /tmp.
Result<> make_private_folder(const std::filesystem::path& folder);

}  // namespace kraken::file

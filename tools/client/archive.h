#pragma once
// Pushes a tar archive from `docker save`, or of an OCI image layout. Blocks. Threads: not on a loop.

#include "tools/client/transfer.h"

namespace kraken::client {

/// `transfer.root` is the archive, which the host's `tar` unpacks. `selected` is as for choose_image. Returns the
/// manifest's digest.
Result<Digest> push_archive(Transfer transfer, const std::string& reference, const std::string& selected);

}  // namespace kraken::client

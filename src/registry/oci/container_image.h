#pragma once
// Tells container images from models and other artifacts. Threads: any loop. The interfaces outlive the call.

#include "src/registry/oci/registry.h"

namespace kraken::registry {

/// kInvalidArgument unless a runtime can unpack the manifest or, of an index, one of its entries. With `platform`,
/// OS/ARCH, a manifest outside an index must also be for that platform; this reads its configuration.
/// Uses `store` and `aliases`.
net::Task<> check_container_image(Interfaces source, content::Permit permit, Digest digest, std::string platform = {});

}  // namespace kraken::registry

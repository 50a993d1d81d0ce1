#pragma once
// The blobs that a pull of an image downloads. Threads: any loop. The interfaces outlive the call.

#include <map>

#include "src/registry/oci/registry.h"

namespace kraken::registry {

inline constexpr std::string_view kAllPlatforms = "all";

/// Reads the image's manifests and returns the size of each configuration and layer. `platform` is OS/ARCH[/VARIANT]
/// or kAllPlatforms; kNotFound if an index has no image for it. Uses `store` and `aliases`.
/// `include` limits the layers to those whose file path matches one of these shell patterns; kNotFound if none does.
net::Task<std::map<Digest, std::uint64_t>> image_blobs(Interfaces source, content::Permit permit, Reference reference,
                                                       std::string platform, std::vector<std::string> include = {});

/// The ID by which a runtime on `platform` knows the image: the digest of its configuration. Empty if an index leaves
/// the runtime a choice.
net::Task<std::string> image_id(Interfaces source, content::Permit permit, Reference reference, std::string platform);

}  // namespace kraken::registry

#pragma once
// What the console shows of one manifest. Unlike a registry GET, this does not count as a pull for retention and
// webhooks, and it never asks an upstream. Threads: any loop.

#include <nlohmann/json_fwd.hpp>
#include <string>

#include "src/node/catalog/catalog.h"
#include "src/registry/oci/registry.h"

namespace kraken::console {

struct ImageSources {
  catalog::Catalog* catalog = nullptr;
  const content::Store* store = nullptr;
  registry::Referrers* referrers = nullptr;
};

/// {"digest", "media_type", "artifact_type", "manifest", "config"?, "referrers": [{"digest", "artifact_type",
/// "annotations"}], "warnings": [why a part is missing]}. Manifest, config and annotations are JSON text, as pushed.
/// "last_pulled" and "blocked" are those of a tag's listing; a manifest that is itself blocked is left out. "cached" is
/// true for an upstream's image. With `local_only`, writable backends are not searched either.
net::Task<nlohmann::ordered_json> describe_image(ImageSources sources, content::Permit permit, std::string reference,
                                                 bool local_only);

}  // namespace kraken::console

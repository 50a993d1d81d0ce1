#pragma once
// What the console shows of one manifest. Unlike a registry GET, this does not count as a pull for retention and
// webhooks. Threads: any loop.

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
/// With `local_only`, backends are not searched for manifests: a list of tags must not use up an upstream's quota.
net::Task<nlohmann::ordered_json> describe_image(ImageSources sources, content::Permit permit, std::string reference,
                                                 bool local_only);

}  // namespace kraken::console

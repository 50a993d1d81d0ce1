#pragma once
// What the replicated metadata knows of content that is named by its SHA-512 (src/node/metadata/aliases.h), for the
// registry. Threads: any. What is passed to the constructor outlives it.

#include "src/node/metadata/catalog.h"
#include "src/registry/oci/registry.h"

namespace kraken::proxy {

class ClusterAliases final : public registry::Aliases {
 public:
  explicit ClusterAliases(metadata::Client& metadata) : metadata_(metadata) {}
  net::Task<Digest> find(DigestName name) override { return metadata::find_content(metadata_, std::move(name)); }

 private:
  metadata::Client& metadata_;
};

}  // namespace kraken::proxy

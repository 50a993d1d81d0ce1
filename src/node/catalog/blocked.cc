#include "src/node/catalog/blocked.h"

#include "src/core/block_list.h"
#include "src/node/metadata/image.h"

namespace kraken::catalog {

net::Task<std::string> why_blocked(metadata::Client& client, Repository repository, Digest root) {
  if (client.blocks().empty()) co_return std::string();
  KR_CO_TRY(const auto parts, co_await metadata::known_parts_of(client, std::move(repository), root));
  std::vector<Digest> digests;
  digests.reserve(parts.manifests.size() + parts.blobs.size());
  for (const auto& manifest : parts.manifests) digests.push_back(manifest.digest);
  digests.append_range(parts.blobs);
  for (const Digest& digest : digests)
    if (const Result<> allowed = client.blocks().check(digest); !allowed) co_return allowed.error().detail;
  co_return std::string();
}

}  // namespace kraken::catalog

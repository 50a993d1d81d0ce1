#include "src/blobs/proof.h"

namespace kraken::blobs {

bool tells_repositories(const backend::Place& place) {
  return place.layout.has_links() || !place.layout.lists_repositories();
}

net::Task<void> prove(const backend::Place& place, Repository repository, Digest digest) {
  const backend::Layout& layout = place.layout;
  const auto none = fail(Code::kNotFound, "blob {} not found", digest.str());
  if (!tells_repositories(place)) co_return none;
  // Upstream registries are asked in the repository's name; in a docker registry's storage each layer and manifest has
  // a link.
  std::vector<std::string> keys = {layout.blob(repository.str(), digest)};
  if (layout.has_links()) keys = {layout.layer_link(repository, digest), layout.manifest_link(repository, digest)};
  for (const std::string& key : keys) {
    const auto there = co_await place.backend->stat(key);
    if (there) co_return Result<>();
    if (there.error().code != Code::kNotFound) co_return std::unexpected(Error(there.error()).within(place.title()));
  }
  if (!layout.has_links()) co_return none;
  // Stock Kraken writes tags and no links: of what it wrote nobody can say more than that there is such a repository.
  const auto links = co_await place.backend->list(layout.manifest_links(repository), 1);
  if (!links) co_return std::unexpected(Error(links.error()).within(place.title()));
  if (!links->empty()) co_return none;
  const auto tags = co_await place.backend->names(layout.tags(repository), "", 1);
  if (!tags) co_return std::unexpected(Error(tags.error()).within(place.title()));
  if (tags->empty()) co_return none;
  co_return Result<>();
}

}  // namespace kraken::blobs

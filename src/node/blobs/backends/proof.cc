#include "src/node/blobs/backends/proof.h"

#include <algorithm>

#include "src/node/blobs/backends/backing.h"

namespace kraken::blobs {
namespace {

/// A bucket stores the blobs of all repositories together, so the object alone proves nothing.
net::Task<bool> belongs_to(const backend::Place& bucket, metadata::Client& metadata, Repository repository,
                           Digest digest) {
  KR_CO_TRY(const bool is_used, co_await is_used_by(metadata, repository, digest));
  if (is_used) co_return true;
  for (const std::string& link :
       {bucket.layout.layer_link(repository, digest), bucket.layout.manifest_link(repository, digest)}) {
    KR_CO_TRY(const bool is_linked, co_await bucket.has(link));
    if (is_linked) co_return true;
  }
  co_return false;
}

}  // namespace

net::Task<bool> is_used_by(metadata::Client& metadata, Repository repository, Digest digest) {
  KR_CO_TRY(const auto users, co_await metadata.blobs.get_users(digest, repository, true));
  co_return !users.empty() && users.front().repository == repository;
}

net::Task<bool> may_lack_links(const backend::Place& place, Repository repository) {
  if (!place.layout.has_links()) co_return true;  // objects in this layout may have been written without any
  KR_CO_TRY(const auto links, co_await place.backend->list(place.layout.manifest_links(repository), 1));
  if (!links.empty()) co_return false;
  if (!place.keeps_tags) co_return true;
  KR_CO_TRY(const auto tags, co_await place.backend->names(place.layout.tags(repository), "", 1));
  co_return !tags.empty();
}

net::Task<std::uint64_t> prove(const backend::Place& place, metadata::Client& metadata, Repository repository,
                               Digest digest) {
  const auto none = fail(Code::kNotFound, "blob {} not found", digest.str());
  auto object = co_await place.backend->stat(place.layout.blob(repository.str(), digest));
  if (!object && object.error().code == Code::kNotFound && !place.layout.lists_repositories())
    object = co_await place.backend->stat(place.layout.manifest_link(repository, digest));
  if (!object && object.error().code == Code::kNotFound) co_return none;
  if (!object) co_return std::unexpected(std::move(object).error().within(place.title()));

  KR_CO_TRY(const bool is_purged, co_await is_being_purged(place, metadata, digest));
  if (is_purged) co_return none;
  KR_CO_TRY(const auto needs, co_await metadata.blobs.get_needs(digest));
  if (std::ranges::count(needs.gone, repository) > 0) co_return none;
  if (place.is_written && metadata.members_only()) {
    KR_CO_TRY(const bool belongs, co_await belongs_to(place, metadata, std::move(repository), digest));
    if (!belongs) co_return none;
  }
  co_return object->bytes;
}

}  // namespace kraken::blobs

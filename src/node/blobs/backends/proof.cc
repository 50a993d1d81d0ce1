#include "src/node/blobs/backends/proof.h"

#include <algorithm>

#include "src/core/manifest.h"
#include "src/node/blobs/backends/backing.h"
#include "storage/backend/registry/registry.h"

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

net::Task<> note_manifest(const backend::Place& place, metadata::Client& metadata, std::string repository,
                          Digest digest) {
  backend::Registry* const registry = place.backend->registry();
  if (registry == nullptr) co_return Result<>();
  KR_CO_TRY(const auto needs, co_await metadata.blobs.get_needs(digest));
  const auto ref =
      std::ranges::find_if(needs.refs, [&](const auto& one) { return one.repository.str() == repository; });
  if (ref == needs.refs.end()) co_return Result<>();
  if (ref->manifest != digest) {
    KR_CO_TRY(const auto parent, co_await metadata.manifests.get(ref->repository, ref->manifest));
    if (!parent.row || !Manifest::is_index_type(parent.row->media_type)) co_return Result<>();
  }
  registry->expect_manifest(place.layout.blob(repository, digest));
  co_return Result<>();
}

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
  const auto none = fail(Code::kNotFound, "blob {} not found", digest);
  KR_CO_CHECK(co_await note_manifest(place, metadata, repository.str(), digest));
  auto object = co_await place.backend->stat(place.layout.blob(repository.str(), digest));
  if (!object && object.error().code == Code::kNotFound && !place.layout.lists_repositories())
    object = co_await place.backend->stat(place.layout.manifest_link(repository, digest));
  if (!object && object.error().code == Code::kNotFound) co_return none;
  // That an upstream rejects this node is no denial of the client.
  if (!object && !place.is_written && object.error().code == Code::kDenied && !object.error().is_withheld())
    object.error().code = Code::kUnavailable;
  if (!object) co_return std::unexpected(std::move(object).error().within(place.title()));

  KR_CO_TRY(const bool is_purged, co_await is_being_purged(place, metadata, digest));
  if (is_purged) co_return none;
  KR_CO_TRY(const auto needs, co_await metadata.blobs.get_needs(digest));
  if (std::ranges::contains(needs.gone, repository)) co_return none;
  if (place.is_written && metadata.members_only()) {
    KR_CO_TRY(const bool belongs, co_await belongs_to(place, metadata, std::move(repository), digest));
    if (!belongs) co_return none;
  }
  co_return object->bytes;
}

}  // namespace kraken::blobs

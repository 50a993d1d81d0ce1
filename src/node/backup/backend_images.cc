#include "src/node/backup/backend_images.h"

#include "src/core/manifest.h"
#include "src/node/blobs/backends/proof.h"

namespace kraken::backup {

net::Task<Part> BackendImages::resolve(Part repositories, PartWriter& layers) {
  PartWriter out(job_.spool_directory());
  KR_CO_CHECK(
      co_await job_.scan({repositories}, [&](Records& records) { return resolve_batch(records, out, layers); }));
  co_return co_await job_.finish(out);
}

net::Task<> BackendImages::resolve_batch(Records& records, PartWriter& out, PartWriter& layers) {
  std::vector<BlobRecord> found;
  KR_CO_CHECK(co_await for_each_item(records.manifests, 2 * kBlobsAtOnce,
                                     [&](ManifestRecord& one) { return resolve_manifest(one, found); }));
  co_return co_await job_.compute([&]() -> Result<> {
    for (const ManifestRecord& manifest : records.manifests) KR_CHECK(out.add(manifest));
    for (const TagRecord& tag : records.tags) KR_CHECK(out.add(tag));
    for (const BlobRecord& blob : found) KR_CHECK(layers.add(blob));
    return {};
  });
}

net::Task<> BackendImages::resolve_manifest(ManifestRecord& manifest, std::vector<BlobRecord>& layers) {
  if (!manifest.is_adopted() || is_left_out(manifest)) co_return Result<>();
  ++job_.progress.items;
  bool is_whole = true;
  for (const Digest& digest : manifest.blobs()) {
    KR_CO_TRY(const auto own, co_await job_.metadata.blobs.get_in(manifest.repository, digest));
    Result<std::uint64_t> size = own.readable() ? own.row->size : 0;
    if (!own.readable()) size = co_await find_in_backend(manifest.repository, digest);
    if (size) {
      layers.push_back({.digest = digest, .size = *size, .repositories = {manifest.repository}, .evicted = true});
      if (digest == manifest.digest) manifest.size = *size;
    } else if (size.error().code == Code::kCancelled) {
      co_return std::unexpected(size.error());
    } else if (size.error().code == Code::kNotFound && Manifest::is_index_type(manifest.media_type) &&
               digest != manifest.digest) {
      std::erase(manifest.references, digest);  // a mirror may hold only some platforms
    } else {
      is_whole = false;
    }
  }
  manifest.imported = !is_whole;
  co_return Result<>();
}

net::Task<std::uint64_t> BackendImages::find_in_backend(Repository repository, Digest digest) {
  constexpr int kAttempts = 3, kFailuresWhenDown = 50;
  const backend::Backends* const backends = job_.cluster.backends;
  const backend::Place* const place = backends == nullptr ? nullptr : backends->for_blobs(repository.str());
  if (place == nullptr || !place->is_written) co_return fail(Code::kNotFound, "no backend");
  int& failures = failures_in_row_[place->name];
  for (int attempt = 0; attempt < kAttempts && failures < kFailuresWhenDown; ++attempt, ++failures) {
    const auto size = co_await blobs::prove(*place, job_.metadata, repository, digest);
    if (size || size.error().code == Code::kNotFound || size.error().code == Code::kCancelled) {
      failures = 0;
      co_return size;
    }
  }
  gaps_.depends_on.insert(place->title());
  gaps_.misses_images = true;
  co_return fail(Code::kUnavailable, "{} is unreachable", place->title());
}

}  // namespace kraken::backup

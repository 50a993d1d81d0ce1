#include "src/node/backup/digest_set.h"
#include "src/node/backup/operations.h"

namespace kraken::backup {
namespace {

/// A set without a list of backends shows that it needs one by adopted manifests without their layers.
net::Task<bool> lacks_adopted_layers(Job& job, const Contents& contents) {
  DigestSet saved;
  KR_CO_CHECK(co_await job.visit(contents.blobs, [&](const Records& records) {
    for (const BlobRecord& blob : records.blobs) saved.insert(blob.digest);
    return Result<>();
  }));
  saved.seal();
  bool lacks = false;
  KR_CO_CHECK(co_await job.visit(contents.repositories, [&](const Records& records) {
    for (const ManifestRecord& manifest : records.manifests)
      for (const Digest& digest : manifest.blobs()) lacks = lacks || (manifest.is_adopted() && !saved.contains(digest));
    return Result<>();
  }));
  co_return lacks;
}

}  // namespace

net::Task<std::vector<std::string>> report_dependencies(Job& job, const Summary& summary, const Contents& contents) {
  std::vector<std::string> backends = summary.depends_on;
  if (!summary.knows_backends) {
    KR_CO_CHECK(co_await job.note(
        fmt::format("backup {} has no list of backends: it lacks tag history, and any images that only a backend had",
                    summary.id)));
    KR_CO_TRY(const bool lacks_layers, co_await lacks_adopted_layers(job, contents));
    if (lacks_layers) backends.emplace_back("an unnamed backend");
  }
  for (const std::string& backend : backends)
    KR_CO_CHECK(co_await job.note(fmt::format(
        "backup {} depends on {}: it lacks images and layers that are only stored there", summary.id, backend)));
  co_return backends;
}

}  // namespace kraken::backup

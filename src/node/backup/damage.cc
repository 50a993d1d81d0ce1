#include "src/node/backup/damage.h"

namespace kraken::backup {
namespace {

constexpr std::size_t kExamples = 3;

std::string examples(const std::vector<std::string>& first, std::uint64_t count) {
  return fmt::format("{}{}", fmt::join(first, ", "),
                     count > first.size() ? fmt::format(" and {} more", count - first.size()) : "");
}

}  // namespace

void Damage::add(const Digest& blob, std::string_view what) {
  affected_.insert(blob);
  if (blobs_++ < kExamples) first_blobs_.push_back(fmt::format("blob {} {}", blob, what));
}

net::Task<> Damage::emit(Job& job, std::vector<std::string> images) {
  for (const std::string& image : images) {
    if (images_++ < kExamples) first_images_.push_back(image);
    KR_CO_CHECK(co_await job.emit("affected", "affected: " + image, {{"image", image}}));
  }
  co_return Result<>();
}

net::Task<std::string> Damage::report(Job& job, Parts repositories) {
  affected_.seal();
  for (std::size_t before = 0; before != affected_.size(); affected_.seal()) {  // one pass per level of nesting
    before = affected_.size();
    KR_CO_CHECK(co_await job.visit(repositories, [&](const Records& records) {
      for (const ManifestRecord& manifest : records.manifests)
        if (std::ranges::any_of(manifest.references, [&](const Digest& digest) { return affects(digest); }))
          affected_.insert(manifest.digest);
      return Result<>();
    }));
  }
  DigestSet tagged;
  KR_CO_CHECK(co_await job.scan(repositories, [&](const Records& records) {
    std::vector<std::string> images;
    for (const TagRecord& tag : records.tags) {
      if (tag.deleted || !tag.digest || !affects(*tag.digest)) continue;
      tagged.insert(Digest::of(tag.repository.str() + "@" + tag.digest->str()));
      images.push_back(tag.name());
    }
    return emit(job, std::move(images));
  }));
  tagged.seal();
  KR_CO_CHECK(co_await job.scan(repositories, [&](const Records& records) {
    std::vector<std::string> images;
    for (const ManifestRecord& manifest : records.manifests) {
      if (manifest.deleted || !affects(manifest.digest)) continue;
      std::string name = manifest.repository.str() + "@" + manifest.digest.str();
      if (!tagged.contains(Digest::of(name))) images.push_back(std::move(name));
    }
    return emit(job, std::move(images));
  }));
  co_return fmt::format("{}; this affects {}", examples(first_blobs_, blobs_),
                        images_ == 0 ? "no image" : examples(first_images_, images_));
}

}  // namespace kraken::backup

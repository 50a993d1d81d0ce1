#include "src/agent/sources/image_lookup.h"

#include <algorithm>

#include "src/base/log.h"

namespace kraken::agent {
namespace {

constexpr std::size_t kImagesMax = 32;
constexpr std::size_t kBlobsPerImageMax = 128;
constexpr Duration kLookupValid = std::chrono::minutes(1);
constexpr Duration kLookupTimeout = std::chrono::seconds(5);

}  // namespace

void ImageLookup::begin(std::string ns, const Digest& digest, const Manifest& manifest, std::uint64_t content_max) {
  if (manifest.is_index) return;  // a host wants only one of its images
  auto image = std::make_shared<Image>();
  std::vector<Digest> layers;
  for (const Descriptor& blob : manifest.references) {
    if (image->digests.size() == kBlobsPerImageMax) break;
    const bool is_here = storage_.cached_bytes(blob.digest) || storage_.has_part(blob.digest);
    if (blob.sha512 || is_here || image_with(ns, blob.digest)) continue;
    image->digests.push_back(blob.digest);
    if (blob.size > content_max) layers.push_back(blob.digest);
  }
  if (image->digests.empty()) return;
  image->ns = std::move(ns);
  image->expires = system_clock().monotonic() + kLookupValid;
  {
    const std::scoped_lock lock(mutex_);
    if (images_.size() == kImagesMax) images_.pop_back();
    images_.push_front(image);
  }
  scope_.spawn("agent.look_up", look_up(image, content_max));
  if (!layers.empty()) neighbours_.announce_image(scope_, image->ns, digest, std::move(layers));
}

net::Task<void> ImageLookup::look_up(std::shared_ptr<Image> image, std::uint64_t content_max) {
  auto blobs = co_await cluster_.look_up(image->ns, image->digests, content_max);
  if (!blobs) log::debug("agent.lookup_failed", "error={}", blobs.error().to_string());
  for (auto& [info, content] : std::move(blobs).value_or(std::vector<Cluster::LookedUp>())) {
    const MetaInfo& metainfo = info.metainfo;
    names_.record(image->ns, metainfo.digest, {});
    if (content) {
      small_.take(metainfo.digest, *std::move(content), std::make_shared<const MetaInfo>(metainfo));
    } else {
      const std::scoped_lock lock(mutex_);
      image->found.emplace(metainfo.digest, info);
    }
  }
  image->answered.count_down();
  co_return Result<>{};
}

std::shared_ptr<ImageLookup::Image> ImageLookup::image_with(const std::string& ns, const Digest& digest) {
  const std::scoped_lock lock(mutex_);
  while (!images_.empty() && images_.back()->expires < system_clock().monotonic()) images_.pop_back();
  for (const auto& image : images_)
    if (image->ns == ns && std::ranges::find(image->digests, digest) != image->digests.end()) return image;
  return nullptr;
}

net::Task<std::optional<TorrentInfo>> ImageLookup::take(std::string ns, Digest digest) {
  const auto image = image_with(ns, digest);
  if (!image) co_return std::nullopt;
  const auto waited = co_await image->answered.wait(kLookupTimeout);
  if (!waited && waited.error().code == Code::kCancelled) co_return std::unexpected(waited.error());
  const std::scoped_lock lock(mutex_);
  auto entry = image->found.extract(digest);
  co_return entry ? std::optional(std::move(entry.mapped())) : std::nullopt;
}

}  // namespace kraken::agent

#include "src/agent/sources/image_lookup.h"

#include <algorithm>

#include "src/base/log.h"

namespace kraken::agent {
namespace {

constexpr std::size_t kImagesMax = 32;
constexpr Duration kLookupValid = std::chrono::minutes(1);

}  // namespace

void ImageLookup::begin(std::string ns, const Digest& digest, const Manifest& manifest, std::uint64_t content_max) {
  if (manifest.is_index) return;  // a host wants only one of its images
  const bool is_divided = manifest.references.size() > kBatchBlobsMax;
  Image image;
  BatchPtr lookup;
  BatchPtr content;
  for (const Descriptor& blob : manifest.references) {
    const bool is_here = storage_.cached_bytes(blob.digest) || storage_.has_part(blob.digest);
    if (blob.sha512 || is_here || batch_with(ns, blob.digest)) continue;
    const bool is_content = is_divided && blob.size <= std::min(content_max, kBundledBlobBytesMax);
    BatchPtr& batch = is_content ? content : lookup;
    if (!batch || batch->digests.size() == kBatchBlobsMax || (is_content && batch->bytes + blob.size > kBundleBytesMax))
      batch = std::make_shared<Batch>(ns, digest, content_max, is_content);
    batch->digests.push_back(blob.digest);
    batch->bytes += blob.size;
    batch->is_unpacked |= !is_divided && blob.media_type.contains("tar");
    if (blob.size > content_max) batch->layers.push_back(blob.digest);
    image.emplace(blob.digest, batch);
  }
  if (image.empty()) return;
  if (!is_divided) start(lookup);
  const std::scoped_lock lock(mutex_);
  if (images_.size() == kImagesMax) images_.pop_back();
  images_.push_front(std::move(image));
}

std::optional<p2p::LayerPlace> ImageLookup::place_of(const std::string& ns, const Digest& digest) {
  const std::scoped_lock lock(mutex_);
  for (const Image& image : images_) {
    const auto found = image.find(digest);
    if (found == image.end() || found->second->ns != ns || !found->second->is_unpacked) continue;
    const Batch& batch = *found->second;
    return p2p::LayerPlace{batch.manifest,
                           static_cast<std::size_t>(std::ranges::find(batch.digests, digest) - batch.digests.begin())};
  }
  return std::nullopt;
}

void ImageLookup::start(const BatchPtr& batch) {
  {
    const std::scoped_lock lock(mutex_);
    if (batch->started) return;
    batch->started = system_clock().monotonic();
  }
  scope_.spawn("agent.look_up", batch->is_content ? fetch_content(batch) : look_up(batch));
  if (!batch->layers.empty()) neighbours_.announce_image(scope_, batch->ns, batch->manifest, batch->layers);
}

net::Task<void> ImageLookup::look_up(BatchPtr batch) {
  auto blobs = co_await cluster_.look_up(batch->ns, batch->digests, batch->content_max);
  if (!blobs) log::debug("agent.lookup_failed", "error={}", blobs.error().to_string());
  for (auto& [info, content] : std::move(blobs).value_or(std::vector<Cluster::LookedUp>())) {
    const MetaInfo& metainfo = info.metainfo;
    names_.record(batch->ns, metainfo.digest, {});
    if (content) {
      small_.take(metainfo.digest, *std::move(content), std::make_shared<const MetaInfo>(metainfo));
    } else {
      const std::scoped_lock lock(mutex_);
      batch->found.emplace(metainfo.digest, info);
    }
  }
  batch->answered.count_down();
  co_return Result<>{};
}

/// Blobs that this does not bring are requested one by one.
net::Task<void> ImageLookup::fetch_content(BatchPtr batch) {
  if (const auto permit = co_await contents_.acquire(NodeRequest::kTimeout)) {
    auto blobs = co_await cluster_.bundle(batch->ns, batch->digests);
    if (!blobs) log::debug("agent.lookup_failed", "error={}", blobs.error().to_string());
    for (auto& [metainfo, content] : std::move(blobs).value_or(std::vector<BundledBlob>())) {
      names_.record(batch->ns, metainfo.digest, {});
      if (!co_await small_.store(std::move(content), std::make_shared<const MetaInfo>(metainfo))) break;
    }
  }
  batch->answered.count_down();
  co_return Result<>{};
}

ImageLookup::BatchPtr ImageLookup::batch_with(const std::string& ns, const Digest& digest) {
  const MonotonicTime now = system_clock().monotonic();
  const std::scoped_lock lock(mutex_);
  for (const Image& image : images_) {
    const auto found = image.find(digest);
    if (found != image.end() && found->second->ns == ns && now < found->second->started.value_or(now) + kLookupValid)
      return found->second;
  }
  return nullptr;
}

net::Task<std::optional<TorrentInfo>> ImageLookup::take(std::string ns, Digest digest) {
  const auto batch = batch_with(ns, digest);
  if (!batch || (batch->is_content && storage_.cached_bytes(digest))) co_return std::nullopt;
  start(batch);
  const auto waited = co_await batch->answered.wait(NodeRequest::kTimeout);
  if (!waited && waited.error().code == Code::kCancelled) co_return std::unexpected(waited.error());
  const std::scoped_lock lock(mutex_);
  auto entry = batch->found.extract(digest);
  co_return entry ? std::optional(std::move(entry.mapped())) : std::nullopt;
}

}  // namespace kraken::agent

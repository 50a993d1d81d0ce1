#include "src/agent/sources/image_lookup.h"

#include <algorithm>

#include "src/base/log.h"

namespace kraken::agent {
namespace {

constexpr std::size_t kImagesMax = 32;
constexpr Duration kLookupValid = std::chrono::minutes(1);
// Of an image. What is fetched ahead slows the layers that are needed first, and is wasted if the client leaves.
constexpr std::size_t kAheadLayersMax = 16;
constexpr std::uint64_t kAheadBytesMax = 32 << 20;
constexpr std::uint64_t kAheadPartsOfCache = 10;
/// A slower lookup must not add to the time in which a client learns of an outage.
constexpr Duration kOrderKnownWithin = std::chrono::seconds(1);

bool is_unpacked(const Descriptor& blob) { return blob.media_type.contains("tar"); }

/// Reports once whether its client reads the whole blob.
class Observed final : public content::Wrapper {
 public:
  Observed(content::SourcePtr inner, std::function<void(bool is_whole)> report)
      : Wrapper(std::move(inner)), report_(std::move(report)) {}

  Result<> select(http::Range range) override {
    constexpr std::uint64_t kChunkBytesMax = 1 << 20;  // a lazy client's chunk may cover a small layer
    if (range.length < size() || size() <= kChunkBytesMax) report(false);
    return Wrapper::select(range);
  }
  net::Task<> expect(std::vector<http::Range> ranges) override {
    report(false);
    return Wrapper::expect(std::move(ranges));
  }
  net::Task<bool> is_slow() override {
    report(true);
    return Wrapper::is_slow();
  }
  net::Task<content::Slice> next(std::span<char> buffer) override {
    report(true);
    KR_CO_TRY(const content::Slice slice, co_await inner_->next(buffer));
    co_return advance(slice);
  }

 private:
  void report(bool is_whole) {
    if (report_) std::exchange(report_, nullptr)(is_whole);
  }

  std::function<void(bool)> report_;
};

}  // namespace

bool ImageLookup::is_divided(const Manifest& manifest) {
  constexpr std::size_t kFewFilesMax = 20;
  const auto& blobs = manifest.references;
  const auto is_small = [](const Descriptor& blob) { return blob.size <= kBundledBlobBytesMax; };
  return blobs.size() > kBatchBlobsMax || (std::ranges::none_of(blobs, is_unpacked) &&
                                           std::cmp_greater(std::ranges::count_if(blobs, is_small), kFewFilesMax));
}

void ImageLookup::begin(std::string ns, const Digest& digest, const Manifest& manifest, std::uint64_t content_max) {
  if (manifest.is_index) return;  // a host wants only one of its images
  const bool divides = is_divided(manifest);
  Image image;
  BatchPtr lookup;
  BatchPtr content;
  for (const Descriptor& blob : manifest.references) {
    const bool is_here = storage_.cached_bytes(blob.digest) || storage_.has_part(blob.digest);
    if (blob.sha512 || is_here || batch_with(ns, blob.digest)) continue;
    const bool is_content = divides && blob.size <= std::min(content_max, kBundledBlobBytesMax);
    BatchPtr& batch = is_content ? content : lookup;
    if (!batch || batch->digests.size() == kBatchBlobsMax || (is_content && batch->bytes + blob.size > kBundleBytesMax))
      batch = std::make_shared<Batch>(ns, digest, content_max, is_content);
    batch->digests.push_back(blob.digest);
    batch->bytes += blob.size;
    if (!divides && is_unpacked(blob)) {
      batch->unpacked.push_back(blob.digest);
      batch->cold.emplace(blob.digest, blob.size);  // until the lookup finds it
    }
    if (blob.size > content_max) batch->layers.push_back(blob.digest);
    image.emplace(blob.digest, batch);
  }
  if (image.empty()) return;
  if (!divides) start(lookup);
  const std::scoped_lock lock(mutex_);
  if (images_.size() == kImagesMax) images_.pop_back();
  images_.push_front(std::move(image));
}

ImageLookup::BatchPtr ImageLookup::image_with(const std::string& ns, const Digest& digest) {
  const std::scoped_lock lock(mutex_);
  for (const Image& image : images_) {
    const auto found = image.find(digest);
    if (found != image.end() && found->second->ns == ns && !found->second->unpacked.empty()) return found->second;
  }
  return nullptr;
}

std::optional<p2p::LayerPlace> ImageLookup::place_of(const std::string& ns, const Digest& digest) {
  const BatchPtr batch = image_with(ns, digest);
  if (!batch) return std::nullopt;
  const auto index = std::ranges::find(batch->digests, digest) - batch->digests.begin();
  return p2p::LayerPlace{batch->manifest, static_cast<std::size_t>(index)};
}

net::Task<ColdLayers::Turn> ImageLookup::take_turn(std::string ns, Digest digest, Duration patience) {
  const BatchPtr batch = image_with(ns, digest);
  if (!batch || !std::ranges::count(batch->layers, digest) || storage_.cached_bytes(digest)) co_return nullptr;
  const auto waited = co_await batch->answered.wait(kOrderKnownWithin);
  if (!waited && waited.error().code == Code::kCancelled) co_return std::unexpected(waited.error());
  if (!waited || !batch->order) co_return nullptr;
  co_return co_await batch->order->take_turn(digest, patience);
}

void ImageLookup::follow(const std::string& ns, const std::shared_ptr<p2p::Download>& download) {
  const Digest& digest = download->metainfo().digest;
  const BatchPtr batch = image_with(ns, digest);
  const std::scoped_lock lock(mutex_);
  if (batch && batch->order) batch->order->follow(digest, download);
}

content::SourcePtr ImageLookup::observe(const std::string& ns, const Digest& digest, content::SourcePtr source,
                                        Fetch fetch) {
  const BatchPtr batch = image_with(ns, digest);
  if (!batch || !std::ranges::count(batch->unpacked, digest)) return source;
  return std::make_unique<Observed>(std::move(source),
                                    std::bind_front(&ImageLookup::note_read, this, batch, digest, std::move(fetch)));
}

/// A runtime that skips the layers before `read` has them already. The host downloads the later ones too, or its link
/// would idle while they take the upstream's.
void ImageLookup::note_read(const BatchPtr& batch, const Digest& read, const Fetch& fetch, bool is_whole) {
  const std::scoped_lock lock(mutex_);
  if (!is_whole) batch->cold.clear();
  if (!is_whole && batch->order) batch->order->give_up();
  batch->cold.erase(read);
  batch->ahead.erase(read);
  std::uint64_t room = std::min(kAheadBytesMax, storage_.size_max().value_or(UINT64_MAX) / kAheadPartsOfCache);
  for (const auto& [digest, bytes] : batch->ahead) room -= bytes;
  for (auto layer = std::ranges::find(batch->unpacked, read); layer != batch->unpacked.end(); ++layer) {
    const auto cold = batch->cold.find(*layer);
    if (cold == batch->cold.end() || cold->second > room || batch->ahead.size() == kAheadLayersMax) continue;
    room -= cold->second;
    batch->ahead.insert(batch->cold.extract(cold));
    scope_.spawn("agent.fetch_ahead", fetch(*layer));
  }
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
  {
    const std::scoped_lock lock(mutex_);
    if (!blobs) batch->cold.clear();
    for (std::size_t i = 0; blobs && i < blobs->size(); ++i) batch->cold.erase((*blobs)[i].info.metainfo.digest);
    batch->order = order_of(*batch);
  }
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

std::shared_ptr<ColdLayers> ImageLookup::order_of(const Batch& batch) {
  std::vector<Digest> digests;
  std::vector<std::uint64_t> sizes;
  for (const Digest& layer : batch.unpacked) {
    const auto cold = batch.cold.find(layer);
    if (cold == batch.cold.end() || cold->second <= batch.content_max || std::ranges::count(digests, layer)) continue;
    digests.push_back(layer);
    sizes.push_back(cold->second);
  }
  return digests.size() < 2 ? nullptr : std::make_shared<ColdLayers>(digests, sizes);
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

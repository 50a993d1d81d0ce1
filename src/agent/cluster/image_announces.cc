#include "src/agent/cluster/image_announces.h"

#include "src/base/log.h"

namespace kraken::agent {
namespace {

constexpr std::size_t kAnnouncedImagesMax = 32;
constexpr Duration kValid = std::chrono::minutes(1);

}  // namespace

net::Task<void> ImageAnnounces::begin(std::string ns, Digest image, std::vector<Digest> layers, PeerInfo self,
                                      bool wants_capability) {
  auto entry = std::make_shared<Image>();
  entry->ns = ns;
  entry->self = self;
  entry->expires = system_clock().monotonic() + kValid;
  entry->layers = layers;
  const std::scoped_lock lock(mutex_);
  if (images_.size() == kAnnouncedImagesMax) images_.pop_back();
  images_.push_front(entry);
  return store(std::move(entry),
               cluster_.announce_image(std::move(ns), image, std::move(layers), std::move(self), wants_capability));
}

net::Task<void> ImageAnnounces::store(std::shared_ptr<Image> image, net::Task<Cluster::ImageReply> request) {
  auto reply = co_await std::move(request);
  if (!reply) log::debug("agent.image_announce_failed", "error={}", reply.error().to_string());
  if (reply) image->reply = *std::move(reply);
  image->answered.count_down();
  co_return Result<>{};
}

std::shared_ptr<ImageAnnounces::Image> ImageAnnounces::claim(const std::string& ns, const Digest& layer,
                                                             const PeerInfo& self) {
  const std::scoped_lock lock(mutex_);
  std::erase_if(images_,
                [](const auto& image) { return image->layers.empty() || image->expires < system_clock().monotonic(); });
  for (const auto& image : images_)
    if (image->ns == ns && image->self == self && std::erase(image->layers, layer) > 0) return image;
  return nullptr;
}

net::Task<p2p::AnnounceReply> ImageAnnounces::take(std::string ns, Digest layer, PeerInfo self) {
  const auto image = claim(ns, layer, self);
  if (image) KR_CO_CHECK(co_await image->answered.wait(NodeRequest::kTimeout));
  if (!image || !image->reply.blobs.contains(layer)) co_return fail(Code::kNotFound, "not announced with an image");
  p2p::AnnounceReply reply = image->reply.blobs.at(layer);
  // Later entries win, and only the blob's own know who is complete.
  reply.peers.insert(reply.peers.begin(), image->reply.agents.begin(), image->reply.agents.end());
  reply.is_for_image = true;
  co_return reply;
}

}  // namespace kraken::agent

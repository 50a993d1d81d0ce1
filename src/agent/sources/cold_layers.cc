#include "src/agent/sources/cold_layers.h"

#include <algorithm>

#include "src/net/deadline.h"

namespace kraken::agent {
namespace {

constexpr Duration kProgressSampledEvery = std::chrono::milliseconds(25);

}  // namespace

ColdLayers::ColdLayers(const std::vector<Digest>& digests, const std::vector<std::uint64_t>& sizes) : order_(sizes) {
  for (const Digest& digest : digests) layers_.push_back({.digest = digest});
}

net::Task<ColdLayers::Turn> ColdLayers::take_turn(Digest digest, Duration patience) {
  const auto layer = std::ranges::find(layers_, digest, &Layer::digest);
  if (layer == layers_.end()) co_return nullptr;
  Turn turn = want(*layer);
  const MonotonicTime deadline = system_clock().monotonic() + patience;
  while (!try_start(static_cast<std::size_t>(layer - layers_.begin()), deadline))
    KR_CO_CHECK(co_await net::sleep_for(kProgressSampledEvery));
  co_return turn;
}

void ColdLayers::follow(const Digest& digest, std::weak_ptr<const p2p::Download> download) {
  const auto layer = std::ranges::find(layers_, digest, &Layer::digest);
  const std::scoped_lock lock(mutex_);
  if (layer != layers_.end()) layer->download = std::move(download);
}

void ColdLayers::give_up() {
  const std::scoped_lock lock(mutex_);
  order_.give_up();
}

ColdLayers::Turn ColdLayers::want(Layer& layer) {
  const std::scoped_lock lock(mutex_);
  Turn turn = layer.turn ? layer.turn->lock() : nullptr;
  if (!turn) layer.turn = turn = std::make_shared<const Digest>(layer.digest);
  return turn;
}

bool ColdLayers::try_start(std::size_t layer, MonotonicTime deadline) {
  const std::scoped_lock lock(mutex_);
  const MonotonicTime now = system_clock().monotonic();
  for (std::size_t i = 0; i < layers_.size(); ++i) {
    const Layer& other = layers_[i];
    if (const auto download = other.download.lock()) {
      order_.arrived(now, i, download->bytes_at_source());
    } else if (other.turn && other.turn->expired()) {
      order_.end(now, i);
    }
  }
  return order_.try_start(now, layer, now >= deadline);
}

}  // namespace kraken::agent

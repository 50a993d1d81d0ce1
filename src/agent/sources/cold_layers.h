#pragma once
// The layers of one image that the nodes lack. Asking a node for one starts its fetch, so whoever wants one first
// waits here for its turn (fetch_order.h). Threads: any loop.

#include <memory>
#include <mutex>

#include "src/agent/sources/fetch_order.h"
#include "src/core/digest.h"
#include "src/p2p/download.h"

namespace kraken::agent {

class ColdLayers {
 public:
  /// Later layers wait for this one while its turn or its download exists.
  using Turn = std::shared_ptr<const Digest>;

  /// `digests` and `sizes` are in the order of unpacking.
  ColdLayers(const std::vector<Digest>& digests, const std::vector<std::uint64_t>& sizes);

  /// Waits for at most `patience`. Returns null at once for another blob.
  net::Task<Turn> take_turn(Digest digest, Duration patience);
  void follow(const Digest& digest, std::weak_ptr<const p2p::Download> download);
  void give_up();

 private:
  struct Layer {
    Digest digest;
    std::optional<std::weak_ptr<const Digest>> turn = {};  // none until it is wanted
    std::weak_ptr<const p2p::Download> download = {};
  };

  Turn want(Layer& layer);
  bool try_start(std::size_t layer, MonotonicTime deadline);

  std::mutex mutex_;  // guards the rest, except the digests
  std::vector<Layer> layers_;
  FetchOrder order_;
};

}  // namespace kraken::agent

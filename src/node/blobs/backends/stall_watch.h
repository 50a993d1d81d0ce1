#pragma once
// Tells a slow backend from a dead one. A caching registry may fetch a whole layer before it responds, and is worth
// waiting for. If a backend does not answer a ping either, the run is marked as stalled: its waiters fail within three
// seconds, while its request continues. Threads: any.

#include <memory>

#include "src/node/blobs/runs.h"
#include "storage/backend/backends.h"

namespace kraken::blobs {

/// Watches for as long as it exists. `place` outlives `scope`.
class StallWatch {
 public:
  StallWatch(net::Scope& scope, const backend::Place& place, std::shared_ptr<Run> run);
  ~StallWatch();
  StallWatch(const StallWatch&) = delete;
  StallWatch& operator=(const StallWatch&) = delete;

 private:
  struct State;
  static net::Task<> watch(const backend::Place& place, std::shared_ptr<State> state);
  const std::shared_ptr<State> state_;
};

}  // namespace kraken::blobs

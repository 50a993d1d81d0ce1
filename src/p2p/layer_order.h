#pragma once
// Makes an image's later layers yield while the earlier ones keep the link busy.
// A part of the scheduler (scheduler_impl.h).

#include "src/p2p/session.h"

namespace kraken::p2p {

class LayerOrder {
 public:
  void add(const SessionPtr& session);
  /// Tells the next layer how many requests wait before its own.
  void update(const SessionPtr& session);

 private:
  struct Layer {
    SessionPtr session;
    std::uint32_t queued_ahead = 0;
  };
  std::map<LayerPlace, Layer> layers_;  // that are incomplete
};

}  // namespace kraken::p2p

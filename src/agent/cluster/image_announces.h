#pragma once
// ImageAnnounces: when a client gets a new manifest, one announce finds peers and capabilities for all of its layers.
// Threads: any loop.

#include <deque>
#include <memory>
#include <mutex>

#include "src/agent/cluster/cluster.h"
#include "src/net/event.h"

namespace kraken::agent {

class ImageAnnounces {
 public:
  explicit ImageAnnounces(Cluster& cluster) : cluster_(cluster) {}

  /// `take` waits from now on, so the returned request must be run.
  net::Task<void> begin(std::string ns, Digest image, std::vector<Digest> layers, PeerInfo self, bool wants_capability);
  /// A layer's part of a recent response, once: a download that needs more peers announces itself. kNotFound: none.
  net::Task<p2p::AnnounceReply> take(std::string ns, Digest layer, PeerInfo self);

 private:
  struct Image {
    std::string ns;
    PeerInfo self;
    MonotonicTime expires{};
    std::vector<Digest> layers;  // not taken yet; guarded by mutex_
    net::Latch answered{1};
    Cluster::ImageReply reply;  // constant once answered
  };
  static net::Task<void> store(std::shared_ptr<Image> image, net::Task<Cluster::ImageReply> request);
  std::shared_ptr<Image> claim(const std::string& ns, const Digest& layer, const PeerInfo& self);

  Cluster& cluster_;
  std::mutex mutex_;
  std::deque<std::shared_ptr<Image>> images_;  // newest first
};

}  // namespace kraken::agent

#pragma once
// ImageLookup: when a client gets a new manifest, one request fetches the metainfo of the image's missing blobs and
// the content of the tiniest. No other layer is downloaded before the client asks: its runtime may have it already.
// Threads: any loop.

#include <deque>
#include <map>
#include <memory>
#include <mutex>

#include "src/agent/cluster/neighbours.h"
#include "src/agent/names/named_blobs.h"
#include "src/agent/sources/small_blobs.h"
#include "src/core/manifest.h"

namespace kraken::agent {

class ImageLookup {
 public:
  /// The references outlive it; `scope` stops before it is destroyed.
  ImageLookup(Storage& storage, Cluster& cluster, Neighbours& neighbours, SmallBlobs& small, NamedBlobs& names,
              net::Scope& scope)
      : storage_(storage), cluster_(cluster), neighbours_(neighbours), small_(small), names_(names), scope_(scope) {}

  /// Content, of blobs up to `content_max` bytes, goes to SmallBlobs. Larger ones are announced.
  void begin(std::string ns, const Digest& digest, const Manifest& manifest, std::uint64_t content_max);
  /// Waits for a recent lookup that covers the blob. Returns its metainfo only once, so that a retry asks the nodes.
  net::Task<std::optional<TorrentInfo>> take(std::string ns, Digest digest);

 private:
  struct Image {
    std::string ns;
    MonotonicTime expires{};
    std::vector<Digest> digests;
    net::Latch answered{1};
    std::map<Digest, TorrentInfo> found;  // guarded by mutex_
  };
  net::Task<void> look_up(std::shared_ptr<Image> image, std::uint64_t content_max);
  std::shared_ptr<Image> image_with(const std::string& ns, const Digest& digest);

  Storage& storage_;
  Cluster& cluster_;
  Neighbours& neighbours_;
  SmallBlobs& small_;
  NamedBlobs& names_;
  net::Scope& scope_;
  std::mutex mutex_;
  std::deque<std::shared_ptr<Image>> images_;  // newest first
};

}  // namespace kraken::agent

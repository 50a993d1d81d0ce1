#pragma once
// ImageLookup: when a client gets a new manifest, one request fetches the metainfo of the image's missing blobs and
// the content of the tiniest. No other layer is downloaded before the client asks: its runtime may have it already.
// But once a client requests a whole layer, some later ones that the nodes lack are started, to hide the upstream's
// latency.
//
// A manifest with many blobs, such as a directory's, is divided into batches. Each is requested when a client first
// needs one of its blobs, and a batch of small blobs brings their content. Threads: any loop.

#include <deque>
#include <map>
#include <memory>
#include <mutex>

#include "src/agent/cluster/neighbours.h"
#include "src/agent/names/named_blobs.h"
#include "src/agent/sources/cold_layers.h"
#include "src/agent/sources/small_blobs.h"
#include "src/core/manifest.h"
#include "src/p2p/download.h"
#include "src/registry/content/source.h"

namespace kraken::agent {

class ImageLookup {
 public:
  static constexpr std::size_t kBatchBlobsMax = 128;

  /// The references outlive it; `scope` stops before it is destroyed.
  ImageLookup(Storage& storage, Cluster& cluster, Neighbours& neighbours, SmallBlobs& small, NamedBlobs& names,
              net::Scope& scope)
      : storage_(storage), cluster_(cluster), neighbours_(neighbours), small_(small), names_(names), scope_(scope) {}

  /// Whether the manifest has too many blobs for one request, or many small files.
  static bool is_divided(const Manifest& manifest);
  /// Content, of blobs up to `content_max` bytes, goes to SmallBlobs. Larger ones are announced.
  void begin(std::string ns, const Digest& digest, const Manifest& manifest, std::uint64_t content_max);
  /// Waits for a recent lookup that covers the blob. Returns its metainfo only once, so that a retry asks the nodes.
  net::Task<std::optional<TorrentInfo>> take(std::string ns, Digest digest);
  /// In a recently requested image. The files of a model or directory have no order.
  std::optional<p2p::LayerPlace> place_of(const std::string& ns, const Digest& digest);
  /// Waits while the nodes fetch earlier layers of its image. The turn is to be kept until the layer is open.
  net::Task<ColdLayers::Turn> take_turn(std::string ns, Digest digest, Duration patience);
  /// Later layers wait for this download.
  void follow(const std::string& ns, const std::shared_ptr<p2p::Download>& download);
  /// Brings a layer into the cache.
  using Fetch = std::function<net::Task<void>(Digest)>;
  /// Returns the source of a client's blob, which tells how that client reads the image.
  content::SourcePtr observe(const std::string& ns, const Digest& digest, content::SourcePtr source, Fetch fetch);

 private:
  struct Batch {
    std::string ns;
    Digest manifest;
    std::uint64_t content_max = 0;
    bool is_content = false;
    std::vector<Digest> digests = {};
    std::vector<Digest> layers = {};  // those of them to announce
    std::uint64_t bytes = 0;
    std::vector<Digest> unpacked = {};  // those that a runtime unpacks, in order
    net::Latch answered{1};
    // Guarded by mutex_.
    std::optional<MonotonicTime> started = {};
    std::map<Digest, TorrentInfo> found = {};
    std::map<Digest, std::uint64_t> cold = {};   // sizes of the layers that the nodes lack and nobody has begun
    std::map<Digest, std::uint64_t> ahead = {};  // the same of those that were begun before a client asked
    std::shared_ptr<ColdLayers> order = {};      // once the lookup has found what the nodes lack
  };
  using BatchPtr = std::shared_ptr<Batch>;
  using Image = std::map<Digest, BatchPtr>;

  /// Only the first call has an effect.
  void start(const BatchPtr& batch);
  net::Task<void> look_up(BatchPtr batch);
  /// REQUIRES: mutex_ is held.
  static std::shared_ptr<ColdLayers> order_of(const Batch& batch);
  net::Task<void> fetch_content(BatchPtr batch);
  void note_read(const BatchPtr& batch, const Digest& read, const Fetch& fetch, bool is_whole);
  /// However long ago its manifest was requested. Null unless it has layers to unpack.
  BatchPtr image_with(const std::string& ns, const Digest& digest);
  BatchPtr batch_with(const std::string& ns, const Digest& digest);

  Storage& storage_;
  Cluster& cluster_;
  Neighbours& neighbours_;
  SmallBlobs& small_;
  NamedBlobs& names_;
  net::Scope& scope_;
  net::Semaphore contents_{4, 256};  // on the loop of scope_; bounds their memory
  std::mutex mutex_;
  std::deque<Image> images_;  // newest first
};

}  // namespace kraken::agent

#pragma once
// What the components of the blob service share. Threads: any loop.

#include <atomic>
#include <memory>
#include <mutex>

#include "src/net/deadline.h"
#include "src/net/file_pool.h"
#include "src/net/scope.h"
#include "src/node/blobs/locks.h"
#include "src/node/blobs/reading/metainfo_cache.h"
#include "src/node/blobs/receiving/ingest.h"
#include "src/node/blobs/runs.h"
#include "src/node/blobs/service.h"
#include "src/node/metadata/client.h"

namespace kraken::blobs {

/// Each member is constant or synchronizes itself. Owning this keeps all components alive (service.cc).
struct Resources : std::enable_shared_from_this<Resources> {
  Resources(Options, const ring::CurrentRing&, blob::Store&, metadata::Client&, Peers&, net::Loops&);
  /// Waits for the uploads that the swarm's last writes still own, because they use the store.
  ~Resources();
  /// In turn, so that transfers use every core.
  net::Scope& scope() { return scopes[next_scope++ % scopes.size()]; }
  /// A request to another node, which fails with kUnavailable if that node hangs.
  template <class T>
  net::Task<T> while_responding(const std::string& label, net::Task<T> request) const {
    return net::while_alive([this, label] { return options.responds(label); }, std::move(request));
  }

  const Options options;
  const ring::CurrentRing& ring;
  blob::Store& store;
  metadata::Client& metadata;
  Peers& peers;
  JoinSwarm join_swarm;      // set before the first request; may be empty
  StopSeeding stop_seeding;  // the same
  const std::shared_ptr<LargeBuffers> large_buffers;
  const std::shared_ptr<std::atomic<std::size_t>> open_uploads = std::make_shared<std::atomic<std::size_t>>(0);
  net::FilePool ingest_pool;
  net::FilePool file_pool;
  DigestLocks locks;
  MetaInfoCache metainfo_cache;
  Runs runs;
  std::atomic<std::size_t> next_scope{0};
  std::vector<net::Scope> scopes;
};

/// A stateless base: the resources, and what follows from them alone.
class Component {
 public:
  explicit Component(Resources& resources) : resources_(resources) {}
  Component(const Component&) = delete;
  Component& operator=(const Component&) = delete;

  net::Scope& scope() { return resources_.scope(); }
  net::Task<std::shared_ptr<const CachedMetaInfo>> metainfo(Digest digest);
  std::vector<std::string> owners(const Digest& digest) const {
    return ring_.get()->owners(digest, options_.max_replica);
  }
  std::size_t owners_count() const { return std::min(options_.max_replica, ring_.get()->size()); }
  std::size_t write_quorum() const { return owners_count() / 2 + 1; }

 protected:
  /// A pointer to the component that keeps the whole service alive.
  template <class T>
  std::shared_ptr<T> retain(T* component) const {
    return {resources_.shared_from_this(), component};
  }
  /// Closing an upload unlinks its file, which takes long for a big one: off the loops.
  std::shared_ptr<blob::Upload> shared(std::unique_ptr<blob::Upload> upload);
  /// Removes a blob's file, if there is one, and frees its space. REQUIRES: as for Store::remove.
  net::Task<void> remove_file(Digest digest);
  /// Runs `unlink` on the file pool, and has the seeder close those files: an open file keeps its space.
  net::Task<void> remove_files(std::vector<Digest> digests, std::function<Result<>()> unlink,
                               net::Lane lane = net::Lane::kNormal);
  /// With this node's threads, buffers and limit.
  Ingest ingest_into(std::shared_ptr<blob::Upload> upload, std::shared_ptr<void> lease);
  /// Labels to ask for the bytes, holders first, then owners, without this node.
  std::vector<std::string> candidates(const Digest& digest, const metadata::BlobRow& row) const;
  /// Who should fetch the blob from a backend: its owners, then other nodes, and last those that do not respond.
  std::vector<std::string> fetchers(const Digest& digest) const;
  static std::string new_name();
  std::uint64_t blob_bytes_max() const;

  Resources& resources_;
  const Options& options_ = resources_.options;
  const ring::CurrentRing& ring_ = resources_.ring;
  blob::Store& store_ = resources_.store;
  metadata::Client& metadata_ = resources_.metadata;
  Peers& peers_ = resources_.peers;
  net::FilePool& ingest_pool_ = resources_.ingest_pool;
  net::FilePool& file_pool_ = resources_.file_pool;
  DigestLocks& locks_ = resources_.locks;
  MetaInfoCache& metainfo_cache_ = resources_.metainfo_cache;
  Runs& runs_ = resources_.runs;
};

}  // namespace kraken::blobs

#include "src/node/blobs/service.h"

#include "src/node/blobs/counters.h"
#include "src/node/blobs/reading/describer.h"
#include "src/node/blobs/backends/reader.h"
#include "src/node/blobs/upkeep/collector.h"
#include "src/node/blobs/upkeep/placement.h"
#include "storage/backend/backends.h"

namespace kraken::blobs {

bool Options::has_backends() const { return backends != nullptr && backends->is_used(); }

/// Each component owns its state and refers only to those declared before it.
class Service::Impl : public Resources {
 public:
  using Resources::Resources;
  ~Impl() { scopes.clear(); }  // what runs in them uses the components

  Disk disk{*this};
  Replicas replicas{*this, disk,
                    {.from_backend = [this](Digest digest) { return cache.refresh("", digest, options.fetch_wait); },
                     .from_local_file = [this](Digest digest) { return uploads.push_again(digest); }}};
  Uploads uploads{*this, disk, replicas};
  ReplicaReader stored{*this, replicas};
  PieceHashes hashes{*this, replicas};
  SwarmCopies copies{*this, replicas, uploads};
  Placement placement{*this, replicas, copies};
  BackendCache cache{*this, replicas, uploads, stored, hashes, copies};
  Reader reader{*this, stored, cache};
  Describer describer{*this, uploads, stored, hashes, cache};
  Collector collector{*this};
};

Service::Service(Options options, const ring::CurrentRing& ring, blob::Store& store, metadata::Client& metadata, Peers& other_nodes,
                 net::Loops& loops)
    : impl_(std::make_shared<Impl>(std::move(options), ring, store, metadata, other_nodes, loops)),
      peers(other_nodes),
      disk(impl_->disk),
      replicas(impl_->replicas),
      uploads(impl_->uploads),
      stored(impl_->stored),
      hashes(impl_->hashes),
      copies(impl_->copies),
      placement(impl_->placement),
      cache(impl_->cache),
      reader(impl_->reader),
      describer(impl_->describer),
      collector(impl_->collector) {
  counters();  // served from the start
}

void Service::add_workers(net::WorkerScope& scope) {
  using std::chrono::seconds;
  scope.add({.name = "blobs.room", .step = [this] { return disk.check_room(); }, .every = seconds(2)});
  scope.add({.name = "blobs.sweep", .step = [this] { return uploads.sweep(); }, .every = seconds(30)});
  if (impl_->options.backends != nullptr) scope.add({.name = "blobs.losses", .step = [this] { return cache.check_losses(); }, .every = seconds(5)});
}

Service::~Service() = default;

void Service::stop() {
  for (net::Scope& scope : impl_->scopes) scope.stop_and_wait();
  uploads.clear();
  replicas.discard_older_than(MonotonicTime::max());
  impl_->ingest_pool.stop();
  impl_->file_pool.stop();
}

void Service::set_swarm(JoinSwarm join, StopSeeding stop_seeding) {
  impl_->join_swarm = std::move(join);
  impl_->stop_seeding = std::move(stop_seeding);
}
const std::string& Service::self() const { return impl_->options.self; }
StoreId Service::store_id() const { return impl_->store.id(); }
std::shared_ptr<const ring::Ring> Service::ring() const { return impl_->ring.get(); }
std::size_t Service::max_replica() const { return impl_->options.max_replica; }
bool Service::members_only() const { return impl_->metadata.members_only(); }

}  // namespace kraken::blobs

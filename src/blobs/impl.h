#pragma once
// The components behind Service. Each owns its state and refers only to those declared before it. Private to src/blobs.


#include "src/blobs/upkeep/collector.h"
#include "src/blobs/reading/describer.h"

namespace kraken::blobs {

class Service::Impl : public Resources {
 public:
  using Resources::Resources;
  ~Impl() { scopes.clear(); }  // what runs in them uses the components

  Disk disk{*this};
  Replicas replicas{*this, disk,
                    {.from_backend = [this](Digest digest) { return cache.refresh("", digest, options.fetch_wait); },
                     .from_local_file = [this](Digest digest) { return uploads.push_again(digest); }}};
  Uploads uploads{*this, disk, replicas};
  ReplicaReader reader{*this, replicas};
  PieceHashes hashes{*this, replicas};
  SwarmCopies copies{*this, replicas, uploads};
  BackendCache cache{*this, replicas, uploads, reader, hashes, copies};
  Describer describer{*this, uploads, reader, hashes, cache};
  Collector collector{*this};
};

}  // namespace kraken::blobs

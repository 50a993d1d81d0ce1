#pragma once
// Frees space on a node's disk, least recently read first. BackendCache::evict decides whether a blob may go; a read
// brings it back.
//
//   unread for `idle`            blobs that durable backends have
//   from `above` to `down_to`    those and cached upstream blobs, unless they were just read
//   an upload does not fit       the same, however recently read
//
// Threads: one loop. Lifetime: the Workers stop before the references go; the service stops before this goes.

#include <cstdint>
#include <functional>
#include <memory>
#include <set>

#include "src/base/clock.h"
#include "src/base/file.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "src/net/workers.h"
#include "src/node/blobs/service.h"
#include "src/node/metadata/client.h"
#include "storage/blob/store.h"

namespace kraken::blobs {

struct EvictorOptions {
  std::uint32_t above = 90;  // percent of the disk; 0: never for want of room
  std::uint32_t down_to = 80;
  Duration idle{};                                 // 0: however long nobody reads it
  Duration interval = std::chrono::minutes(1);     // from one look at the disk to the next
  std::function<Result<file::DiskSpace>()> space;  // of the store's disk
  std::function<net::Task<std::set<Digest>>()> pinned;
};

class Evictor {
 public:
  Evictor(EvictorOptions options, metadata::Client& metadata, Service& blobs, blob::Store& store, net::FilePool& pool,
          net::Workers& workers, net::Loop& loop);
  ~Evictor();
  Evictor(const Evictor&) = delete;
  Evictor& operator=(const Evictor&) = delete;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace kraken::blobs

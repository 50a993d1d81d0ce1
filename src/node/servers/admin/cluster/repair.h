#pragma once
// /repair: blobs to where the ring wants them, now, and how far that is; for `kraken -origin origin0 -repair`. Any node answers for
// the cluster: it asks every node, since each shard's leader repairs its own records.
// Threads: handlers run on any loop. What Deps points to outlives the server.

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "src/api/messages/admin.h"
#include "src/node/health/status.h"

namespace kraken::blobs {
class Scrubber;
}
namespace kraken::jobs {
class Runner;
}
namespace kraken::upkeep {
class Repair;
}

namespace kraken::admin {

struct RepairDeps {
  upkeep::Repair* repair = nullptr;
  blobs::Scrubber* scrubber = nullptr;
  const health::StatusDeps* cluster = nullptr;
  std::uint32_t shards = 128;  // data shards of the cluster
  jobs::Runner* runner = nullptr;
};
using SharedRepairDeps = std::shared_ptr<const RepairDeps>;

inline constexpr std::chrono::seconds kRepairPatience{60};

/// Every node scans the shards that it leads. With `checks_files` it also compares its files with their records.
net::Task<RepairStart> start_repair(SharedRepairDeps deps, bool checks_files);
net::Task<RepairProgress> repair_progress(SharedRepairDeps deps, std::string_view cursor, std::string origin);

void add_repair_routes(http::Router& router, RepairDeps deps);

}  // namespace kraken::admin

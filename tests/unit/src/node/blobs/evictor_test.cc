#include "src/node/blobs/upkeep/evictor.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>

#include "src/node/blobs/upkeep/disk.h"
#include "tests/unit/src/node/blobs/cluster.h"

namespace kraken::blobs {
namespace {

net::Task<std::set<Digest>> nothing_pinned() { co_return std::set<Digest>(); }

TEST(Evictor, ASlowSearchOfFewBlobsDoesNotDelayTheNextOne) {
  test::Cluster cluster(1);
  const file::DiskSpace space = file::disk_space(cluster.node(0).folder).value();
  std::atomic<int> searches = 0;
  const auto slow_space = [&]() -> Result<file::DiskSpace> {
    if (++searches == 1) std::this_thread::sleep_for(std::chrono::milliseconds(200));
    return space;
  };
  net::FilePool pool(1, 16);
  net::Workers workers;
  Evictor evictor({.space = slow_space, .pinned = nothing_pinned}, cluster.metadata(), cluster.service(0),
                  *cluster.node(0).store, pool, workers, cluster.loops().at(0));
  workers.start();
  EXPECT_EQ(cluster.run(cluster.service(0).disk.make_room(space.total_bytes)).error().code, Code::kDiskFull);
  EXPECT_GT(searches, 1);
}

}  // namespace
}  // namespace kraken::blobs

#include "src/blobs/upkeep/disk.h"

#include <gtest/gtest.h>

#include <memory>

#include "src/base/file.h"
#include "tests/unit/src/blobs/cluster.h"

namespace kraken::blobs {
namespace {

/// The disk has room for one large upload at a time. Rivals take it, and each reclaim ends one of them.
class CrowdedDisk : public testing::Test {
 protected:
  CrowdedDisk() {
    take_space();
    disk_.set_reclaimer([this](std::uint64_t, blob::Reserve, Evictable) { return reclaim(); });
  }

  void take_space() { rival_ = cluster_.node(0).store->create_upload("rival", large_).value(); }
  net::Task<bool> reclaim() {
    ++reclaims_;
    if (rivals_ == 0) co_return false;
    rival_.reset();
    if (--rivals_ > 0) take_space();
    co_return true;
  }
  auto create() { return cluster_.run(disk_.create_upload("own", large_, blob::Reserve::kKept)); }

  test::Cluster cluster_{1};
  Disk& disk_ = cluster_.service(0).disk;
  const std::uint64_t large_ = file::disk_space(cluster_.node(0).folder).value().available_bytes / 4 * 3;
  std::unique_ptr<blob::Upload> rival_;
  int rivals_ = 0;
  int reclaims_ = 0;
};

TEST_F(CrowdedDisk, EvictsAgainWhenOthersTakeTheFreedSpace) {
  rivals_ = 20;
  const auto upload = create();
  EXPECT_TRUE(upload) << upload.error().to_string();
  EXPECT_EQ(reclaims_, 20);
}

TEST_F(CrowdedDisk, IsFullWhenNothingCanBeEvicted) {
  EXPECT_EQ(create().error().code, Code::kDiskFull);
  EXPECT_EQ(reclaims_, 3);
}

TEST_F(CrowdedDisk, GivesUpIfOthersAlwaysComeFirst) {
  rivals_ = 1000;
  EXPECT_EQ(create().error().code, Code::kDiskFull);
  EXPECT_EQ(reclaims_, 64);
}

}  // namespace
}  // namespace kraken::blobs

#include "src/node/blobs/upkeep/disk.h"

#include <gtest/gtest.h>

#include <memory>

#include "src/base/file.h"
#include "src/net/parallel.h"
#include "tests/unit/src/node/blobs/cluster.h"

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
  /// The first call evicts, and the space is free at the twelfth.
  net::Task<bool> evict_open_file() {
    if (++reclaims_ == 12) rival_.reset();
    co_return reclaims_ == 1;
  }
  net::Task<bool> evict_only_for_large(std::uint64_t bytes) {
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(5)));
    if (bytes != large_) co_return false;
    co_return std::exchange(rival_, nullptr) != nullptr;
  }
  static net::Task<void> last_of(std::vector<net::Task<void>> callers) {
    const std::size_t count = callers.size();
    co_return (co_await net::parallel(std::move(callers), count)).back();
  }
  auto create(blob::Reserve reserve = blob::Reserve::kKept) {
    return cluster_.run(disk_.create_upload("own", large_, reserve));
  }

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

TEST_F(CrowdedDisk, AFetchWaitsUntilAnEvictedFileIsClosed) {
  disk_.set_reclaimer([this](std::uint64_t, blob::Reserve, Evictable) { return evict_open_file(); });
  const auto upload = create(blob::Reserve::kHalf);
  EXPECT_TRUE(upload) << upload.error().to_string();
  EXPECT_EQ(reclaims_, 12);
}

TEST_F(CrowdedDisk, AFetchDoesNotWaitIfNothingWasEvicted) {
  EXPECT_EQ(create(blob::Reserve::kHalf).error().code, Code::kDiskFull);
  EXPECT_EQ(reclaims_, 6);
}

TEST_F(CrowdedDisk, TheFutileReclaimsOfOthersDoNotCount) {
  constexpr int kOthers = 16;
  disk_.set_reclaimer([this](std::uint64_t bytes, blob::Reserve, Evictable) { return evict_only_for_large(bytes); });
  std::vector<net::Task<void>> callers;
  callers.reserve(kOthers + 1);
  for (int i = 0; i < kOthers; ++i) callers.push_back(disk_.make_room(2 * large_));
  callers.push_back(disk_.make_room(large_));
  const auto room = cluster_.run(last_of(std::move(callers)));
  EXPECT_TRUE(room) << room.error().to_string();
}

}  // namespace
}  // namespace kraken::blobs

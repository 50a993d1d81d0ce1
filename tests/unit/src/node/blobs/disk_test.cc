#include "src/node/blobs/upkeep/disk.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <future>

#include "src/base/file.h"
#include "tests/unit/src/node/blobs/cluster.h"

namespace kraken::blobs {
namespace {

/// The disk has room for one large upload at a time.
class CrowdedDisk : public testing::Test {
 protected:
  test::Cluster cluster_{1};
  Service& service_ = cluster_.service(0);
  blob::Store& store_ = *cluster_.node(0).store;
  const std::uint64_t large_ = file::disk_space(cluster_.node(0).folder).value().available_bytes / 4 * 3;
};

TEST_F(CrowdedDisk, APushIsRefusedByItsAnnouncedLength) {
  const auto rival = store_.create_upload("rival", large_).value();
  const UploadId id = cluster_.run(service_.uploads.start_upload({})).value();
  const std::uint64_t length = std::min<std::uint64_t>(large_, 8ULL << 30);
  const auto filler = store_.create_upload("filler", large_ / 3 - std::min(large_ / 3, length / 2)).value();
  const auto appended = cluster_.run(service_.uploads.append(id, 0, length, test::Cluster::body("the first bytes")));
  ASSERT_FALSE(appended);
  EXPECT_EQ(appended.error().code, Code::kDiskFull) << appended.error().to_string();
  EXPECT_THAT(appended.error().detail, testing::HasSubstr("promised to uploads"));
}

TEST_F(CrowdedDisk, AClientThatBreaksOffKeepsOnlyWhatItHasSent) {
  const UploadId id = cluster_.run(service_.uploads.start_upload({})).value();
  EXPECT_FALSE(cluster_.run(service_.uploads.append(id, 0, 1 << 20, test::Cluster::body("the first bytes"))));
  EXPECT_EQ(store_.ledger().usage().reserved, 0U);
}

TEST_F(CrowdedDisk, ARequestWaitsForTheSpaceOfAFetch) {
  auto fetch = store_.create_upload("fetch", large_, blob::Reserve::kHalf).value();
  store_.ledger().expect_surveys();
  auto created = std::async(std::launch::async, [this] {
    return cluster_.run(service_.disk.create_upload("own", large_, blob::Reserve::kKept));
  });
  ASSERT_TRUE(test::Cluster::eventually([this] { return store_.ledger().has_waiters(); }));
  fetch.reset();
  EXPECT_TRUE(created.get());
}

}  // namespace
}  // namespace kraken::blobs

// What every process measures of itself.

#include "src/base/vitals.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/base/build_info.h"

namespace kraken::vitals {
namespace {

using testing::HasSubstr;

TEST(Vitals, TellMemoryDisksAndWhetherItIsReady) {
  EXPECT_GT(resident_bytes(), 1U << 20);
  measure_ready(true);
  measure({.store = "blobs", .path = "/", .reserve_bytes = 4096, .full = true});
  const std::string text = scrape();
  EXPECT_THAT(text, HasSubstr("process_resident_memory_bytes "));
  EXPECT_THAT(text, HasSubstr("kraken_ready 1\n"));
  EXPECT_THAT(text, HasSubstr("kraken_disk_reserve_bytes{store=\"blobs\"} 4096\n"));
  EXPECT_THAT(text, HasSubstr("kraken_disk_full{store=\"blobs\"} 1\n"));
  EXPECT_THAT(text, testing::Not(HasSubstr("kraken_disk_free_bytes{store=\"blobs\"} 0\n")));
}

TEST(Vitals, BuildInfoHasVersionAndCommit) {
  EXPECT_THAT(scrape(), HasSubstr("kraken_build_info{commit=\"" + std::string(build_commit()) + "\",version=\"" +
                                  std::string(build_version()) + "\"} 1\n"));
}

// A metric that comes and goes is taken for a process that ended.
TEST(Vitals, ADiskThatCannotBeAskedKeepsItsMetric) {
  measure({.store = "cache", .path = "/nowhere/at/all", .reserve_bytes = 1, .full = false});
  EXPECT_THAT(scrape(), HasSubstr("kraken_disk_free_bytes{store=\"cache\"} 0\n"));
}

}  // namespace
}  // namespace kraken::vitals

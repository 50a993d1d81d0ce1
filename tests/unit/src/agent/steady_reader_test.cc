#include "src/agent/sources/steady_reader.h"

#include <gtest/gtest.h>

#include "src/net/loop.h"
#include "tests/unit/src/agent/fake_download.h"

namespace kraken::agent {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kLength = FakeDownload::kLength;

class SteadyReaderTest : public ::testing::Test {
 protected:
  Result<std::uint64_t> readable(std::uint64_t offset, std::uint64_t end = kLength) {
    return net::block_on(loop_.executor(), reader_.readable(offset, end, 1min));
  }

  net::Loop loop_;
  FakeDownload download_;
  SteadyReader reader_{download_, {.reserve_bytes = 100, .pause_max = 500ms, .still_after = 1h}};
};

TEST_F(SteadyReaderTest, GivesAByteAfterEachPauseUntilTheNextPieceIsThere) {
  download_.here = 10'000;
  EXPECT_EQ(readable(0), 9'900U);
  EXPECT_EQ(readable(9'900), 1U);
  EXPECT_EQ(readable(9'901), 1U);
  EXPECT_EQ(download_.waited, 500ms);
  download_.here = 20'000;
  EXPECT_EQ(readable(9'902), 19'900U - 9'902U);
  download_.here = kLength;
  EXPECT_EQ(readable(19'900), kLength - 19'900);
}

TEST_F(SteadyReaderTest, KeepsNothingBackOfARangeThatIsThere) {
  download_.here = 10'000;
  EXPECT_EQ(readable(9'950, 10'000), 50U);
  EXPECT_EQ(readable(5, 10), 5U);
  EXPECT_EQ(download_.waited, 0s);
  EXPECT_EQ(readable(50'000, 50'010).error().code, Code::kDeadlineExceeded);
}

TEST_F(SteadyReaderTest, HidesNeitherADownloadThatStandsStillNorOneThatFailed) {
  download_.here = 10'000;
  EXPECT_EQ(readable(0), 9'900U);
  download_.error = Code::kDigestMismatch;
  EXPECT_EQ(readable(9'900).error().code, Code::kDigestMismatch);
  download_.error = Code::kDeadlineExceeded;
  download_.still_for = 2h;
  EXPECT_EQ(readable(9'900), 100U);
  EXPECT_EQ(readable(10'000).error().code, Code::kDeadlineExceeded);
  EXPECT_EQ(download_.waited, 1min);
}

}  // namespace
}  // namespace kraken::agent

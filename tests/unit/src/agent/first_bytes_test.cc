#include "src/agent/sources/first_bytes.h"

#include <gtest/gtest.h>

#include <vector>

#include "src/net/deadline.h"
#include "src/net/loop.h"
#include "tests/unit/src/agent/fake_download.h"

namespace kraken::agent {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view kBlob = "0123456789abcdefghij";  // its beginning

class FirstBytesTest : public ::testing::Test {
 protected:
  FirstBytes of(std::uint64_t offset, std::uint64_t end = FakeDownload::kLength) {
    return {offset, end, std::bind_front(&FirstBytesTest::node, this), options_};
  }
  /// What a client gets of them, `count` at most.
  std::string take(FirstBytes& first, std::size_t count = 100) {
    std::string got;
    while (got.size() < count) {
      const auto byte = net::block_on(loop_.executor(), first.next(download_)).value();
      if (!byte) break;
      got += *byte;
    }
    return got;
  }
  std::string take_all(FirstBytes first) { return take(first); }

  net::Task<std::string> node(std::uint64_t offset, std::uint64_t bytes, std::size_t attempt) {
    attempts_.push_back(attempt);
    if (attempt < nodes_that_hang_) KR_CO_CHECK(co_await net::sleep_for(1h));
    co_return std::string(kBlob.substr(offset, bytes));
  }

  net::Loop loop_;
  FakeDownload download_;
  FirstBytes::Options options_{.bytes_max = 8, .answer_within = 10ms, .patience = 1h};
  std::size_t nodes_that_hang_ = 0;
  std::vector<std::size_t> attempts_;
};

TEST_F(FirstBytesTest, NoNodeIsAskedWhereThePieceComesInTimeOrTheDownloadFails) {
  download_.here = 3;
  EXPECT_EQ(take_all(of(2)), "");
  download_.error = Code::kDiskFull;
  EXPECT_EQ(take_all(of(3)), "");
  EXPECT_TRUE(attempts_.empty());
}

TEST_F(FirstBytesTest, BridgeTheWaitAndAreNotGivenTwice) {
  FirstBytes first = of(2);
  EXPECT_EQ(take(first, 3), "234");
  EXPECT_LE(download_.waited, 10s);
  download_.here = 10;
  EXPECT_EQ(take(first, 1), "5") << "too little has come to keep some back";
  download_.here = 1000;
  EXPECT_EQ(take(first), "");
  download_.here = 0;
  EXPECT_EQ(take(first), "") << "once the download is read, they are over";
  EXPECT_EQ(attempts_.size(), 1U);

  std::string read = "2";
  EXPECT_EQ(first.catch_up(read), 0U);
  EXPECT_TRUE(first.is_ahead());
  read = "34567";
  EXPECT_EQ(first.catch_up(read), 2U);
  EXPECT_TRUE(read.starts_with("67")) << read;
  EXPECT_FALSE(first.is_ahead());
}

TEST_F(FirstBytesTest, AreFewAndNeverEndAnAnswer) {
  EXPECT_EQ(take_all(of(0)), "01234567");
  EXPECT_EQ(take_all(of(4, 8)), "456");
  EXPECT_EQ(take_all(of(4, 5)), "");
}

TEST_F(FirstBytesTest, ThatDifferFromTheirPieceAreAnError) {
  FirstBytes first = of(0);
  EXPECT_EQ(take(first, 3), "012");
  std::string read = "01x3";
  EXPECT_EQ(first.catch_up(read).error().code, Code::kCorrupt);
}

TEST_F(FirstBytesTest, ANodeThatHangsCostsTheNextOneUpToThree) {
  nodes_that_hang_ = 2;
  EXPECT_EQ(take_all(of(0, 3)), "01");
  nodes_that_hang_ = 9;
  EXPECT_EQ(take_all(of(0, 3)), "");
  EXPECT_EQ(attempts_, (std::vector<std::size_t>{0, 1, 2, 0, 1, 2}));
}

TEST_F(FirstBytesTest, HideNeitherADownloadWithoutPeersNorOneThatStandsStill) {
  options_.patience = 20ms;
  download_.still_for = 1h;
  download_.peers = false;
  EXPECT_EQ(take_all(of(0)), "");
  EXPECT_TRUE(attempts_.empty());

  download_.peers = true;
  download_.still_for = -1h;  // it moves, however slowly this test runs
  FirstBytes first = of(0);
  EXPECT_EQ(take(first, 1), "0");
  ASSERT_TRUE(net::block_on(loop_.executor(), net::sleep_for(2 * options_.patience)));
  EXPECT_EQ(take(first, 1), "1");
  download_.still_for = 1h;
  EXPECT_EQ(take(first), "");
}

}  // namespace
}  // namespace kraken::agent

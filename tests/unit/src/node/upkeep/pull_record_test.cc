// The record of pulls: what it keeps, what it costs, and what it says when it is full.

#include "src/node/upkeep/pull_record.h"

#include <gtest/gtest.h>

#include "src/net/manual_clock.h"
#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::upkeep {
namespace {

using namespace std::chrono_literals;

class PullRecordTest : public ::testing::Test {
 protected:
  void TearDown() override { loop_.stop(); }

  static void pull(PullRecord& record, const std::string& host, const std::string& image, const std::string& tag = "") {
    record.add({.repository = Repository::parse("team/app").value(),
                .tag = tag.empty() ? std::nullopt : std::optional(TagName::parse(tag).value()),
                .digest = Digest::of(image),
                .request = {.address = "10.0.0.1", .agent = host}});
  }
  Result<> write(PullRecord& record) { return net::block_on(loop_.executor(), record.write()); }
  RecordedPulls recorded(const std::string& image) {
    return net::block_on(loop_.executor(), recorded_pulls(client_, Digest::of(image))).value();
  }
  std::vector<std::string> hosts(const std::string& image) {
    std::vector<std::string> names;
    for (const auto& row : recorded(image).pulls) names.push_back(row.host.substr(row.host.find(' ') + 1));
    return names;
  }

  net::ManualClock clock_;
  net::Workers workers_;
  net::Loop loop_;
  metadata::test::FakePort port_{metadata::Shards::make(1).value()};
  metadata::Client client_{port_, port_.shards(), port_.blocks};
};

TEST_F(PullRecordTest, AHostHasOneRowWithItsLastTimeAndTag) {
  PullRecord record({}, client_, workers_, loop_);
  pull(record, "a", "image", "v1");
  ASSERT_TRUE(write(record));
  const std::uint64_t first_ms = recorded("image").pulls.at(0).time_ms;
  clock_.advance(1min);
  pull(record, "a", "image");
  pull(record, "b", "other");
  ASSERT_TRUE(write(record));
  const auto rows = recorded("image").pulls;
  ASSERT_EQ(rows.size(), 1U);
  EXPECT_EQ(rows[0].tag, "v1");
  EXPECT_GE(rows[0].time_ms, first_ms + 60'000);
}

TEST_F(PullRecordTest, AFleetCostsFewEntries) {
  PullRecord record({}, client_, workers_, loop_);
  workers_.start();
  for (int second = 0; second < 60; ++second) {
    for (int i = 0; i < 50; ++i) pull(record, fmt::format("host-{}-{}", second, i), "image", "v1");
    clock_.advance(1s);
  }
  workers_.stop();
  EXPECT_LE(port_.proposals(), 8U);
  EXPECT_EQ(recorded("image").pulls.size(), 3000U);
}

TEST_F(PullRecordTest, TheOldestMakeRoomAndTheAnswerSaysSo) {
  PullRecord record({.rows_max = 2}, client_, workers_, loop_);
  for (const char* host : {"a", "b", "a"}) {
    pull(record, host, "image");
    ASSERT_TRUE(write(record));
  }
  EXPECT_FALSE(recorded("image").cut);
  pull(record, "c", "image");
  ASSERT_TRUE(write(record));
  EXPECT_EQ(hosts("image"), (std::vector<std::string>{"a", "c"}));
  EXPECT_TRUE(recorded("image").cut);
}

TEST_F(PullRecordTest, RowsExpireWithoutAWarning) {
  PullRecord record({}, client_, workers_, loop_);
  for (int i = 0; i < 4500; ++i) pull(record, std::to_string(i), "image");
  ASSERT_TRUE(write(record));
  port_.advance(kPullsKept - 1h);
  pull(record, "late", "image");
  ASSERT_TRUE(write(record));
  EXPECT_EQ(hosts("image").size(), 4501U);
  port_.advance(1h);
  ASSERT_TRUE(net::block_on(loop_.executor(), expire_pulls(client_, client_.shards().at(0))));
  EXPECT_EQ(hosts("image"), std::vector<std::string>{"late"});
  EXPECT_FALSE(recorded("image").cut);
}

TEST_F(PullRecordTest, PullsWaitOutAnOutageAsFarAsTheyFit) {
  PullRecord record({.waiting_max = 3}, client_, workers_, loop_);
  port_.set_down(true);
  pull(record, "a", "image");
  EXPECT_FALSE(write(record));
  pull(record, "b", "image");
  EXPECT_FALSE(record.has_dropped());
  pull(record, "c", "image");
  EXPECT_TRUE(record.has_dropped());
  port_.set_down(false);
  ASSERT_TRUE(write(record));
  EXPECT_EQ(hosts("image"), (std::vector<std::string>{"a", "b"}));
}

}  // namespace
}  // namespace kraken::upkeep

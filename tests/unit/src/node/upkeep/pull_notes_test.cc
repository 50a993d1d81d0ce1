// What is written of pulls: once a day for a tag, many in an entry, and nothing is lost while nothing can be written.

#include "src/node/upkeep/pull_notes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <thread>

#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::upkeep {
namespace {

using namespace std::chrono_literals;
using metadata::ShardId;

class PullNotesTest : public ::testing::Test {
 protected:
  void TearDown() override { loop_.stop(); }

  Result<> write(PullNotes& notes) { return net::block_on(loop_.executor(), notes.write()); }
  static void pull(PullNotes& notes, const std::string& repository, const std::string& tag) {
    notes.add(Repository::parse(repository).value(), TagName::parse(tag).value());
  }
  /// Up to 10 s.
  static bool comes_true(const std::function<bool()>& condition) {
    for (int i = 0; i < 1000 && !condition(); ++i) std::this_thread::sleep_for(10ms);
    return condition();
  }

  net::Workers workers_;
  net::Loop loop_;
  metadata::test::FakePort port_;
  metadata::Client client_{port_, port_.shards(), port_.blocks};
};

TEST_F(PullNotesTest, AHundredThousandTagsInUseAreAHundredOddEntries) {
  PullNotes notes({}, client_, workers_, loop_);
  for (int again = 0; again < 2; ++again) {
    for (int i = 0; i < 100'000; ++i) pull(notes, "team/app-" + std::to_string(i / 100), "v" + std::to_string(i % 100));
    ASSERT_TRUE(write(notes));
  }
  EXPECT_GE(port_.proposals(), port_.shards().count());
  EXPECT_LE(port_.proposals(), port_.shards().count() + 100);
}

TEST_F(PullNotesTest, WhatDoesNotFitIsCountedAndWrittenWithALaterPull) {
  auto& dropped = metrics::counter("kraken_pull_notes_total", "", {{"result", "dropped"}});
  auto& written = metrics::counter("kraken_pull_notes_total", "", {{"result", "written"}});
  const double dropped_before = dropped.value();
  const double written_before = written.value();
  PullNotes notes({.waiting_max = 2}, client_, workers_, loop_);
  for (const char* tag : {"v1", "v2", "v1", "v3"}) pull(notes, "app", tag);
  EXPECT_EQ(dropped.value() - dropped_before, 1);
  ASSERT_TRUE(write(notes));
  pull(notes, "app", "v3");
  ASSERT_TRUE(write(notes));
  EXPECT_EQ(written.value() - written_before, 3);
  EXPECT_EQ(dropped.value() - dropped_before, 1);
}

TEST_F(PullNotesTest, WhatAShardDoesNotTakeWaitsAndHoldsUpNoOther) {
  PullNotes notes({}, client_, workers_, loop_);
  for (int i = 0; i < 50; ++i) pull(notes, "app-" + std::to_string(i), "v1");
  std::optional<ShardId> broken;
  std::set<ShardId> took;
  port_.before([&](ShardId shard, const std::string&) -> Result<> {
    if (!broken) broken = shard;
    if (shard == *broken) return fail(Code::kUnavailable, "no quorum");
    took.insert(shard);
    return {};
  });
  EXPECT_FALSE(write(notes));
  EXPECT_TRUE(took.empty());
  EXPECT_FALSE(write(notes)) << "the broken one comes last";
  EXPECT_GT(took.size(), 10U);
  const auto before = port_.proposals();
  port_.set_down(false);
  ASSERT_TRUE(write(notes));
  EXPECT_EQ(port_.proposals(), before + 1) << "the others were written";
}

TEST_F(PullNotesTest, ATagIsWrittenAgainTheNextDay) {
  PullNotes notes({.look_interval = 5ms, .write_interval = 5ms, .day = 300ms}, client_, workers_, loop_);
  workers_.start();
  pull(notes, "app", "v1");
  ASSERT_TRUE(comes_true([&] { return port_.proposals() >= 3; })) << "since when, with shard 0's time, and the tag";
  const auto before = port_.proposals();
  ASSERT_TRUE(comes_true([&] {
    pull(notes, "app", "v1");
    return port_.proposals() > before;
  }));
  workers_.stop();
}

TEST_F(PullNotesTest, AStopWritesWhatWaits) {
  PullNotes notes({.look_interval = 1h}, client_, workers_, loop_);
  workers_.start();
  pull(notes, "app", "v1");
  workers_.stop();
  EXPECT_EQ(port_.proposals(), 1U);
  workers_.stop();
  EXPECT_EQ(port_.proposals(), 1U);
}

}  // namespace
}  // namespace kraken::upkeep

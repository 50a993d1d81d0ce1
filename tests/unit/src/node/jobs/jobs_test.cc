#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "src/base/backoff.h"
#include "src/net/loop.h"
#include "src/node/jobs/scheduler.h"
#include "tests/unit/clocks.h"
#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::jobs {
namespace {

using namespace std::chrono_literals;
using metadata::ShardId;

struct JobNode {
  JobNode(const char* label, metadata::Client& client, net::Loop& loop, const Clock& clock)
      : runner(label, client, workers, loop.executor(), clock), scheduler(runner, client, leadership, workers, clock) {}
  ~JobNode() { workers.stop(); }
  net::Workers workers;
  Leadership leadership;
  Runner runner;
  Scheduler scheduler;
};

net::Task<> until_stopped(Run& run) {
  while (run.check()) KR_CO_CHECK(co_await net::sleep_for(1ms));
  co_return run.check();
}

net::Task<> write_lines(int count, Run& run) {
  for (int i = 0; i < count; ++i) KR_CO_CHECK(co_await run.emit({{"text", std::string(50'000, 'x')}}));
  co_return Result<>();
}

class JobsTest : public ::testing::Test {
 protected:
  template <class T>
  T must(net::Task<T> task) {
    return net::block_on(loop_.executor(), std::move(task)).value();
  }

  /// A new process that leads both shards.
  std::unique_ptr<JobNode> boot(const char* label = "a", const char* settings = "") {
    auto node = std::make_unique<JobNode>(label, client_, loop_, clock_);
    node->scheduler.add({.kind = "sweep",
                         .first = 24h,
                         .settings = [this, settings] { return settings + reloaded_; },
                         .why_paused = [this] { return paused_; },
                         .job = std::bind_front(&JobsTest::sweep, this)});
    for (std::uint32_t i = 0; i < 2; ++i) node->leadership.set(client_.shards().at(i), true);
    return node;
  }

  net::Task<> sweep(jobs::Run& run, ShardId shard) {
    ++sweeps_;
    if (cancels_) run.stop({Code::kCancelled, "cancelled"});
    if (shard == broken_) co_return fail(Code::kUnavailable, "broken");
    co_return run.check();
  }

  int sweeps_after(Duration time, JobNode& node) {
    clock_.advance(time);
    must(node.scheduler.poll(0));
    return std::exchange(sweeps_, 0);
  }

  /// The numbers of lines read and skipped.
  std::pair<std::uint64_t, std::uint64_t> read_all(jobs::Run& run) {
    std::uint64_t lines = 0, skipped = 0;
    for (Output output; !output.is_last; skipped += output.skipped) {
      output = must(run.read(output.next));
      lines += static_cast<std::uint64_t>(std::ranges::count(output.lines, '\n'));
    }
    return {lines, skipped};
  }

  kraken::test::SteppedClock clock_{WallTime(100'000h)};
  metadata::test::FakePort port_{metadata::Shards::make(2).value()};
  metadata::Client client_{port_, port_.shards(), port_.blocks};
  net::Loop loop_;
  int sweeps_ = 0;
  bool cancels_ = false;
  std::optional<ShardId> broken_;
  std::string paused_, reloaded_;
};

TEST(Backoff, DoublesUpToItsLimit) {
  constexpr Backoff kBackoff{1s, 5s};
  EXPECT_EQ(kBackoff.after(1), 1s);
  EXPECT_EQ(kBackoff.after(3), 4s);
  EXPECT_EQ(kBackoff.after(UINT32_MAX), 5s);
}

TEST_F(JobsTest, ANodeThatRestartsHourlyKeepsTheSchedule) {
  for (int hour = 0; hour <= 48; ++hour) {
    EXPECT_EQ(sweeps_after(0h, *boot()), hour >= 24 && hour % 6 == 0 ? 2 : 0) << hour;
    clock_.advance(1h);
  }
}

TEST_F(JobsTest, ChangedSettingsWaitForTheFirstDelayAgain) {
  EXPECT_EQ(sweeps_after(24h, *boot()), 2);
  EXPECT_EQ(sweeps_after(23h, *boot("a", "changed")), 0);
  EXPECT_EQ(sweeps_after(1h, *boot("a", "changed")), 2);
}

TEST_F(JobsTest, ReloadedSettingsWaitForTheFirstDelayAgain) {
  const auto node = boot();
  EXPECT_EQ(sweeps_after(24h, *node), 2);
  reloaded_ = "changed";
  EXPECT_EQ(sweeps_after(0h, *node), 0);
  EXPECT_EQ(sweeps_after(23h, *node), 0);
  EXPECT_EQ(sweeps_after(1h, *node), 2);
}

TEST_F(JobsTest, ANewLeaderRunsOnlyWhatIsLeft) {
  const auto first = boot("a"), second = boot("b");
  first->leadership.set(ShardId(2), false);
  EXPECT_EQ(sweeps_after(0h, *second), 0);
  EXPECT_EQ(sweeps_after(24h, *first), 1);
  EXPECT_EQ(sweeps_after(1min, *second), 1);
}

TEST_F(JobsTest, AFailedShardIsRetriedWithBackoff) {
  const auto node = boot();
  broken_ = ShardId(1);
  EXPECT_EQ(sweeps_after(24h, *node), 2);
  EXPECT_EQ(must(boot("b")->runner.list()).at(0).error, "broken");
  for (const int expected : {1, 0, 1, 0, 0, 0, 1}) EXPECT_EQ(sweeps_after(1min, *node), expected);
}

TEST_F(JobsTest, APauseDelaysARunAndACancellationSkipsIt) {
  const auto node = boot();
  paused_ = "a restore";
  EXPECT_EQ(sweeps_after(24h, *node), 0);
  paused_.clear();
  cancels_ = true;
  EXPECT_EQ(sweeps_after(1h, *node), 1);
  cancels_ = false;
  EXPECT_EQ(sweeps_after(4h, *node), 0);
  EXPECT_EQ(sweeps_after(1h, *node), 2);
}

TEST_F(JobsTest, AClockThatWasAheadDoesNotStopTheSchedule) {
  const auto node = boot();
  EXPECT_EQ(sweeps_after(9000h, *node), 2);
  EXPECT_EQ(sweeps_after(-8000h, *node), 2);
}

TEST_F(JobsTest, ResultsAreStoredAfterAnOutageAndOldOnesErased) {
  const auto node = boot();
  port_.set_down(true);
  for (int i = 0; i < 12; ++i) {
    must(node->runner.run({.kind = "gc"}, std::bind_front(write_lines, 0)));
    clock_.advance(1s);
  }
  port_.set_down(false);
  must(node->runner.tidy());
  EXPECT_EQ(must(boot("b")->runner.list()).size(), 10U);
}

TEST_F(JobsTest, AStoppingNodeRecordsTheInterruption) {
  must(boot()->runner.submit({.kind = "gc"}, until_stopped));
  const Record record = must(boot("b")->runner.list()).at(0);
  EXPECT_EQ(record.state, State::kFail);
  EXPECT_TRUE(record.error.contains("node a is stopping"));
}

TEST_F(JobsTest, OutputWaitsForAReaderAndIsBoundedWithoutOne) {
  const auto node = boot();
  const Job job = std::bind_front(write_lines, 60);
  EXPECT_EQ(read_all(*must(node->runner.submit({.kind = "gc"}, job, true))).first, 61U);
  const Record unread = must(node->runner.run({.kind = "gc"}, job));
  const auto [lines, skipped] = read_all(*must(node->runner.find(unread.id)));
  EXPECT_GT(skipped, 0U);
  EXPECT_EQ(lines + skipped, 61U);
}

}  // namespace
}  // namespace kraken::jobs

#include "src/net/manual_clock.h"

#include <gtest/gtest.h>

#include <thread>
#include <vector>

#include "src/net/deadline.h"
#include "src/net/event.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"

namespace kraken::net {
namespace {

using namespace std::chrono_literals;

class ManualClockTest : public ::testing::Test {
 protected:
  Executor loop(std::size_t index = 0) { return loops_.at(index).executor(); }
  Task<> work_in_real_time() {
    for (int round = 0; round < 20; ++round) {
      KR_CO_CHECK(co_await on(loop(1), yield()));
      KR_CO_CHECK(co_await pool_.run([] {
        std::this_thread::sleep_for(1ms);
        return Result<>();
      }));
    }
    co_return Result<>();
  }

  ManualClock clock_;
  Loops loops_{2};
  FilePool pool_{1, 4};
};

TEST_F(ManualClockTest, TheSystemClockFollowsIt) {
  const MonotonicTime monotonic = system_clock().monotonic();
  const WallTime wall = system_clock().wall();
  ASSERT_TRUE(clock_.run(loop(), sleep_for(730 * 24h), 731 * 24h));
  EXPECT_EQ(system_clock().monotonic() - monotonic, 730 * 24h);
  EXPECT_EQ(system_clock().wall() - wall, 730 * 24h);
}

TEST_F(ManualClockTest, TimersOfAllLoopsFireInOrderAtTheirOwnTimes) {
  std::vector<Duration> fired;
  const auto record = [&] { fired.push_back(clock_.elapsed()); };
  later(loop(0), 3s, record);
  later(loop(1), 1s, [&] { later(loop(0), 1s, record); });
  later(loop(1), 4s, record);
  clock_.advance(4s - 1ns);
  EXPECT_EQ(fired, (std::vector<Duration>{2s, 3s}));
  clock_.advance(1ns);
  EXPECT_EQ(fired, (std::vector<Duration>{2s, 3s, 4s}));
}

TEST_F(ManualClockTest, DeadlinesAndWaitsExpireExactly) {
  EXPECT_EQ(clock_.run(loop(), with_deadline(1min, sleep_for(1h))).error().code, Code::kDeadlineExceeded);
  EXPECT_EQ(clock_.elapsed(), 1min);
  Event event;
  EXPECT_EQ(clock_.run(loop(), event.wait(event.version(), 2h)).error().code, Code::kDeadlineExceeded);
  EXPECT_EQ(clock_.elapsed(), 2h + 1min);
}

TEST_F(ManualClockTest, WorkOnLoopsAndPoolsTakesNoTime) {
  EXPECT_TRUE(clock_.run(loop(), with_deadline(1ns, work_in_real_time())));
  EXPECT_EQ(clock_.elapsed(), 0s);
}

TEST_F(ManualClockTest, AWaitEndsAtItsLimitAndIgnoresStoppedLoops) {
  loops_.at(1).stop();
  EXPECT_FALSE(clock_.advance_until([] { return false; }, 5s));
  EXPECT_EQ(clock_.elapsed(), 5s);
}

}  // namespace
}  // namespace kraken::net

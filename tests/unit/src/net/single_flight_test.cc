#include "src/net/single_flight.h"

#include <gtest/gtest.h>

#include "src/net/deadline.h"
#include "src/net/loop.h"
#include "src/net/manual_clock.h"
#include "src/net/parallel.h"

namespace kraken::net {
namespace {

using namespace std::chrono_literals;

class SingleFlightTest : public ::testing::Test {
 protected:
  Task<int> work() {
    const int number = ++started_;
    KR_CO_CHECK(co_await sleep_for(2s));
    co_return number;
  }

  /// One caller for each key and deadline. Returns their values, or the names of their errors.
  Task<std::string> call(std::vector<std::pair<int, Duration>> callers) {
    std::vector<Task<int>> tasks;
    tasks.reserve(callers.size());
    for (const auto& [key, deadline] : callers) tasks.push_back(with_deadline(deadline, flights_.run(key, work())));
    std::string text;
    for (const auto& result : co_await parallel(std::move(tasks), callers.size()))
      text += (result ? std::to_string(*result) : std::string(info(result.error().code).name)) + " ";
    co_return text;
  }

  ManualClock clock_;
  Loop loop_;
  SingleFlight<int, int> flights_{2};
  int started_ = 0;
};

TEST_F(SingleFlightTest, CallersShareTheWorkOfTheirKeyUpToTheBound) {
  EXPECT_EQ(clock_.run(loop_.executor(), call({{7, 1h}, {8, 1h}, {7, 1h}, {9, 1h}})).value(), "1 2 1 overloaded ");
  EXPECT_EQ(clock_.run(loop_.executor(), call({{7, 1h}})).value(), "3 ");
}

TEST_F(SingleFlightTest, AWaiterTakesOverFromACancelledCaller) {
  EXPECT_EQ(clock_.run(loop_.executor(), call({{7, 1s}, {7, 1h}, {7, 1h}})).value(), "deadline_exceeded 2 2 ");
}

}  // namespace
}  // namespace kraken::net

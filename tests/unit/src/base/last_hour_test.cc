#include "src/base/last_hour.h"

#include <gtest/gtest.h>

namespace kraken {
namespace {

TEST(LastHour, CountsWhatIsYoungerThanAnHour) {
  LastHour hour;
  const auto served_at = [&](std::uint64_t minute, std::uint64_t total) {
    return hour.sample({.served = total}, MonotonicTime(std::chrono::minutes(minute))).served;
  };
  for (std::uint64_t minute = 0; minute <= 60; ++minute) EXPECT_EQ(served_at(minute, minute), minute);
  for (std::uint64_t minute = 61; minute <= 200; ++minute) EXPECT_EQ(served_at(minute, minute), 60U);
  for (std::uint64_t minute = 201; minute <= 260; ++minute) EXPECT_EQ(served_at(minute, 200), 260 - minute);
}

}  // namespace
}  // namespace kraken

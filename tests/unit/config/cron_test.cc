#include "config/cron.h"

#include <gtest/gtest.h>

namespace kraken::config {
namespace {

TEST(Cron, FindsTheNextMinute) {
  using namespace std::chrono;
  const sys_days wednesday = 2026y / 12 / 30;
  const std::pair<const char*, WallTime> cases[] = {
      {"* * * * *", wednesday + 2h + 1min},     {"0 2 * * *", wednesday + 26h},
      {"0 */6 * * *", wednesday + 6h},          {"50,10-30/7 3-4 * * *", wednesday + 3h + 10min},
      {"0 0 * * 7", sys_days(2027y / 1 / 3)},   {"0 0 15 * 1", sys_days(2027y / 1 / 4)},  // either day matches
      {"0 0 29 2 *", sys_days(2028y / 2 / 29)},
  };
  for (const auto& [text, next] : cases) EXPECT_TRUE(Cron::parse(text).value().next(wednesday + 2h) == next) << text;
}

TEST(Cron, RejectsInvalidSchedules) {
  for (const char* text :
       {"", "* * * *", "60 * * * *", "* * 0 * *", "*/0 * * * *", "5-1 * * * *", "1, * * * *", "0 0 30 2 *"})
    EXPECT_FALSE(Cron::parse(text).has_value()) << text;
}

}  // namespace
}  // namespace kraken::config

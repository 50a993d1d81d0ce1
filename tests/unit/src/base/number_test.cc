#include "src/base/number.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace kraken {
namespace {

TEST(ParseNumber, ReadsIntegersUpToTheLimitsOfTheirType) {
  EXPECT_EQ(parse_number<int>("007"), 7);
  EXPECT_EQ(parse_number<std::int64_t>("-9223372036854775808"), INT64_MIN);
  EXPECT_EQ(parse_number<std::uint64_t>("18446744073709551615"), UINT64_MAX);
  EXPECT_FALSE(parse_number<std::uint64_t>("18446744073709551616"));
  EXPECT_FALSE(parse_number<std::uint16_t>("65536"));
  EXPECT_FALSE(parse_number<unsigned>("-0"));
}

TEST(ParseNumber, RefusesAnythingAroundTheNumber) {
  for (const std::string_view text : {"", " 1", "1 ", "1\n", "+1", "-", "1x", "0x1", "1,5"}) {
    EXPECT_FALSE(parse_number<int>(text)) << text;
    EXPECT_FALSE(parse_number<double>(text)) << text;
  }
  EXPECT_FALSE(parse_number<int>("1.5"));
  EXPECT_FALSE(parse_number<int>(std::string_view()));
}

TEST(ParseNumber, ReadsAnotherBaseWithoutItsPrefix) {
  EXPECT_EQ(parse_number<int>("fF", 16), 255);
  EXPECT_FALSE(parse_number<int>("0xff", 16));
  EXPECT_FALSE(parse_number<int>("8", 8));
}

TEST(ParseNumber, ReadsOnlyFiniteDoubles) {
  EXPECT_EQ(parse_number<double>("-2.5"), -2.5);
  EXPECT_EQ(parse_number<double>("1e3"), 1000.0);
  for (const std::string_view text : {"nan", "inf", "-infinity", "1e999"}) {
    EXPECT_FALSE(parse_number<double>(text)) << text;
  }
}

}  // namespace
}  // namespace kraken

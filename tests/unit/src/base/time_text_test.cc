#include "src/base/time_text.h"

#include <gtest/gtest.h>

namespace kraken {
namespace {

TEST(TimeText, PrintsEachForm) {
  using enum TimeForm;
  const struct {
    std::int64_t seconds;
    TimeForm form;
    const char* text;
  } cases[] = {
      {1738324819, kRfc3339, "2025-01-31T12:00:19Z"},
      {1738324819, kDateTime, "2025-01-31T12:00:19"},
      {1738324819, kDate, "2025-01-31"},
      {1738324819, kCompact, "20250131T120019Z"},
      {1738324819, kHttp, "Fri, 31 Jan 2025 12:00:19 GMT"},
      {0, kHttp, "Thu, 01 Jan 1970 00:00:00 GMT"},
      {-1, kRfc3339, "1969-12-31T23:59:59Z"},
      {std::int64_t{1} << 37, kRfc3339, "6325-04-08T15:04:32Z"},
      {INT64_MAX, kRfc3339, "9999-12-31T23:59:59Z"},
      {INT64_MIN, kRfc3339, "0000-01-01T00:00:00Z"},
  };
  for (const auto& [seconds, form, text] : cases) EXPECT_EQ(format_time(from_unix_seconds(seconds), form), text);
  EXPECT_EQ(format_time(WallTime(std::chrono::milliseconds(1999)), kRfc3339), "1970-01-01T00:00:01Z");
}

TEST(TimeText, ParsesWhatServicesAndOurMessagesContain) {
  using enum TimeForm;
  constexpr std::int64_t kNone = -1;
  const struct {
    const char* text;
    TimeForm form;
    std::int64_t lenient, strict;
  } cases[] = {
      {"2025-01-31T12:00:19Z", kRfc3339, 1738324819, 1738324819},
      {" 2025-1-2T3:4:5Z", kRfc3339, 1735787045, 1735787045},
      {"2025-01-31T12:00:19Z ", kRfc3339, 1738324819, kNone},
      {"2025-01-31T12:00:19", kRfc3339, kNone, kNone},
      {"2025-01-31T12:00:19.5Z", kRfc3339, kNone, kNone},
      {"2025-01-31T12:00:19+00:00", kRfc3339, kNone, kNone},
      {"2025-01-31T12:00:19", kDateTime, 1738324819, 1738324819},
      {"2025-01-31T12:00:19.999999999Z", kDateTime, 1738324819, kNone},
      {"2025-01-31T12:00:19+02:00", kDateTime, 1738324819, kNone},
      {"2025-01-31T12:00:19.000:60", kDateTime, 1738324819, kNone},
      {"2016-12-31T23:59:60Z", kRfc3339, 1483228800, 1483228800},
      {"2016-12-31T23:60:00Z", kRfc3339, kNone, kNone},
      {"2025-01-31T24:00:00Z", kRfc3339, kNone, kNone},
      {"2024-02-29T00:00:00Z", kRfc3339, 1709164800, 1709164800},
      {"2025-02-29T00:00:00Z", kRfc3339, kNone, kNone},
      {"1970-01-01T00:00:00Z", kRfc3339, 0, 0},
      {"1969-12-31T23:59:58Z", kRfc3339, kNone, kNone},
      {"0000-01-01T00:00:00Z", kRfc3339, kNone, kNone},
      {"2255-03-14T16:00:00Z", kRfc3339, 9000000000, 9000000000},
      {"2255-03-14T16:00:01Z", kRfc3339, kNone, 9000000001},
      {"2261-12-31T23:59:59Z", kRfc3339, kNone, 9214646399},
      {"2262-01-01T00:00:00Z", kRfc3339, kNone, kNone},
      {"9999-12-31T23:59:59Z", kRfc3339, kNone, kNone},
      {"99999999999999999999-01-01T00:00:00Z", kRfc3339, kNone, kNone},
      {"20250131T120019Z-3e7abc", kCompact, 1738324819, kNone},
      {"Fri, 31 Jan 2025 12:00:19 GMT", kHttp, 1738324819, 1738324819},
      {"monday, 31 JANUARY 2025 12:00:19 GMT", kHttp, 1738324819, 1738324819},
      {"Sat, 31 Dec 2016 23:59:60 GMT", kHttp, 1483228800, 1483228800},
      {"Fri, 31 Jan 2025 12:00:19 UTC", kHttp, kNone, kNone},
      {"Fri, 31 Dec 9999 23:59:59 GMT", kHttp, kNone, kNone},
      {"120", kHttp, kNone, kNone},
      {"", kHttp, kNone, kNone},
  };
  const auto seconds_of = [](std::optional<WallTime> time) { return time ? WallTime::clock::to_time_t(*time) : kNone; };
  for (const auto& [text, form, lenient, strict] : cases) {
    EXPECT_EQ(seconds_of(parse_time(text, form)), lenient) << text;
    EXPECT_EQ(seconds_of(parse_time(text, form, TimeParsing::kStrict)), strict) << text;
  }
}

}  // namespace
}  // namespace kraken

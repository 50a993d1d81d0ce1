#include "config/values.h"

#include <gtest/gtest.h>

namespace kraken::config {
namespace {

using std::chrono_literals::operator""h;
using std::chrono_literals::operator""min;
using std::chrono_literals::operator""s;
using std::chrono_literals::operator""ms;

// datasize vectors of stock Kraken: docs of appendix A.
TEST(Values, SizesAreStocksDatasize) {
  struct Row {
    const char* text;
    std::uint64_t bytes;
  };
  for (const Row& row : {Row{"4MB", 4194304}, Row{"4M", 4194304}, Row{"50G", 53687091200}, Row{"1 GB", 1073741824},
                         Row{"512kb", 524288}, Row{"0", 0}, Row{"7B", 7}, Row{"1.5MB", 1572864}, Row{"10GiB", 10737418240}, Row{"10gi", 10737418240},
                         Row{"1 KiB", 1024}}) {
    const auto parsed = parse_bytes(row.text);
    ASSERT_TRUE(parsed) << row.text;
    EXPECT_EQ(*parsed, row.bytes) << row.text;
  }
  for (const char* bad : {"", "10", "0.2", "1024", "MB", "4X", "4MBB", "4BiB", "4I", "4iB", "-1", "4 4", "99999999999999999999", "9999999999GB"}) {
    EXPECT_FALSE(parse_bytes(bad)) << bad;
  }
}

TEST(Values, TimesAreGos) {
  EXPECT_EQ(*parse_duration("5s"), 5s);
  EXPECT_EQ(*parse_duration("300ms"), 300ms);
  EXPECT_EQ(*parse_duration("1h30m"), 90min);
  EXPECT_EQ(*parse_duration("1.5s"), 1500ms);
  EXPECT_EQ(*parse_duration("0"), 0s);
  for (const char* written : {"90m", "90min", "90 mins", "1h 30m", "1 hour 30 minutes", "1H30MIN", "5400 SEC"}) EXPECT_EQ(*parse_duration(written), 90min) << written;
  EXPECT_EQ(*parse_duration("1d"), 24h);
  EXPECT_EQ(*parse_duration("1 week"), 168h);
  EXPECT_EQ(*parse_duration("5\xC2\xB5s"), Duration(5000));
  for (const char* bad : {"", "s", "5x", "-5s", "5s5", "1h -30m", "5 s s", "1y", "300000h0", "99999999999h"}) EXPECT_FALSE(parse_duration(bad)) << bad;
}

TEST(Values, RatesArePowersOfAThousand) {
  EXPECT_EQ(*parse_bits("200Mbit"), 200'000'000u);
  EXPECT_EQ(*parse_bits("10Gbit"), 10'000'000'000u);
  EXPECT_EQ(*parse_bits("12345"), 12345u);
  for (const char* written : {"200mbit", "200 Mbps", "200Mbit/s", "200M"}) EXPECT_EQ(*parse_bits(written), 200'000'000u) << written;
  EXPECT_FALSE(parse_bits("fast"));
}

TEST(Values, WhatIsPrintedReadsBackAsItWas) {
  for (const std::uint64_t bytes : {0ULL, 1ULL, 1023ULL, 1024ULL, 4194304ULL, 53687091200ULL, 1099511627777ULL}) {
    EXPECT_EQ(*parse_bytes(format_bytes(bytes)), bytes);
  }
  for (const std::int64_t ns : {0LL, 1LL, 999LL, 1'500'000'000LL, 5'400'000'000'000LL, 3'600'000'000'001LL}) {
    EXPECT_EQ(parse_duration(format_duration(Duration(ns)))->count(), ns);
  }
  for (const std::uint64_t bits : {0ULL, 999ULL, 1000ULL, 2'000'000'000ULL}) EXPECT_EQ(*parse_bits(format_bits(bits)), bits);
}

TEST(Values, ADiskAmountIsASizeOrAPercentage) {
  for (const auto& [text, bytes] : {std::pair("1KB", 1024U), {"20%", 200U}, {" 12.5 % ", 125U}, {"0%", 0U}, {"7B", 7U}, {"0", 0U}}) {
    const DiskAmount amount = parse_disk_amount(text).value();
    EXPECT_EQ(amount.of(1000), bytes) << text;
    EXPECT_EQ(parse_disk_amount(format_disk_amount(amount)).value(), amount) << text;
  }
  for (const char* text : {"%", "100%", "-1%", "nan%", "12,5%", "1GB%", "20%%", "much", "20", "0.2"}) EXPECT_FALSE(parse_disk_amount(text)) << text;
}

TEST(Values, ADurationNeedsAnUnambiguousUnit) {
  EXPECT_EQ(parse_duration("3600").error().detail, "3600 needs a unit, as in 3600s or 3600d");
  EXPECT_FALSE(parse_duration("3000000000"));
  for (const char* text : {"6M", "6 M", "1.5M", "1H30M", "1M15d"}) EXPECT_TRUE(parse_duration(text).error().detail.contains("minutes or months")) << text;
}

TEST(Values, EditDistanceCountsChanges) {
  EXPECT_EQ(edit_distance("hashring", "hashring"), 0u);
  EXPECT_EQ(edit_distance("hashrng", "hashring"), 1u);
  EXPECT_EQ(edit_distance("kitten", "sitting"), 3u);
  EXPECT_EQ(edit_distance("", "abc"), 3u);
}

}  // namespace
}  // namespace kraken::config

#include "src/base/text.h"

#include <gtest/gtest.h>

#include <vector>

#include "src/base/printable.h"

namespace kraken {
namespace {

TEST(Text, TrimsOnlyTheEnds) {
  EXPECT_EQ(trim(" \ta b\t "), "a b");
  EXPECT_EQ(trim("///", "/"), "");
  EXPECT_EQ(trim_start("//a/", "/"), "a/");
  EXPECT_EQ(trim_end("/a//", "/"), "/a");
  EXPECT_EQ(trim_end("//", "/"), "");
}

TEST(Text, SplitKeepsEmptyParts) {
  std::vector<std::string_view> parts;
  for (const std::string_view part : split(",a,,b,", ',')) parts.push_back(part);
  EXPECT_EQ(parts, (std::vector<std::string_view>{"", "a", "", "b", ""}));
  EXPECT_EQ(std::ranges::distance(split("", ',')), 0);
}

TEST(Text, OnlyAsciiLettersChangeCase) {
  EXPECT_EQ(lower_case("@AZ[\xC3\x84"), "@az[\xC3\x84");
  EXPECT_EQ(upper_case("`az{\xC3\xA4"), "`AZ{\xC3\xA4");
}

TEST(Printable, EscapesControlsAndWhatIsNotUtf8) {
  EXPECT_EQ(printable("a \xC2\xA0\xE2\x82\xAC\xF0\x9F\x90\x99"), "a \xC2\xA0\xE2\x82\xAC\xF0\x9F\x90\x99");
  EXPECT_EQ(printable("\x1b\x7f\xC2\x9B"), R"(\x1b\x7f\xc2\x9b)");
  EXPECT_EQ(printable("\xE2\x82z\xE0\x80\x80"), R"(\xe2\x82z\xe0\x80\x80)");
  EXPECT_EQ(printable("\xED\xA0\x80"), R"(\xed\xa0\x80)") << "a surrogate";
  EXPECT_EQ(printable("\xF4\x90\x80\x80"), R"(\xf4\x90\x80\x80)") << "beyond Unicode";
}

}  // namespace
}  // namespace kraken

#include "config/expression.h"

#include <gmock/gmock.h>

#include <utility>

namespace kraken::config {
namespace {

using testing::HasSubstr;

TEST(Expression, AStarAfterALiteralIsRefusedWithItsCorrection) {
  const std::pair<const char*, const char*> cases[]{
      {"v*", "v.*"}, {"pr-*", "pr-.*"}, {"a/*:b*", "a/.*:b.*"}, {R"(v1\.*)", R"(v1\..*)"}, {"(a*|b)", "(a.*|b)"}};
  for (const auto& [typed, meant] : cases) {
    const auto checked = check_expression(typed);
    ASSERT_FALSE(checked) << typed;
    EXPECT_THAT(checked.error().detail, HasSubstr(fmt::format("write \"{}\"", meant)));
  }
  EXPECT_THAT(check_expression("*-dev").error().detail, HasSubstr("write .* for any text"));
  EXPECT_TRUE(check_syntax("library/*"));
}

TEST(Expression, AnyOtherStarIsMeant) {
  for (const char* text : {".*", "v.*", "v[0-9]*", R"(\d*)", "(ab)*", "[a*]", "[[:digit:]]*", R"(a\*)", R"(\pL*)",
                           R"(\p{Lu}*)", "[]a]*", "v[0]*", "stable"})
    EXPECT_TRUE(check_expression(text)) << text;
}

TEST(Expression, ForTagsHasOnlyWhatATagCanContain) {
  for (const char* text : {"stable|v.*", R"(v\d{1,3}(?:\.\d+){2})", "(?i)latest", "(?P<n>a)", "[^/:]+", R"(\p{Lu}+)"})
    EXPECT_TRUE(check_tag_expression(text)) << text;
  for (const char* text : {"v*", "{stable,latest}", "v.*, latest", "app:v.*", "/v.*/", "v.*\n", "!latest", R"(v\\d+)"})
    EXPECT_FALSE(check_tag_expression(text)) << text;
}

TEST(Expression, EveryAlternativeOfASearchSaysWhereItStarts) {
  for (const char* text : {"^public/", ".*", ".*-prod:", ":v[0-9]", "^(a|b)/", "^a/|^b/", "^a[|]b", R"(^a\|b)"})
    EXPECT_TRUE(check_search_expression(text)) << text;
  for (const char* text : {"", "public/.*", "^public/*", "^a/|b/", "^a/|", "(a|b)/", ".+"})
    EXPECT_FALSE(check_search_expression(text)) << text;
}

}  // namespace
}  // namespace kraken::config

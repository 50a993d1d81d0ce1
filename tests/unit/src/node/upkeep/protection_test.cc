#include "src/node/upkeep/protection.h"

#include <gtest/gtest.h>

namespace kraken::tasks {
namespace {

TEST(Protection, IsOfTheWholeTagAndAddsUpOverTheRules) {
  const auto protection =
      Protection::make({{{"prod/**"}, "v[0-9]+", true, false}, {{"prod/*", "base"}, "v1", false, true}});
  ASSERT_TRUE(protection);
  const auto of = [&](std::string_view repository, std::string_view tag) {
    const auto from = protection->of(Repository::parse(repository).value(),
                                     tag.empty() ? std::nullopt : std::optional(TagName::parse(tag).value()));
    return std::pair(from.from_overwrite, from.from_delete);
  };
  EXPECT_EQ(of("prod/app", "v1"), std::pair(true, true));
  EXPECT_EQ(of("prod/app", "v2"), std::pair(true, false));
  EXPECT_EQ(of("prod/app", "v2-rc"), std::pair(false, false)) << "a longer tag is another one";
  EXPECT_EQ(of("prod/app/debug", "v1"), std::pair(true, false));
  EXPECT_EQ(of("base", "v1"), std::pair(false, true));
  EXPECT_EQ(of("test/app", "v1"), std::pair(false, false));
  EXPECT_EQ(of("prod/app/debug", ""), std::pair(true, false)) << "some tag of it may be";
}

}  // namespace
}  // namespace kraken::tasks

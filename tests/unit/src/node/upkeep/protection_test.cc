#include "src/node/upkeep/protection.h"

#include <gtest/gtest.h>

#include "tests/unit/src/node/policy/snapshots.h"

namespace kraken::upkeep {
namespace {

TEST(Protection, IsOfTheWholeTagAndAddsUpOverTheRules) {
  config::NodeConfig file;
  file.protect = {{{"prod/*", "base"}, "v1", false, true}};
  const auto protection = Protection::from(
      policy::test::snapshot_of({{"policy/protect/prod/** v[0-9]+", "document prod\noverwrite"}}, file));
  const auto of = [&](std::string_view repository, std::string_view tag) {
    const auto from = protection.of(Repository::parse(repository).value(),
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
}  // namespace kraken::upkeep

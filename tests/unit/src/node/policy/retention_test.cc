// When the rules of documents begin to delete.

#include <gmock/gmock.h>

#include "src/node/upkeep/retention_rules.h"
#include "tests/unit/src/node/policy/cluster.h"

namespace kraken::policy {
namespace {

using namespace std::chrono_literals;

class Reviews : public ::testing::Test, public test::Cluster {
 protected:
  static std::string rule(const char* pattern, int newest) {
    return fmt::format("{{repositories: ['{}'], tags: [{{match: '.*', keep: {{newest: {}}}}}]}}", pattern, newest);
  }
  void set(const char* document, const std::string& rules, const char* protect = "") {
    ASSERT_TRUE(write(plan({{fmt::format("{{name: {}, retention: [{}], protect: [{}]}}", document, rules, protect)}})
                          .value()
                          .writes));
  }
  /// How many of the five tags of that repository the schedule would delete after that time.
  std::size_t going_after(Duration time, const char* repository = "a/db") {
    now += time;
    std::vector<metadata::state::NamedTag> tags(5);
    for (std::size_t i = 0; i < tags.size(); ++i) {
      tags[i].tag = TagName::parse(fmt::format("t{}", i)).value();
      tags[i].row.provenance.origin = metadata::state::Origin::kPushed;
    }
    return upkeep::RetentionRules::from(snapshot)
        .reviewed_at(now)
        .tags_to_go(Repository::parse(repository).value(), tags, {}, {}, [](const TagName&) { return false; })
        .size();
  }
};

TEST_F(Reviews, ARuleThatIsAppliedDailyStillBeginsAfterADay) {
  set("a", rule("a/**", 2));
  EXPECT_EQ(going_after(20h), 0U);
  set("a", rule("a/**", 2));
  EXPECT_EQ(going_after(4h), 3U);
  set("a", rule("a/**", 1));
  EXPECT_EQ(going_after(23h), 0U);
  EXPECT_EQ(going_after(1h), 4U);
}

TEST_F(Reviews, AWiderRuleWaitsWhereARuleOrAProtectionHasEnded) {
  set("site", rule("**", 1));
  set("a", rule("a/**", 4));
  set("b", "", "{repositories: [b/**], tags: 't.*'}");
  EXPECT_EQ(going_after(24h), 1U);
  set("a", "");
  set("b", "", "{repositories: [b/**], tags: 't.*', from: [overwrite]}");
  EXPECT_EQ(going_after(23h) + going_after(0h, "b/app"), 0U);
  EXPECT_EQ(going_after(0h, "c/app"), 4U);
  EXPECT_EQ(going_after(1h) + going_after(0h, "b/app"), 8U);
}

TEST_F(Reviews, ANameGoesBeforeAPatternThatCoversIt) {
  set("a", rule("a/**", 1) + ", " + rule("a/*", 2) + ", " + rule("a/d", 3));
  EXPECT_EQ(going_after(24h, "a/d"), 2U);
  EXPECT_EQ(going_after(0h, "a/e"), 3U);
  EXPECT_EQ(going_after(0h, "a/e/f"), 4U);
}

}  // namespace
}  // namespace kraken::policy

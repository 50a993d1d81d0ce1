#include "src/node/access/robots.h"

#include <gtest/gtest.h>

#include "src/core/digest.h"

namespace kraken::access {
namespace {

using namespace std::chrono_literals;

TEST(Robots, ARotationOverlapsAndRestartsTheLifetime) {
  const WallTime start(std::chrono::days(20'000));
  Robot robot{.name = "ci", .may = {"pull"}, .on = {"a/**"}, .ttl_s = 10h / 1s};
  const std::string first = Digest::of(rotate_secret(robot, start, 0s)).hex();
  const std::string second = Digest::of(rotate_secret(robot, start + 9h, 5h)).hex();
  Robots robots;
  robots.set("ci", robot);
  EXPECT_EQ(robots.use(first, start + 599min).value().subject, "robot:ci");
  EXPECT_EQ(robots.use(first, start + 10h).error().code, Code::kDenied) << "an overlap extends no lifetime";
  EXPECT_TRUE(robots.use(second, start + 18h));
  EXPECT_EQ(robots.use(second, start + 19h).error().code, Code::kDenied);
  EXPECT_EQ(robots.take_uses().at("ci"), "2024-10-04");
  robots.set("ci", std::nullopt);
  EXPECT_EQ(robots.use(second, start).error().code, Code::kNotFound);
}

TEST(Delegation, APatternIsContainedOnlyInAPrefix) {
  const Rules rules = Rules::make({{{"a/**", "b/*", "c*/**"}, {"user:lead"}, {"admin"}}}).value();
  for (const char* inside : {"a/**", "a/x/**", "a/*-ci", "a/app", "b/app"})
    EXPECT_TRUE(rules.administers("user:lead", inside)) << inside;
  for (const char* outside : {"", "**", "a", "a*/**", "ab/**", "b/**", "c**/**"})
    EXPECT_FALSE(rules.administers("user:lead", outside)) << outside;
}

}  // namespace
}  // namespace kraken::access

// `retention` and `protect`: what is written is what is meant, or nothing starts.

#include "config/retention.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "config/load.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::config {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class RetentionTest : public ::testing::Test {
 protected:
  Result<Loaded<NodeConfig>> load(const std::string& yaml) {
    const auto file = folder_.path() / "node.yaml";
    std::ofstream(file) << yaml;
    LoadOptions options;
    options.file = file;
    return load_node(options);
  }
  test::TemporaryFolder folder_;
};

TEST_F(RetentionTest, IsReadAndPrintedTheSame) {
  const auto loaded = load(R"(
retention:
  - repositories: ["ci/**", sandbox]
    tags:
      - {match: "pr-.*", keep: {newest: 10, pushed_within: 30d, pulled_within: 14d}}
      - {match: ".*", keep: {pushed_within: 2h}}
    untagged: {keep: {pushed_within: 7d}}
protect:
  - {repositories: ["prod/**"], tags: "v.*", from: [overwrite, delete]}
  - {repositories: ["**"], tags: stable, from: [delete]}
)");
  ASSERT_TRUE(loaded) << loaded.error().detail;
  const NodeConfig& config = loaded->config;
  using std::chrono::hours;
  EXPECT_THAT(config.retention,
              ElementsAre(RetentionRule{{"ci/**", "sandbox"},
                                        {{"pr-.*", {10, hours(720), hours(336)}}, {".*", {0, hours(2)}}},
                                        Duration(hours(168))}));
  EXPECT_THAT(config.protect,
              ElementsAre(ProtectRule{{"prod/**"}, "v.*", true, true}, ProtectRule{{"**"}, "stable", false, true}));
  const auto again = load(print(config));
  ASSERT_TRUE(again) << again.error().detail;
  EXPECT_EQ(again->config.retention, config.retention);
  EXPECT_EQ(again->config.protect, config.protect);
}

TEST_F(RetentionTest, AWrongRuleIsAnErrorThatNamesItsLine) {
  const std::pair<std::string, std::string> cases[]{
      {"retention: {a: b}", "retention must be a list"},
      {"retention: [{tags: [{match: a, keep: {newest: 1}}]}]", "has no `repositories`"},
      {"retention: [{repositories: [a]}]", "neither `tags` nor `untagged`"},
      {"retention: [{repositories: [A], untagged: {keep: {pushed_within: 1d}}}]", "invalid repository pattern"},
      {"retention: [{repositories: [a], tags: [{match: '(', keep: {newest: 1}}]}]", "not a valid regular expression"},
      {"retention: [{repositories: [a], tags: [{match: a}]}]", "would delete every matching tag"},
      {"retention: [{repositories: [a], tags: [{match: a, keep: {}}]}]", "would delete every matching tag"},
      {"retention: [{repositories: [a], tags: [{match: a, keep: {newest: 0}}]}]", "a number from 1"},
      {"retention: [{repositories: [a], tags: [{match: a, keep: {oldest: 3d}}]}]",
       "valid keys are newest, pulled_within, pushed_within"},
      {"retention: [{repositories: [a], tags: [{match: a, keep: {pulled_within: 14}}]}]",
       "pulled_within: 14 needs a unit"},
      {"retention: [{repositories: [a], untagged: {keep: {pushed_within: 6M}}}]", "minutes or months"},
      {"retention: [{repositories: [a], tags: [{match: 'pr-*', keep: {newest: 1}}]}]", "write \"pr-.*\""},
      {"protect: [{repositories: [a], tags: 'v*', from: [delete]}]", "write \"v.*\""},
      {"retention: [{repositories: [a], untagged: {keep: {newest: 3}}}]", "untagged must be {keep"},
      {"retention: [{repositories: [a], untagged: {keep: {pushed_within: 3d, pulled_within: 3d}}}]",
       "untagged must be {keep"},
      {"protect: [{repositories: , tags: b, from: delete}]", "repositories: must have a value"},
      {"protect: [{repositories: [a], tags: b, from: [pull]}]", "use overwrite, delete or both"},
      {"protect: [{repositories: [a], from: [delete]}]", "has no `tags`"},
  };
  for (const auto& [yaml, sentence] : cases) {
    const auto loaded = load("\n" + yaml);
    ASSERT_FALSE(loaded) << yaml;
    EXPECT_THAT(loaded.error().detail, HasSubstr(sentence)) << yaml;
    EXPECT_THAT(loaded.error().detail, HasSubstr("node.yaml:2")) << yaml;
  }
}

}  // namespace
}  // namespace kraken::config

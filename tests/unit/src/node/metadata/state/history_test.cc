// What tag history writes, and its bounds.

#include <gtest/gtest.h>

#include "tests/unit/src/node/metadata/state/world.h"

namespace kraken::metadata::state::test {
namespace {

class History : public testing::Test {
 protected:
  History() {
    for (const int image : {0, 1}) world.apply(world.put_command(digest(image), {}, world.push(), {}));
  }
  /// Returns how many rows it wrote.
  std::size_t put(std::string_view name, int image, TagChange change = {TagAction::kPush, 1, "alice"}) {
    Retag command{repository(), {tag(name)}, digest(image), {}, {}};
    command.change = std::move(change);
    EXPECT_TRUE(world.apply(command).done());
    return world.writes;
  }
  void remove(std::string_view name) {
    EXPECT_TRUE(world.apply(DeleteTag{repository(), tag(name), {}, false, {}, {TagAction::kDelete, 2, "bob"}}).done());
  }
  TagHistoryAnswer of(std::string_view name) const { return world.ask(GetTagHistory{repository(), tag(name)}); }

  World world;
};

TEST_F(History, OnlyAMoveCostsARow) {
  EXPECT_EQ(put("with", 0), put("without", 0, {}));
  EXPECT_EQ(put("with", 0, {TagAction::kPush, 2, "bob"}), put("without", 0, {}));
  EXPECT_EQ(of("with").row->move.change.actor, "alice");
  EXPECT_EQ(put("with", 1), put("without", 1, {}) + 1);
  EXPECT_TRUE(of("without").history.empty());
  EXPECT_FALSE(of("without").row->move.is_recorded());
}

TEST_F(History, PrependedValuesReplaceImportsAndStayWithinTheRing) {
  PrependHistory command{repository(), tag("v1"), {}};
  for (std::uint64_t i = 0; i < 3; ++i)
    command.values.push_back({0, digest(2), i, {TagAction::kPush, i, "carol"}, {}, 0, {}});
  put("v1", 0, {TagAction::kImport, 5, ""});
  put("v1", 1);
  remove("v1");
  for (int repeat = 0; repeat < 2; ++repeat) {
    ASSERT_TRUE(world.apply(command).done());
    ASSERT_EQ(of("v1").history.size(), 4u);
    EXPECT_EQ(of("v1").history[1].change.actor, "carol");
  }
  put("v1", 0);
  put("v1", 1);
  EXPECT_EQ(of("v1").history.front().sequence, 5u);

  command.values.resize(kTagHistoryMax + 1, command.values.front());
  ASSERT_TRUE(world.apply(command).done());
  put("v1", 0);
  EXPECT_EQ(of("v1").history.size(), kTagHistoryMax);
  EXPECT_EQ(of("v1").history.front().digest, digest(1));
  command.values.emplace_back();
  EXPECT_EQ(world.apply(command).refusal, Refusal::kMalformed);
}

TEST_F(History, KeepsValuesWhoseAuthorIsUnknown) {
  put("v1", 0, {});
  const std::uint64_t first = world.index;
  put("v1", 1);
  put("v1", 0, {});  // an entry without a change
  const auto history = of("v1").history;
  ASSERT_EQ(history.size(), 2u);
  EXPECT_EQ(history[0].change.actor, "alice");
  EXPECT_EQ(history[1].revision, first);
}

TEST_F(History, KeepsTheNewestValuesAcrossDeletes) {
  std::vector<std::uint64_t> revisions;
  for (int i = 1; i <= 259; ++i) {
    put("v1", i % 2);
    revisions.insert(revisions.begin(), world.index);
    if (i % 7 == 0) remove("v1");
    put("v1.1", i % 2);
  }
  const auto history = of("v1").history;
  ASSERT_EQ(history.size(), kTagHistoryMax);
  for (std::size_t i = 0; i < history.size(); ++i) {
    EXPECT_EQ(history[i].revision, revisions[i]);
    EXPECT_EQ(history[i].deletion.has_value(), i % 7 == 0);
  }
  EXPECT_TRUE(world.tasks().empty());
}

TEST_F(History, ExpiresInPagesByTheTimeAValueEnded) {
  put("stable", 0);
  for (std::size_t i = 0; i < kHistoryScanMax; ++i) {
    put("t" + std::to_string(i), 0);
    remove("t" + std::to_string(i));
  }
  world.now += 1h;
  put("stable", 1);
  const Outcome first = world.apply(ExpireHistory{"", 1h});
  EXPECT_EQ(first.removed, kHistoryScanMax - 1);
  ASSERT_FALSE(first.detail.empty());
  const Outcome second = world.apply(ExpireHistory{first.detail, 1h});
  EXPECT_EQ(second.removed, 1u);
  EXPECT_TRUE(second.detail.empty());
  EXPECT_TRUE(of("t99").history.empty());
  EXPECT_EQ(of("stable").history.size(), 1u);
}

}  // namespace
}  // namespace kraken::metadata::state::test

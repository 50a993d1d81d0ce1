// Settings that all nodes know, and when tags were last pulled.

#include <gtest/gtest.h>

#include "tests/unit/src/node/metadata/state/world.h"

namespace kraken::metadata::state::test {
namespace {

struct HeardSettings final : Observer {
  void settings_changed(const std::vector<std::string>&) override { ++times; }
  int times = 0;
};

TEST(Settings, AreWrittenComparedAndRemoved) {
  HeardSettings heard;
  World world({}, &heard);
  world.shard = kSystemShard;
  const std::uint64_t first = world.apply(PutSetting{"user/alice", "one", 0}).index;
  ASSERT_TRUE(world.apply(PutSetting{"user/alice", "two", first}).done());
  EXPECT_EQ(world.apply(PutSetting{"user/alice", "three", first}).refusal, Refusal::kRevision);
  ASSERT_TRUE(world.apply(PutSetting{"user/bob", "", {}}).done());
  ASSERT_TRUE(world.apply(PutSetting{"userless", "", {}}).done());
  const auto users = world.ask(ListSettings{"user/", ""}).settings;
  ASSERT_EQ(users.size(), 2u);
  EXPECT_EQ(users[0].name, "user/alice");
  EXPECT_EQ(users[0].row.value, "two");
  EXPECT_EQ(world.ask(ListSettings{"user/", "user/alice"}).settings.size(), 1u);
  EXPECT_EQ(heard.times, 4);

  ASSERT_TRUE(world.apply(PutSetting{"user/alice", std::nullopt, {}}).done());
  ASSERT_TRUE(world.apply(PutSetting{"user/alice", std::nullopt, {}}).done());
  EXPECT_EQ(world.ask(ListSettings{"user/", ""}).settings.size(), 1u);
  EXPECT_EQ(heard.times, 5) << "removing nothing is no change";
}

TEST(Settings, ComeInPages) {
  World world;
  world.shard = kSystemShard;
  for (std::uint32_t i = 0; i <= kPageMax; ++i) world.apply(PutSetting{fmt::format("{:05}", i), "", {}});
  const auto page = world.ask(ListSettings{"", ""});
  EXPECT_EQ(page.settings.size(), kPageMax);
  EXPECT_TRUE(page.more);
  EXPECT_EQ(world.ask(ListSettings{"", page.settings.back().name}).settings.size(), 1u);
}

TEST(Pulled, StaysWithTheTagAndGoesWithIt) {
  World world;
  const Digest manifest = digest(1);
  world.push_blob(manifest, {1});
  world.push_manifest(manifest, {});
  world.now += 1h;
  const auto pull = [&](std::string_view name) { return world.apply(NotePulled{{{repository(), tag(name)}}}); };
  ASSERT_TRUE(pull("v1").done());
  ASSERT_TRUE(pull("absent").done());
  const auto pulled = world.ask(ListPulled{repository(), ""}).tags;
  ASSERT_EQ(pulled.size(), 1u);
  EXPECT_EQ(pulled[0].tag, tag("v1"));
  EXPECT_EQ(pulled[0].row.time, world.now);

  world.push_manifest(manifest, {});
  EXPECT_EQ(world.ask(ListPulled{repository(), ""}).tags, pulled) << "the same tag, pushed again";
  ASSERT_TRUE(world.apply(DeleteTag{repository(), tag("v1"), {}, false}).done());
  EXPECT_TRUE(world.ask(ListPulled{repository(), ""}).tags.empty());
}

TEST(Settings, SeveralChangeTogetherOrNotAtAll) {
  World world;
  world.shard = kSystemShard;
  const std::uint64_t first = world.apply(PutSettings{{{"a", "1", 0}, {"b", "1", 0}}}).index;
  EXPECT_EQ(world.apply(PutSettings{{{"a", "2", first}, {"b", "2", 0}}}).refusal, Refusal::kRevision);
  EXPECT_EQ(world.apply(PutSettings{{{"a", "2", first}, {"", "2", {}}}}).refusal, Refusal::kMalformed);
  EXPECT_TRUE(world.apply(PutSettings{{{"a", std::nullopt, first}, {"b", "2", first}}}).done())
      << "nothing had changed";
  EXPECT_TRUE(world.apply(PutSetting{"a", "3", 0}).done());
}

}  // namespace
}  // namespace kraken::metadata::state::test

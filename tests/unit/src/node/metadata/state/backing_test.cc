// What the rows say of backends: who has a blob, and what one last said of a tag that the cluster lacks.

#include <gmock/gmock.h>

#include "tests/unit/src/node/metadata/state/world.h"

namespace kraken::metadata::state::test {
namespace {

using ::testing::ElementsAre;

std::vector<std::string> tombstones(const World& world, const std::string& after, const std::string& until) {
  std::vector<std::string> names;
  for (const NamedTag& one : world.ask(ListTombstones{repository(), after, until}).tags) names.push_back(one.tag.str());
  return names;
}

TEST(Backing, ABackendThatLostABlobLetsNoLastCopyGo) {
  World world;
  world.push_blob(digest(1), {1});
  ASSERT_TRUE(world.apply(Backed{digest(1), "s3"}).done());
  ASSERT_TRUE(world.apply(Unbacked{digest(1), "s3"}).done());
  const auto row = world.blob(digest(1));
  EXPECT_TRUE(row->backends.empty());
  EXPECT_EQ(world.apply(Leave{digest(1), store(1), row->generation, {}}).refusal, Refusal::kLastHolder);
  ASSERT_TRUE(world.apply(Unbacked{digest(1), "s3"}).done()) << "once more says the same";
  EXPECT_EQ(world.operations, 0U);
  EXPECT_EQ(world.apply(Unbacked{digest(2), "s3"}).refusal, Refusal::kNoRecord);
}

TEST(Backing, WhatABackendSaidOfATagStaysUntilItSaysOtherwise) {
  World world;
  const GetElsewhere question{repository(), tag()};
  EXPECT_FALSE(world.ask(question).row);
  ASSERT_TRUE(world.apply(NoteElsewhere{repository(), tag(), digest(1)}).done());
  EXPECT_EQ(world.ask(question).row->digest, digest(1));
  ASSERT_TRUE(world.apply(NoteElsewhere{repository(), tag(), digest(1)}).done());
  EXPECT_EQ(world.operations, 0U) << "nothing new";
  EXPECT_FALSE(world.ask(GetTag{repository(), tag()}).row) << "it is no tag of the cluster";
  ASSERT_TRUE(world.apply(NoteElsewhere{repository(), tag(), std::nullopt}).done());
  EXPECT_FALSE(world.ask(question).row);
}

TEST(Backing, ADeletedTagIsForgottenElsewhereTooAndListedAsATombstone) {
  World world;
  world.push_blob(digest(1), {1, 2});
  world.push_manifest(digest(1), {});
  ASSERT_TRUE(world.apply(Retag{repository(), {tag("a"), tag("b"), tag("c")}, digest(1), {}, {}}).done());
  ASSERT_TRUE(world.apply(NoteElsewhere{repository(), tag("b"), digest(1)}).done());
  ASSERT_TRUE(world.apply(DeleteTag{repository(), tag("b"), {}, true}).done());
  ASSERT_TRUE(world.apply(DeleteTag{repository(), tag("c"), {}, true}).done());
  EXPECT_FALSE(world.ask(GetElsewhere{repository(), tag("b")}).row);
  EXPECT_THAT(tombstones(world, "", "z"), ElementsAre("b", "c"));
  EXPECT_THAT(tombstones(world, "b", "z"), ElementsAre("c"));
  EXPECT_THAT(tombstones(world, "", "b"), ElementsAre("b"));
}

}  // namespace
}  // namespace kraken::metadata::state::test

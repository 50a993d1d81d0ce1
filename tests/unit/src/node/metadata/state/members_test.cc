// Whose a blob is: what its rows say of each repository (state/members.h), and that no command gives it to one that
// never had it.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/src/node/metadata/state/world.h"

namespace kraken::metadata::state::test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

const Repository kOtherRepository = repository("other/app");
const Repository kThird = repository("third/app");

bool has(const World& world, const Repository& in) { return world.ask(GetBlobIn{kBlob, in, true}).row.has_value(); }

Outcome refer(World& world, const Repository& from) {
  return world.apply(AddRef{kBlob, {from, kManifest, world.push()}, true});
}

TEST(Members, AreThoseThatPushedMountedOrNamedIt) {
  World world;
  world.collects = true;
  world.push_blob(kBlob, {1, 2});
  EXPECT_TRUE(has(world, repository()));
  EXPECT_FALSE(has(world, kOtherRepository));
  EXPECT_TRUE(world.ask(GetBlobIn{kBlob, kOtherRepository, false}).row)
      << "without rights per repository all is shared";

  ASSERT_TRUE(world.apply(Mount{kBlob, kOtherRepository}).done());
  ASSERT_TRUE(world.add_ref(kBlob, kManifest, world.push(), kThird).done());
  EXPECT_TRUE(has(world, kOtherRepository));
  EXPECT_TRUE(has(world, kThird));
  EXPECT_THAT(world.ask(GetMembers{kBlob}).repositories, ElementsAre(repository(), kOtherRepository, kThird));
}

TEST(Members, NobodyBecomesOneByAManifestThatNamesAForeignBlob) {
  World world;
  world.collects = true;
  world.push_blob(kBlob, {1, 2});
  const Outcome refused = refer(world, kOtherRepository);
  EXPECT_EQ(refused.refusal, Refusal::kNoRecord);
  EXPECT_EQ(world.operations, 0U);
  EXPECT_FALSE(has(world, kOtherRepository));
  EXPECT_TRUE(refer(world, repository()).done());
}

TEST(Members, NorByDeletingIt) {
  World world;
  world.collects = true;
  world.push_blob(kBlob, {1, 2});
  EXPECT_EQ(world.apply(DeleteIn{kBlob, kOtherRepository, kGrace, true}).refusal, Refusal::kNoRecord);
  EXPECT_EQ(refer(world, kOtherRepository).refusal, Refusal::kNoRecord);
}

TEST(Members, WhoDeletedItReadsItNoMoreAndGoesOnWithAPushThatCountedOnIt) {
  World world;
  world.collects = true;
  world.push_blob(kBlob, {1, 2});
  ASSERT_TRUE(world.apply(DeleteIn{kBlob, repository(), kGrace, true}).done());
  EXPECT_FALSE(has(world, repository()));
  EXPECT_THAT(world.ask(GetMembers{kBlob}).repositories, IsEmpty());
  EXPECT_TRUE(refer(world, repository()).done());
  EXPECT_TRUE(has(world, repository()));
}

TEST(Members, StayWhenTheirLastManifestGoes) {
  World world;
  world.collects = true;
  world.push_blob(kBlob, {1, 2});
  const PushId push = world.push();
  ASSERT_TRUE(world.add_ref(kBlob, kManifest, push, kOtherRepository).done());
  ASSERT_TRUE(world.apply(Unref{kBlob, {kOtherRepository, kManifest, push}, kHold}).done());
  EXPECT_TRUE(refer(world, kOtherRepository).done()) << "it was told that the blob is there";
}

TEST(Members, AreAllOfABlobWithoutACollectionRow) {
  World world;  // pushes with Arrive
  world.push_blob(kBlob, {1, 2});
  EXPECT_TRUE(has(world, kOtherRepository));
  EXPECT_THAT(world.ask(GetMembers{kBlob}).repositories, IsEmpty());
  // Whatever is written about it later changes nothing for others.
  ASSERT_TRUE(world.apply(Enlist{{kBlob}, kHold, {}}).done());
  EXPECT_TRUE(has(world, kOtherRepository));
  ASSERT_TRUE(world.apply(DeleteIn{kBlob, kOtherRepository, kGrace, true}).done());
  EXPECT_FALSE(has(world, kOtherRepository));
  EXPECT_TRUE(has(world, kThird));
}

TEST(Members, OfABlobWithoutACollectionRowAreKnownOnceTheWalkHasComeToBlobs) {
  World world;  // pushes with Arrive
  world.push_blob(kBlob, {1, 2});
  const PushId push = world.push();
  ASSERT_TRUE(world.add_ref(kBlob, kManifest, push, kOtherRepository).done());
  ASSERT_TRUE(world.apply(Enlist{{}, kHold, {.stage = WalkStage::kIndexed}}).done());
  EXPECT_TRUE(has(world, kThird));
  ASSERT_TRUE(world.apply(Enlist{{}, kHold, {.stage = WalkStage::kBlobs}}).done());
  EXPECT_TRUE(has(world, kOtherRepository));
  EXPECT_FALSE(has(world, kThird));
  ASSERT_TRUE(world.apply(Unref{kBlob, {kOtherRepository, kManifest, push}, kHold}).done());
  EXPECT_TRUE(has(world, kOtherRepository));
  EXPECT_FALSE(has(world, kThird));
}

TEST(Members, AreAllOfABlobThatCameUnderNoName) {
  World world;
  world.collects = true;
  ASSERT_TRUE(world.apply(ArriveIn{{kBlob, world.push()}, {}}).done());
  world.push_blob(kBlob, {1, 2});
  EXPECT_TRUE(has(world, kOtherRepository));
}

TEST(Members, GoWithTheBlob) {
  World world;
  world.collects = true;
  const PushId push = world.push();
  ASSERT_TRUE(world.apply(ArriveIn{{kBlob, push}, kOtherRepository}).done());
  world.now += kMarkTime;
  ASSERT_TRUE(world.collect(kBlob).done());
  ASSERT_FALSE(world.blob(kBlob));
  world.push_blob(kBlob, {1, 2});
  EXPECT_FALSE(has(world, kOtherRepository));
}

TEST(Members, ThatAreShownAreTheFirst) {
  World world;
  world.collects = true;
  world.push_blob(kBlob, {1, 2});
  for (int i = 0; i < 40; ++i) {
    const Repository in = repository(fmt::format("many/{:02}", i));
    if (i % 2 == 0) ASSERT_TRUE(world.apply(Mount{kBlob, in}).done());
    // More references than a page would have, all of one repository.
    for (int image = 0; i == 1 && image < 30; ++image)
      ASSERT_TRUE(world.add_ref(kBlob, digest(100 + image), world.push(), in).done());
    if (i % 2 == 1) ASSERT_TRUE(world.add_ref(kBlob, kManifest, world.push(), in).done());
  }
  const auto shown = world.ask(GetMembers{kBlob}).repositories;
  ASSERT_EQ(shown.size(), kMembersShown);
  EXPECT_EQ(shown.front(), repository());
  EXPECT_EQ(shown.back(), repository("many/14"));
}

}  // namespace
}  // namespace kraken::metadata::state::test

// A repository deletes a blob: what its readers and others see, and when the blob goes (docs/design/blob-lifecycle.md,
// "Deleting a blob").

#include <gtest/gtest.h>

#include "tests/unit/src/node/metadata/state/world.h"

namespace kraken::metadata::state::test {
namespace {

const Repository kSecondRepository = repository("other/app");

std::optional<BlobRow> seen_in(const World& world, const Repository& in) { return world.ask(GetBlobIn{kBlob, in}).row; }

Outcome erase(World& world, const Repository& in = repository()) { return world.apply(DeleteIn{kBlob, in, kGrace}); }

/// Runs what is due, as a shard's leader does.
void collect(World& world) {
  for (const Task& task : world.ask(ListTasks{true, TaskKind::kCollect, {}, 100}).tasks)
    ASSERT_TRUE(world.apply(Collect{task.row.digest, task.key, task.row.revision, kGrace}).done());
}

TEST(DeleteIn, IsSeenByThatRepositoryAlone) {
  World world;
  world.push_blob(kBlob, {1, 2});
  ASSERT_TRUE(erase(world).done());
  EXPECT_FALSE(seen_in(world, repository()));
  EXPECT_TRUE(seen_in(world, kSecondRepository));
  EXPECT_EQ(erase(world).refusal, Refusal::kNoRecord);
  EXPECT_TRUE(erase(world, kSecondRepository).done());
}

TEST(DeleteIn, OfWhatIsNotThereOrStillArrivesIsRefused) {
  World world;
  EXPECT_EQ(erase(world).refusal, Refusal::kNoRecord);
  world.arrive(kBlob, world.push());
  EXPECT_EQ(erase(world).refusal, Refusal::kNoRecord);
}

TEST(DeleteIn, WhileAManifestOfTheRepositoryNeedsItIsRefusedAndNamesTheManifest) {
  World world;
  world.push_blob(kBlob, {1, 2});
  world.push_blob(kManifest, {1, 2});
  world.push_manifest(kManifest, {kBlob});
  const Outcome refused = erase(world);
  EXPECT_EQ(refused.refusal, Refusal::kReferenced);
  EXPECT_EQ(refused.detail, kManifest.str());
  EXPECT_TRUE(seen_in(world, repository()));
  EXPECT_TRUE(erase(world, kSecondRepository).done());
  EXPECT_EQ(world.blob(kBlob)->state, BlobState::kLive);
  EXPECT_TRUE(world.tasks(TaskKind::kCollect).empty());
}

TEST(DeleteIn, AFreshPushKeepsTheBytesForItsTimeAndAGrace) {
  World world;
  world.push_blob(kBlob, {1, 2});
  ASSERT_TRUE(erase(world).done());
  EXPECT_EQ(world.blob(kBlob)->state, BlobState::kLive);
  world.now += kMarkTime - 1s;
  collect(world);
  EXPECT_EQ(world.blob(kBlob)->state, BlobState::kLive);
  world.now += 1s;
  collect(world);
  EXPECT_EQ(world.blob(kBlob)->state, BlobState::kCondemned);
  world.now += kGrace - 1s;
  collect(world);
  EXPECT_TRUE(world.blob(kBlob));
  world.now += 1s;
  collect(world);
  EXPECT_FALSE(world.blob(kBlob));
  EXPECT_TRUE(world.tasks().empty());
  // Nothing is left of it, also for who deleted it.
  world.push_blob(kBlob, {1, 2});
  EXPECT_TRUE(seen_in(world, repository()));
}

TEST(DeleteIn, GoesOnWhenTheLastReferenceOfOthersGoes) {
  World world;
  const PushId mark = world.push_blob(kBlob, {1, 2});
  const PushId push = world.push();
  ASSERT_TRUE(world.add_ref(kBlob, kManifest, push, kSecondRepository).done());
  world.end_mark(kBlob, mark);
  ASSERT_TRUE(erase(world).done());
  ASSERT_TRUE(world.tasks(TaskKind::kCollect).empty());
  world.apply(RemoveRef{kBlob, {kSecondRepository, kManifest, push}});
  ASSERT_EQ(world.tasks(TaskKind::kCollect).size(), 1u);
  collect(world);
  EXPECT_EQ(world.blob(kBlob)->state, BlobState::kCondemned);
}

TEST(DeleteIn, EndsWithWhateverBringsTheBlobIntoTheRepository) {
  const PushId push{1s, 77};
  const std::vector<Command> ways = {ArriveIn{{kBlob, push, kMarkTime}, repository()}, Mount{kBlob, repository()},
                                     AddRef{kBlob, {repository(), kManifest, push}}};
  for (const Command& way : ways) {
    World world;
    world.end_mark(kBlob, world.push_blob(kBlob, {1, 2}));
    ASSERT_TRUE(erase(world).done());
    ASSERT_EQ(world.blob(kBlob)->state, BlobState::kCondemned);
    ASSERT_TRUE(world.apply(way).done()) << name(way);
    ASSERT_TRUE(seen_in(world, repository())) << name(way);
    EXPECT_EQ(seen_in(world, repository())->state, BlobState::kLive) << name(way);
    // The task that the delete left takes it from nobody who was told that it is there.
    world.now += kGrace;
    collect(world);
    world.now += kGrace - 1s;
    collect(world);
    EXPECT_TRUE(seen_in(world, repository())) << name(way);
  }
}

TEST(Mount, OfWhatIsNotThereIsRefused) {
  World world;
  EXPECT_EQ(world.apply(Mount{kBlob, kSecondRepository}).refusal, Refusal::kNoRecord);
  world.arrive(kBlob, world.push());
  EXPECT_EQ(world.apply(Mount{kBlob, kSecondRepository}).refusal, Refusal::kWrongState);
}

TEST(Collect, OfATaskThatMovedOrIsAnotherDoesNothing) {
  World world;
  world.push_blob(kBlob, {1, 2});
  ASSERT_TRUE(erase(world).done());
  const Task task = world.tasks(TaskKind::kCollect).at(0);
  EXPECT_EQ(world.apply(Collect{kBlob, task.key, task.row.revision + 1, kGrace}).refusal, Refusal::kTaskRevision);
  EXPECT_EQ(world.apply(Collect{kManifest, task.key, task.row.revision, kGrace}).refusal, Refusal::kMalformed);
  ASSERT_TRUE(world.apply(Collect{kBlob, task.key, task.row.revision, kGrace}).done());
  EXPECT_EQ(world.apply(Collect{kBlob, task.key, task.row.revision, kGrace}).refusal, Refusal::kTaskRevision);
  EXPECT_EQ(world.tasks(TaskKind::kCollect).size(), 1u);
}

}  // namespace
}  // namespace kraken::metadata::state::test

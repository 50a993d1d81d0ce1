// What nothing needs any more goes, and nothing else does (docs/design/blob-lifecycle.md, "Collection").

#include <gtest/gtest.h>

#include "tests/unit/src/node/metadata/state/world.h"

namespace kraken::metadata::state::test {
namespace {

const Digest kLayer = digest(1);
const Digest kOtherDigest = digest(3);

/// One shard whose tasks are run as its leader runs them.
class Collection : public testing::Test {
 protected:
  Collection() { world.collects = true; }
  ~Collection() override { EXPECT_EQ(world.broken(), ""); }

  void run_due() {
    for (const Task& task : world.ask(ListTasks{true, {}, {}, 100}).tasks) {
      const TaskRow& row = task.row;
      const RefName ref{row.repository, row.manifest, row.push};
      if (row.kind == TaskKind::kCollect) {
        ASSERT_TRUE(world.apply(Collect{row.digest, task.key, row.revision, kGrace}).done());
      } else if (row.kind == TaskKind::kRemoveRefs) {
        for (const Digest& of : row.digests) world.apply(Unref{of, ref, kHold});
        world.apply(FinishTask{task.key, row.revision});
      } else if (row.kind == TaskKind::kVerifyRef) {
        const bool is_there = world.ask(GetManifest{row.repository, row.manifest}).row.has_value();
        world.apply(is_there ? Command(Verified{row.digest, ref}) : Command(Unref{row.digest, ref, kHold}));
      }
    }
  }
  void pass(Duration time) {
    world.now += time;
    run_due();
  }
  std::optional<BlobState> state_of(const Digest& of) const {
    const auto row = world.blob(of);
    return row ? std::optional(row->state) : std::nullopt;
  }
  void push_image() {
    world.push_blob(kLayer, {1, 2});
    world.push_blob(kManifest, {1, 2});
    world.push_manifest(kManifest, {kLayer});
  }
  std::vector<UnneededBlob> unneeded(bool enlisted) const {
    return world.ask(ListUnneeded{enlisted, {}, kPageMax}).blobs;
  }

  World world;
};

TEST_F(Collection, WhatAManifestNamesStays) {
  push_image();
  for (int day = 0; day < 10; ++day) pass(kHold);
  EXPECT_EQ(state_of(kLayer), BlobState::kLive);
  EXPECT_EQ(state_of(kManifest), BlobState::kLive);
  EXPECT_TRUE(world.tasks().empty());
  EXPECT_TRUE(world.ask(GetNeeds{kLayer}).marks.empty());
}

TEST_F(Collection, ADeletedImageGoesAfterHoldAndGrace) {
  push_image();
  for (int day = 0; day < 3; ++day) pass(kHold);
  ASSERT_TRUE(world.apply(DeleteManifest{repository(), kManifest, false, false}).done());
  run_due();
  ASSERT_EQ(unneeded(true).size(), 2u);
  EXPECT_EQ(unneeded(true)[0].task.value().due, world.now + kHold);
  pass(kHold - 1s);
  EXPECT_EQ(state_of(kLayer), BlobState::kLive);
  pass(1s);
  EXPECT_EQ(state_of(kLayer), BlobState::kCondemned);
  pass(kGrace - 1s);
  EXPECT_EQ(state_of(kLayer), BlobState::kCondemned);
  pass(1s);
  EXPECT_EQ(state_of(kLayer), std::nullopt);
  EXPECT_EQ(state_of(kManifest), std::nullopt);
  EXPECT_TRUE(world.tasks().empty());
  EXPECT_TRUE(world.rows.rows(kv::Family::kBlob).empty()) << "records, marks and whatever stood beside them";

  push_image();
  EXPECT_EQ(state_of(kLayer), BlobState::kLive) << "it can be pushed again at once";
}

TEST_F(Collection, ALayerOfAnotherImageStays) {
  push_image();
  world.push_blob(kOtherDigest, {1, 2});
  world.push_manifest(kOtherDigest, {kLayer});
  for (int day = 0; day < 3; ++day) pass(kHold);
  ASSERT_TRUE(world.apply(DeleteManifest{repository(), kManifest, false, false}).done());
  for (int day = 0; day < 5; ++day) pass(kHold);
  EXPECT_EQ(state_of(kLayer), BlobState::kLive);
  EXPECT_EQ(state_of(kManifest), std::nullopt);
}

TEST_F(Collection, AFreshLayerWaitsForItsManifest) {
  world.push_blob(kLayer, {1, 2});
  pass(kMarkTime - 1s);
  ASSERT_EQ(state_of(kLayer), BlobState::kLive);
  ASSERT_EQ(world.tasks().size(), 1u);
  pass(kMarkTime / 64 + 1s);
  ASSERT_EQ(state_of(kLayer), BlobState::kCondemned);
  // In its last second.
  pass(kGrace - 1s);
  world.push_blob(kManifest, {1, 2});
  world.push_manifest(kManifest, {kLayer});
  EXPECT_EQ(state_of(kLayer), BlobState::kLive);
  for (int day = 0; day < 5; ++day) pass(kHold);
  EXPECT_EQ(state_of(kLayer), BlobState::kLive);
}

TEST_F(Collection, WhatAPushWasToldIsThereIsThereForAGrace) {
  world.push_blob(kLayer, {1, 2});
  pass(kMarkTime + kMarkTime / 64);
  ASSERT_EQ(state_of(kLayer), BlobState::kCondemned);
  pass(kGrace / 2);
  ASSERT_TRUE(world.apply(Renew{kLayer}).done());  // by a HEAD
  world.promise(kLayer, world.now + kGrace);
  pass(kGrace / 2);
  ASSERT_EQ(state_of(kLayer), BlobState::kCondemned) << "again, and from the beginning";
  pass(kGrace - 1s);
  EXPECT_TRUE(world.add_ref(kLayer, kManifest, world.push()).done());
}

TEST_F(Collection, APushThatNobodyEndedLeavesNoRecord) {
  world.arrive(kLayer, world.push());
  pass(kMarkTime - 1s);
  ASSERT_EQ(state_of(kLayer), BlobState::kArriving);
  pass(kMarkTime / 64 + 1s);
  EXPECT_TRUE(world.rows.rows(kv::Family::kBlob).empty());
  EXPECT_TRUE(world.tasks().empty());
}

TEST_F(Collection, ReferencesOfAPushThatDiedGo) {
  world.push_blob(kLayer, {1, 2});
  ASSERT_TRUE(world.add_ref(kLayer, kManifest, world.push()).done());
  pass(kPushIdLimit);
  for (int day = 0; day < 4; ++day) pass(kHold);
  EXPECT_EQ(state_of(kLayer), std::nullopt);
}

TEST_F(Collection, WhatCameWithoutARepositoryIsKeptUntilAnImageThatHadItGoes) {
  const PushId push = world.push();
  const std::uint64_t generation = world.apply(ArriveIn{{kLayer, push}, {}}).blob.value().generation;
  world.place(1, kLayer);
  world.place(2, kLayer);
  ASSERT_TRUE(world.commit(kLayer, push, generation, {holder(1), holder(2)}).done());
  for (int day = 0; day < 5; ++day) pass(kHold);
  ASSERT_EQ(state_of(kLayer), BlobState::kLive);
  EXPECT_TRUE(world.tasks().empty());
  EXPECT_TRUE(unneeded(false).empty());
  EXPECT_EQ(world.apply(Enlist{{kLayer}, kHold, {}}).removed, 0u);

  world.push_blob(kManifest, {1, 2});
  world.push_manifest(kManifest, {kLayer});
  ASSERT_TRUE(world.apply(DeleteManifest{repository(), kManifest, false, false}).done());
  for (int day = 0; day < 5; ++day) pass(kHold);
  EXPECT_EQ(state_of(kLayer), std::nullopt);
}

TEST_F(Collection, ATaskThatIsPutOffIsStillTheBlobsOnlyOne) {
  world.push_blob(kLayer, {1, 2});
  const Task task = world.tasks().at(0);
  ASSERT_TRUE(world.apply(PostponeTask{task.key, task.row.revision, 100h, ""}).done());
  EXPECT_EQ(world.broken(), "");
  world.push_blob(kLayer, {1, 2});
  EXPECT_EQ(world.tasks().size(), 1u);
  EXPECT_EQ(world.apply(Collect{kLayer, task.key, task.row.revision, kGrace}).refusal, Refusal::kNoTask);
}

/// Blobs that came by Arrive, and so have no collection row.
class CollectionOfUnwatched : public Collection {
 protected:
  CollectionOfUnwatched() {
    world.collects = false;
    push_image();
    world.push_blob(kOtherDigest, {1, 2});
    world.now += kPushIdLimit;
    run_due();
  }
};

TEST_F(CollectionOfUnwatched, AnImageFromBeforeKeepsItsBytesWhenItIsDeletedOrPushedAgain) {
  const std::uint64_t generation = world.apply(ArriveIn{{kLayer, world.push()}, repository()}).blob.value().generation;
  EXPECT_GT(generation, 0u);
  ASSERT_TRUE(world.apply(DeleteManifest{repository(), kManifest, false, false}).done());
  for (int day = 0; day < 5; ++day) pass(kHold);
  EXPECT_EQ(state_of(kLayer), BlobState::kLive) << "an index may reach it without a reference";
  EXPECT_EQ(state_of(kManifest), BlobState::kLive);
  EXPECT_TRUE(world.tasks().empty());
}

TEST_F(CollectionOfUnwatched, WhatWasThereBeforeStaysUntilSomebodySearchesForIt) {
  for (int day = 0; day < 5; ++day) pass(kHold);
  ASSERT_EQ(state_of(kOtherDigest), BlobState::kLive);
  EXPECT_TRUE(unneeded(true).empty());
  const auto found = unneeded(false);
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(found[0].digest, kOtherDigest);
  EXPECT_EQ(found[0].size, 8u);

  // Whatever the list says, rows decide.
  EXPECT_EQ(
      world.apply(Enlist{{kLayer, kManifest, kOtherDigest, digest(9)}, kHold, {WalkStage::kBlobs, {}, kOtherDigest}})
          .removed,
      1u);
  EXPECT_EQ(world.apply(Enlist{{kOtherDigest}, kHold, {WalkStage::kDone, {}, {}}}).removed, 0u);
  EXPECT_TRUE(unneeded(false).empty());
  pass(kHold - 1s);
  EXPECT_EQ(state_of(kOtherDigest), BlobState::kLive);
  pass(1s);
  EXPECT_EQ(state_of(kOtherDigest), BlobState::kCondemned);
  pass(kGrace);
  EXPECT_EQ(state_of(kOtherDigest), std::nullopt);
  EXPECT_EQ(state_of(kLayer), BlobState::kLive);
}

TEST_F(CollectionOfUnwatched, OnceTheWalkHasComeToBlobsADeletedImageFromBeforeGoesLikeAnyOther) {
  ASSERT_TRUE(world.apply(Enlist{{}, kHold, {WalkStage::kBlobs, {}, {}}}).done());
  ASSERT_TRUE(world.apply(DeleteManifest{repository(), kManifest, false, false}).done());
  run_due();
  EXPECT_EQ(unneeded(true).size(), 2u);
  for (int day = 0; day < 3; ++day) pass(kHold);
  EXPECT_EQ(state_of(kLayer), std::nullopt);
}

TEST_F(CollectionOfUnwatched, AWalkNeverGoesBack) {
  const WalkRow later{WalkStage::kIndexes, repository("team/b"), digest(1)};
  const WalkRow earlier{WalkStage::kIndexes, repository("team/a"), digest(2)};
  EXPECT_FALSE(world.ask(GetWalk{}).row);
  world.apply(Enlist{{}, kHold, later});
  world.apply(Enlist{{}, kHold, earlier});
  EXPECT_EQ(world.ask(GetWalk{}).row, later);
  world.apply(Enlist{{}, kHold, {WalkStage::kIndexed, {}, {}}});
  world.apply(Enlist{{}, kHold, later});
  EXPECT_EQ(world.ask(GetWalk{}).row.value().stage, WalkStage::kIndexed);
}

TEST_F(CollectionOfUnwatched, ArriveAndRemoveRefPlanNoCollection) {
  world.arrive(kOtherDigest, world.push());
  const PushId push = world.push();
  world.add_ref(kOtherDigest, kManifest, push);
  world.apply(RemoveRef{kOtherDigest, {repository(), kManifest, push}});
  EXPECT_TRUE(world.tasks(TaskKind::kCollect).empty());
  EXPECT_FALSE(world.ask(GetNeeds{kOtherDigest}).collection);
}

TEST_F(Collection, PagesOfAListAreTheWhole) {
  for (int i = 1; i <= 5; ++i) world.push_blob(digest(i), {1, 2});
  std::set<Digest> found;
  std::optional<Digest> after;
  int pages = 0;
  do {
    const auto page = world.ask(ListUnneeded{true, after, 2});
    for (const UnneededBlob& blob : page.blobs) EXPECT_TRUE(found.insert(blob.digest).second);
    after = page.last;
    ++pages;
  } while (after);
  EXPECT_EQ(found.size(), 5u);
  EXPECT_EQ(pages, 3);
}

TEST_F(Collection, SaysWhatKeepsABlob) {
  push_image();
  const auto needs = world.ask(GetNeeds{kLayer});
  ASSERT_EQ(needs.refs.size(), 1u);
  EXPECT_EQ(needs.refs[0].manifest, kManifest);
  EXPECT_EQ(needs.refs[0].repository, repository());
  EXPECT_EQ(needs.marks.size(), 1u);
  EXPECT_EQ(world.ask(GetNames{repository(), kManifest}).tags, std::vector{tag()});
  EXPECT_TRUE(world.ask(GetNames{repository(), kLayer}).tags.empty());
}

}  // namespace
}  // namespace kraken::metadata::state::test

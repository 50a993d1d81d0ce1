// Writes that may make tags and not move them (PutManifest::keep), and deletes that spare what is needed
// (DeleteLimits).

#include <gtest/gtest.h>

#include "tests/unit/src/node/metadata/state/world.h"

namespace kraken::metadata::state::test {
namespace {

const Digest kOld = digest(1);
const Digest kNew = digest(2);

class Keep : public testing::Test {
 protected:
  Keep() {
    for (const Digest& manifest : {kOld, kNew}) {
      world.push_blob(manifest, {1, 2});
      world.apply(world.put_command(manifest, {}, world.push(), {}));
    }
    world.apply(Retag{repository(), {tag("stands")}, kOld, {}, {}});
  }
  PutManifest put(const Digest& manifest, std::vector<TagName> tags) {
    PutManifest command = world.put_command(manifest, {}, world.push(), std::move(tags));
    command.keep = command.tags;
    return command;
  }
  std::optional<Digest> named(std::string_view name) const {
    const auto row = world.ask(GetTag{repository(), tag(name)}).row;
    return row ? std::optional(row->digest) : std::nullopt;
  }

  World world;
};

TEST_F(Keep, ANewTagIsMadeAndTheSamePushAgainIsFine) {
  EXPECT_TRUE(world.apply(put(kNew, {tag("fresh")})).done());
  EXPECT_TRUE(world.apply(put(kNew, {tag("fresh")})).done());
  EXPECT_EQ(named("fresh"), kNew);
}

TEST_F(Keep, EachTagIsLookedAtAndNoneIsWritten) {
  for (const Command& command : std::initializer_list<Command>{
           put(kNew, {tag("fresh"), tag("stands")}),
           Retag{repository(), {tag("fresh"), tag("stands")}, kNew, {}, {}, false, {tag("fresh"), tag("stands")}}}) {
    const Outcome outcome = world.apply(command);
    EXPECT_EQ(outcome.refusal, Refusal::kExists) << name(command);
    EXPECT_EQ(outcome.detail, "stands");
    EXPECT_EQ(world.operations, 0U);
    EXPECT_EQ(named("fresh"), std::nullopt);
    EXPECT_EQ(named("stands"), kOld);
  }
}

TEST_F(Keep, OtherTagsOfThePushMove) {
  PutManifest command = put(kNew, {tag("stands"), tag("v1")});
  command.keep = {tag("v1")};
  EXPECT_TRUE(world.apply(command).done());
  EXPECT_EQ(named("stands"), kNew);
}

TEST_F(Keep, ADeletedTagMayBeMadeAgain) {
  ASSERT_TRUE(world.apply(DeleteTag{repository(), tag("stands"), {}, true}).done());
  EXPECT_TRUE(world.apply(put(kNew, {tag("stands")})).done());
}

TEST_F(Keep, AManifestWithATagThatNobodyLookedAtStays) {
  const auto remove = [](std::vector<TagName> tags) {
    return DeleteManifest{repository(), kOld, false, false, {.tags = std::move(tags)}};
  };
  world.apply(Retag{repository(), {tag("second")}, kOld, {}, {}});
  const Outcome outcome = world.apply(remove({tag("stands")}));
  EXPECT_EQ(outcome.refusal, Refusal::kTagged);
  EXPECT_EQ(outcome.detail, "second");
  EXPECT_EQ(named("stands"), kOld);
  EXPECT_EQ(world.apply(remove({tag("stands"), tag("second")})).removed, 2U);
}

TEST_F(Keep, WhatIsAttachedStaysAsLongAsItsSubject) {
  PutManifest signature = put(kNew, {});
  signature.subject = kOld;
  ASSERT_TRUE(world.apply(signature).done());
  const DeleteManifest remove{repository(), kNew, true, false, {.tags = {}, .is_detached = true}};
  EXPECT_TRUE(world.ask(ListUntagged{}).manifests.at(0).is_attached);
  EXPECT_EQ(world.apply(remove).refusal, Refusal::kReferenced);
  ASSERT_TRUE(world.apply(DeleteManifest{repository(), kOld}).done());
  EXPECT_FALSE(world.ask(ListUntagged{}).manifests.at(0).is_attached);
  EXPECT_TRUE(world.apply(remove).done());
}

TEST_F(Keep, ACommandWithoutItHasTheShortestEncoding) {
  Retag command{repository(), {tag()}, kOld, {}, {}};
  const std::string before = encode(Command(command));
  command.keep = command.tags;
  const std::string after = encode(Command(command));
  EXPECT_EQ(before.front(), 1);
  EXPECT_EQ(after.front(), 2) << "a node that does not know the field stops, and does not skip it";
  EXPECT_TRUE(after.substr(1).starts_with(before.substr(1)));
}

}  // namespace
}  // namespace kraken::metadata::state::test

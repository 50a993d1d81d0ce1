// Names that are no SHA-256: aliases, and the tags and referrers that answer with one.

#include <gtest/gtest.h>

#include "src/core/digest_name.h"
#include "tests/unit/src/node/metadata/state/world.h"

namespace kraken::metadata::state::test {
namespace {

const std::string kName = DigestName::sha512_of("manifest").str();

std::string pushed_as(const World& world, std::string_view name = "v1") {
  return world.ask(GetPushedTag{repository(), tag(name)}).pushed_as;
}

PutAlias pushed_by(const std::string& name, const Digest& manifest, std::vector<TagName> tags) {
  return {Digest::of(name), manifest, NamedPush{repository(), std::move(tags), name}};
}

class Names : public ::testing::Test {
 protected:
  Names() {
    for (int i = 1; i < 4; ++i) world.push_blob(digest(i), {1, 2});
    world.push_manifest(digest(1), {});
  }
  World world;
};

TEST_F(Names, AnAliasIsPutOnceAndStaysWithoutItsContent) {
  const Digest key = DigestName::sha512_of("bytes").key();
  EXPECT_FALSE(world.ask(GetAlias{key}).row);
  ASSERT_TRUE(world.apply(PutAlias{key, digest(7), {}}).done());
  ASSERT_TRUE(world.apply(PutAlias{key, digest(8), {}}).done());
  EXPECT_EQ(world.operations, 0U);
  EXPECT_EQ(world.ask(GetAlias{key}).row->content, digest(7));
  EXPECT_FALSE(world.ask(GetMetainfo{key}).row) << "it is no content of that digest";
}

TEST_F(Names, ATagAnswersWithTheNameOfItsLastPush) {
  EXPECT_EQ(pushed_as(world), "");
  ASSERT_TRUE(world.apply(pushed_by(kName, digest(1), {tag()})).done());
  EXPECT_EQ(pushed_as(world), kName);
  EXPECT_EQ(world.ask(GetPushedTag{repository(), tag()}).row, world.ask(GetTag{repository(), tag()}).row);
  EXPECT_EQ(world.broken(), "");
  // The same manifest again, by its SHA-256.
  ASSERT_TRUE(world.apply(Retag{repository(), {tag()}, digest(1), {}, {}}).done());
  EXPECT_EQ(pushed_as(world), "");
}

TEST_F(Names, ARetagWritesTheTagAndItsNameOrNeither) {
  Retag command{repository(), {tag()}, digest(1), {}, {}};
  command.pushed_as = digest(1).str();
  EXPECT_EQ(world.apply(command).refusal, Refusal::kMalformed);
  EXPECT_EQ(world.operations, 0U);
  command.pushed_as = "sha512:" + std::string(128, 'a');
  ASSERT_TRUE(world.apply(command).done());
  EXPECT_EQ(pushed_as(world), command.pushed_as);
}

TEST_F(Names, GoWithTheTagThatMovesOrIsDeleted) {
  ASSERT_TRUE(world.apply(pushed_by(kName, digest(1), {tag()})).done());
  world.push_manifest(digest(2), {});
  EXPECT_EQ(pushed_as(world), "");
  ASSERT_TRUE(world.apply(pushed_by(kName, digest(1), {tag()})).done());
  EXPECT_EQ(pushed_as(world), "") << "the tag had moved before";
  ASSERT_TRUE(world.apply(pushed_by(kName, digest(2), {tag()})).done());
  ASSERT_TRUE(world.apply(DeleteTag{repository(), tag(), {}}).done());
  EXPECT_EQ(pushed_as(world), "");
  EXPECT_EQ(world.broken(), "");
}

TEST_F(Names, AReferrerIsListedByTheNameItWasPushedWith) {
  PutManifest put = world.put_command(digest(3), {}, world.push(), {});
  put.subject = digest(1);
  ASSERT_TRUE(world.apply(PutReferrer{put, true, "a/signature", ""}).done());
  ASSERT_TRUE(world.apply(pushed_by(kName, digest(3), {})).done());
  const auto listed = world.ask(ListReferrers{repository(), digest(1), {}, kPageMax});
  ASSERT_EQ(listed.referrers.size(), 1U);
  EXPECT_EQ(listed.referrers[0].row.pushed_as, kName);
  EXPECT_EQ(listed.referrers[0].row.artifact_type, "a/signature");
}

TEST_F(Names, WhatIsNoNameIsMalformed) {
  for (const std::string& name : {std::string(), digest(1).str(), std::string("sha512:12")})
    EXPECT_EQ(world.apply(pushed_by(name, digest(1), {tag()})).refusal, Refusal::kMalformed) << name;
}

// A replica that was down reads a copy of the rows and applies the rest of the log; one that crashed applies entries
// again on what it had.
TEST_F(Names, ReplicasAgreeWhereverTheyBegin) {
  PutManifest put = world.put_command(digest(3), {}, world.push(), {tag("v2")});
  put.subject = digest(1);
  const std::vector<Command> log = {PutAlias{Digest::of(kName), digest(1), {}},
                                    pushed_by(kName, digest(1), {tag()}),
                                    PutReferrer{put, true, "a/signature", ""},
                                    pushed_by(DigestName::sha512_of("signature").str(), digest(3), {tag("v2"), tag()}),
                                    PutAlias{Digest::of(kName), digest(2), {}},
                                    Retag{repository(), {tag()}, digest(3), {}, {}},
                                    pushed_by(kName, digest(1), {tag()}),
                                    DeleteManifest{repository(), digest(3), false, false},
                                    pushed_by("sha512:12", digest(1), {tag()})};
  std::vector<World> began_late;
  std::vector<Outcome> outcomes;
  for (const Command& command : log) {
    began_late.push_back(world);
    outcomes.push_back(world.apply(command));
  }
  EXPECT_EQ(world.broken(), "");
  for (std::size_t begin = 0; begin < log.size(); ++begin) {
    World& late = began_late[begin];
    for (std::size_t i = begin; i < log.size(); ++i) EXPECT_EQ(late.apply(log[i]), outcomes[i]) << begin << " " << i;
    for (const auto family : {kv::Family::kTag, kv::Family::kManifest, kv::Family::kMetainfo, kv::Family::kTask})
      EXPECT_EQ(late.rows.rows(family), world.rows.rows(family)) << begin << " " << kv::name(family);
  }
}

}  // namespace
}  // namespace kraken::metadata::state::test

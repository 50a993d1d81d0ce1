// Rows of manifests that name a subject: written, found and removed with the manifest's own entry.

#include <gtest/gtest.h>

#include "tests/unit/src/node/metadata/state/world.h"

namespace kraken::metadata::state::test {
namespace {

const Digest kSubject = digest(1);

PutManifest signature(const World& world, int number, const PushId& id, const Digest& subject = kSubject) {
  PutManifest put = world.put_command(digest(number), {}, id, {});
  put.subject = subject;
  return put;
}

std::vector<Digest> listed(const World& world, std::optional<Digest> after = {}, std::uint32_t limit = kPageMax) {
  std::vector<Digest> out;
  for (const NamedReferrer& one : world.ask(ListReferrers{repository(), kSubject, after, limit}).referrers)
    out.push_back(one.manifest);
  return out;
}

std::vector<Digest> sorted(std::vector<int> numbers) {
  std::vector<Digest> out;
  for (const int number : numbers) out.push_back(digest(number));
  std::ranges::sort(out);
  return out;
}

TEST(Referrers, AreListedFromTheirOwnEntryOnAndGoWithTheirManifest) {
  World world;
  EXPECT_TRUE(world.ask(ListReferrers{repository(), kSubject, {}, kPageMax}).indexed) << "nothing is there to look at";
  ASSERT_TRUE(world.apply(PutReferrer{signature(world, 2, world.push()), true, "a/sbom", R"({"k":"v"})"}).done());
  ASSERT_TRUE(world.apply(PutReferrer{signature(world, 3, world.push()), true, "a/signature", ""}).done());
  ASSERT_TRUE(world.apply(PutReferrer{signature(world, 4, world.push(), digest(9)), true, "", ""}).done());
  const auto answer = world.ask(ListReferrers{repository(), kSubject, {}, kPageMax});
  ASSERT_EQ(answer.referrers.size(), 2U);
  for (const NamedReferrer& one : answer.referrers) {
    EXPECT_TRUE(one.row.described);
    EXPECT_EQ(one.row.artifact_type, one.manifest == digest(2) ? "a/sbom" : "a/signature");
    EXPECT_EQ(one.row.size, 8U);
  }
  ASSERT_TRUE(world.apply(DeleteManifest{repository(), digest(2)}).done());
  EXPECT_EQ(listed(world), sorted({3}));
}

TEST(Referrers, OfOlderReleasesAreFoundBeforeAndAfterTheyGetRows) {
  World world;
  std::vector<int> all;
  for (int number = 100; number < 100 + static_cast<int>(kIndexedAtOnce) + 10; ++number) {
    ASSERT_TRUE(world.apply(signature(world, number, world.push())).done());
    all.push_back(number);
  }
  EXPECT_EQ(listed(world), sorted(all));
  EXPECT_FALSE(world.ask(ListReferrers{repository(), kSubject, {}, 1}).indexed);
  EXPECT_EQ(world.apply(IndexReferrers{repository()}).removed, kIndexedAtOnce);
  EXPECT_EQ(listed(world), sorted(all)) << "half of them have rows";
  // By PutManifest, not PutReferrer.
  ASSERT_TRUE(world.apply(signature(world, 99, world.push())).done());
  all.push_back(99);
  EXPECT_LT(world.apply(IndexReferrers{repository()}).removed, kIndexedAtOnce);
  EXPECT_TRUE(world.ask(ListReferrers{repository(), kSubject, {}, 1}).indexed);
  EXPECT_EQ(listed(world), sorted(all));
  ASSERT_TRUE(world.apply(signature(world, 98, world.push())).done());
  all.push_back(98);
  EXPECT_EQ(listed(world), sorted(all));
  EXPECT_EQ(world.apply(IndexReferrers{repository()}).removed, 0U);

  std::vector<Digest> paged;
  for (std::vector<Digest> page = listed(world, {}, 100); !page.empty(); page = listed(world, page.back(), 100))
    paged.insert(paged.end(), page.begin(), page.end());
  EXPECT_EQ(paged, sorted(all));
}

TEST(Referrers, ADeleteWritesNothingOfThemWhereOlderNodesWouldNot) {
  World with, without;
  for (World* world : {&with, &without}) {
    PutManifest put = signature(*world, 2, world->push());
    if (world == &without) put.subject.reset();
    ASSERT_TRUE(world->apply(put).done());
    ASSERT_TRUE(world->apply(DeleteManifest{repository(), digest(2)}).done());
  }
  EXPECT_EQ(with.operations, without.operations);
}

TEST(Referrers, WithoutASubjectOrWithTooMuchToSayAreMalformed) {
  World world;
  PutManifest put = signature(world, 2, world.push());
  EXPECT_EQ(world.apply(PutReferrer{put, true, std::string(256, 'x'), ""}).refusal, Refusal::kMalformed);
  EXPECT_EQ(world.apply(PutReferrer{put, true, "", std::string(kAnnotationsMax + 1, 'x')}).refusal,
            Refusal::kMalformed);
  put.subject.reset();
  EXPECT_EQ(world.apply(PutReferrer{put, true, "", ""}).refusal, Refusal::kMalformed);
  EXPECT_TRUE(listed(world).empty());
}

PutManifest index_of(World& world, int number, const std::vector<Digest>& images) {
  PutManifest put = world.put_command(digest(number), images, world.push(), {});
  put.media_type = "application/vnd.oci.image.index.v1+json";
  return put;
}

TEST(Indexes, KeepWhatTheyListUntilTheyAreDeleted) {
  World world;
  const Digest image = digest(2);
  ASSERT_TRUE(world.apply(world.put_command(image, {}, world.push(), {})).done());
  for (const int number : {7, 8})
    ASSERT_TRUE(world.apply(PutReferrer{index_of(world, number, {image}), true, "", ""}).done());
  for (const int number : {7, 8}) {
    const Outcome refused = world.apply(DeleteManifest{repository(), image});
    EXPECT_EQ(refused.refusal, Refusal::kReferenced);
    EXPECT_TRUE(refused.detail == digest(7).str() || refused.detail == digest(8).str());
    ASSERT_TRUE(world.apply(DeleteManifest{repository(), digest(number)}).done());
  }
  EXPECT_TRUE(world.apply(DeleteManifest{repository(), image}).done());
}

TEST(Indexes, WriteEachRowOnce) {
  World world;
  const Digest image = digest(2);
  ASSERT_TRUE(world.apply(world.put_command(image, {}, world.push(), {})).done());
  ASSERT_TRUE(world.apply(IndexReferrers{repository()}).done());
  PutManifest index = index_of(world, 7, {image});
  index.subject = kSubject;
  ASSERT_TRUE(world.apply(PutReferrer{index, true, "", ""}).done());
  EXPECT_EQ(world.writes, 3U) << "the manifest, the referrer, what is listed";
  EXPECT_EQ(world.writes, world.operations);
}

TEST(Indexes, OfOlderReleasesKeepItOnceTheyHaveRows) {
  World world;
  const Digest image = digest(2);
  ASSERT_TRUE(world.apply(world.put_command(image, {}, world.push(), {})).done());
  ASSERT_TRUE(world.apply(index_of(world, 7, {image})).done());
  ASSERT_TRUE(world.apply(IndexReferrers{repository()}).done());
  EXPECT_EQ(world.apply(DeleteManifest{repository(), image}).refusal, Refusal::kReferenced);
  // By PutManifest, not PutReferrer.
  ASSERT_TRUE(world.apply(index_of(world, 8, {image})).done());
  ASSERT_TRUE(world.apply(DeleteManifest{repository(), digest(7)}).done());
  EXPECT_EQ(world.apply(DeleteManifest{repository(), image}).detail, digest(8).str());
}

}  // namespace
}  // namespace kraken::metadata::state::test

// Tags that several clusters take pushes of: whatever order they hear of each other in, they end with one value.

#include <gtest/gtest.h>

#include <algorithm>

#include "src/base/rng.h"
#include "tests/unit/src/node/metadata/state/world.h"

namespace kraken::metadata::state::test {
namespace {

const std::string kA(32, 'a');
const std::string kB(32, 'b');
const std::string kC(32, 'c');

/// One cluster, as others see it: its clock is its own.
class Site {
 public:
  Site(std::string id, std::uint64_t clock_ms) : id_(std::move(id)), clock_ms_(clock_ms) {
    for (int i = 1; i < 6; ++i) {
      world.push_blob(digest(i), {1, 2});
      push_row(i);
    }
  }

  PushStamp here() { return {clock_ms_, id_}; }
  void pass(std::uint64_t ms) {
    clock_ms_ += ms;
    world.now += std::chrono::milliseconds(ms);
  }
  void push(int manifest) {
    ASSERT_TRUE(world.apply(Retag{repository(), {tag()}, digest(manifest), {}, {false, {"there"}}}).done());
  }
  void remove() {
    ASSERT_TRUE(world.apply(DeleteTagTold{{repository(), tag(), {}, false}, {here(), {"there"}}}).done());
  }

  std::optional<Digest> value() const {
    const auto row = world.ask(GetTag{repository(), tag()}).row;
    return row ? std::optional(row->digest) : std::nullopt;
  }
  TagVersionRow version() {
    if (const auto row = world.ask(GetTag{repository(), tag()}).row)
      EXPECT_TRUE(world.apply(StampTag{repository(), tag(), row->revision, here()}).done());
    return world.ask(GetTagVersion{repository(), tag()}).version.value();
  }
  /// What this one has now, sent there.
  Outcome send_to(Site& there) { return there.take(value(), version().version); }
  Outcome take(std::optional<Digest> manifest, TagVersion version) {
    return world.apply(TakeTag{repository(), tag(), manifest, std::move(version), here(), false, {false, {"other"}}});
  }
  std::size_t replicating() const { return world.tasks(TaskKind::kReplicateTag).size(); }

  World world;

 private:
  void push_row(int manifest) {
    const PushId id = world.push();
    world.add_ref(digest(manifest), digest(manifest), id);
    ASSERT_TRUE(world.apply(world.put_command(digest(manifest), {}, id, {})).done());
  }

  const std::string id_;
  std::uint64_t clock_ms_;
};

class Versions : public ::testing::Test {
 protected:
  Site a{kA, 1'000'000};
  Site b{kB, 1'000'000};
};

TEST_F(Versions, APushGoesOnWithItsVersionAndASecondTimeChangesNothing) {
  a.push(1);
  const TagVersion version = a.version().version;
  EXPECT_EQ(version.push.cluster, kA);
  ASSERT_TRUE(a.send_to(b).done());
  EXPECT_EQ(b.value(), digest(1));
  EXPECT_EQ(b.version().version, version);
  const std::size_t tasks = b.replicating();
  EXPECT_EQ(tasks, 1U) << "it goes on to others";
  ASSERT_TRUE(a.send_to(b).done());
  EXPECT_EQ(b.world.operations, 0U);
  ASSERT_TRUE(b.send_to(a).done());
  EXPECT_EQ(a.world.operations, 0U);
  EXPECT_EQ(b.replicating(), tasks);
}

TEST_F(Versions, TheLaterOfTwoPushesStaysInBothAndTheOtherIsNamed) {
  a.push(1);
  b.pass(50);
  b.push(2);
  const Outcome at_b = a.send_to(b);
  EXPECT_EQ(at_b.detail, digest(1).str());
  EXPECT_EQ(at_b.tag->digest, digest(2));
  const Outcome at_a = b.send_to(a);
  EXPECT_EQ(at_a.detail, digest(1).str());
  EXPECT_EQ(a.value(), digest(2));
  EXPECT_EQ(b.value(), digest(2));
}

TEST_F(Versions, WhatAPushCouldSeeIsNoConflictWhateverTheClocksSay) {
  a.pass(60'000);  // ahead by a minute
  a.push(1);
  ASSERT_TRUE(a.send_to(b).done());
  b.push(2);
  const Outcome back = b.send_to(a);
  EXPECT_EQ(back.detail, "");
  EXPECT_EQ(a.value(), digest(2)) << "it was pushed over the one that came from a";
  a.push(3);
  a.push(4);
  EXPECT_EQ(a.send_to(b).detail, "");
  EXPECT_EQ(b.value(), digest(4));
}

TEST_F(Versions, TheVersionOfWhatStaysIsKeptForWhoeverAsksNext) {
  a.push(1);
  b.pass(5);
  b.push(2);
  ASSERT_TRUE(a.send_to(b).done());
  const auto kept = b.world.ask(GetTagVersion{repository(), tag()}).version;
  ASSERT_TRUE(kept);
  b.pass(3);  // a clock that is read again says something else
  EXPECT_EQ(b.version(), *kept);
}

TEST_F(Versions, ADeleteIsAVersionToo) {
  a.push(1);
  ASSERT_TRUE(a.send_to(b).done());
  a.pass(10);
  a.remove();
  EXPECT_EQ(a.replicating(), 2U);
  ASSERT_TRUE(a.send_to(b).done());
  EXPECT_EQ(b.value(), std::nullopt);
  // Somebody who has not heard of it brings the old value.
  const TagVersion old{.push = {1'000'000, kA}, .seen = {}};
  ASSERT_TRUE(b.take(digest(1), old).done());
  EXPECT_EQ(b.value(), std::nullopt);
  b.push(2);
  ASSERT_TRUE(b.send_to(a).done());
  EXPECT_EQ(a.value(), digest(2));
}

TEST_F(Versions, ADeletedTagsVersionGoesAfterItsTime) {
  a.push(1);
  a.remove();
  const auto tasks = a.world.tasks(TaskKind::kForgetVersion);
  ASSERT_EQ(tasks.size(), 1U);
  EXPECT_EQ(tasks[0].key.due, a.world.now + kDeletedVersionKeep);
  ASSERT_TRUE(a.world.apply(ForgetVersion{repository(), tag(), tasks[0].row.tag_revision + 1}).done());
  EXPECT_TRUE(a.world.ask(GetTagVersion{repository(), tag()}).version) << "it is another delete's";
  ASSERT_TRUE(a.world.apply(ForgetVersion{repository(), tag(), tasks[0].row.tag_revision}).done());
  EXPECT_FALSE(a.world.ask(GetTagVersion{repository(), tag()}).version);
}

TEST_F(Versions, ATagNamesOnlyWhatIsThere) {
  EXPECT_EQ(b.take(digest(9), {.push = {1'000'000, kA}, .seen = {}}).refusal, Refusal::kNoManifest);
  EXPECT_EQ(b.world.broken(), "");
}

TEST_F(Versions, UntaggedManifestsAreListedWithoutWhatAnIndexNames) {
  const PushId id = a.world.push();
  for (const int i : {1, 2}) a.world.add_ref(digest(i), digest(2), id);
  PutManifest index = a.world.put_command(digest(2), {digest(1)}, id, {});
  index.media_type = "application/vnd.oci.image.index.v1+json";
  ASSERT_TRUE(a.world.apply(PutReferrer{index, true, "", ""}).done());
  a.push(3);
  const auto answer = a.world.ask(ListUntagged{std::nullopt, kPageMax});
  std::vector<Digest> expected{digest(2), digest(4), digest(5)};
  std::ranges::sort(expected);
  std::vector<Digest> listed;
  for (const auto& one : answer.manifests) listed.push_back(one.manifest);
  EXPECT_EQ(listed, expected);
  EXPECT_FALSE(answer.last);
  std::size_t found = 0;
  std::optional<NamedManifest> after;
  for (int pages = 0; pages < 10; ++pages) {
    const auto page = a.world.ask(ListUntagged{after, 2});
    found += page.manifests.size();
    after = page.last;
    if (!after) break;
  }
  EXPECT_EQ(found, expected.size());
}

// Three clusters that push, delete and send to each other in any order: once all have heard of all, they agree.
TEST(VersionsOfMany, EndWithOneValueInAnyOrder) {
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    Rng rng(seed);
    std::vector<Site> sites;
    for (const std::string& id : {kA, kB, kC}) sites.emplace_back(id, 1'000'000 + rng.below(1000));
    const auto any = [&]() -> Site& { return sites[rng.below(3)]; };
    any().push(1);
    for (int step = 0; step < 20; ++step) {
      Site& site = any();
      site.pass(rng.below(300));
      const std::uint64_t what = rng.below(10);
      if (what < 4) {
        site.push(1 + static_cast<int>(rng.below(5)));
      } else if (what == 4 && site.value()) {
        site.remove();
      } else if (site.world.ask(GetTagVersion{repository(), tag()}).version || site.value()) {
        ASSERT_TRUE(site.send_to(any()).done());
      }
    }
    for (int round = 0; round < 2; ++round)
      for (Site& from : sites)
        for (Site& to : sites)
          if (from.value() || from.world.ask(GetTagVersion{repository(), tag()}).version)
            ASSERT_TRUE(from.send_to(to).done());
    for (Site& site : sites) {
      EXPECT_EQ(site.value(), sites[0].value()) << seed;
      EXPECT_EQ(site.version().version.push, sites[0].version().version.push) << seed;
      EXPECT_EQ(site.world.broken(), "") << seed;
    }
  }
}

TEST(Notified, HearsWhatATagNamedWhateverItNamesSince) {
  Site site(kA, 1'000);
  const std::vector<std::string> told{"there", "notify/ci"};
  for (const int manifest : {1, 2})
    ASSERT_TRUE(site.world.apply(Retag{repository(), {tag()}, digest(manifest), {}, {false, told}}).done());
  ASSERT_TRUE(site.world.apply(DeleteTagTold{{repository(), tag(), {}, false}, {site.here(), told}}).done());
  ASSERT_TRUE(site.world.apply(DeleteManifestTold{{repository(), digest(2)}, {site.here(), told}}).done());
  const auto tasks = site.world.tasks(TaskKind::kNotify);
  ASSERT_EQ(tasks.size(), 4U);
  for (const Task& task : tasks) EXPECT_EQ(task.row.target, "notify/ci");
  EXPECT_EQ(tasks[0].row.manifest, digest(1));
  EXPECT_EQ(tasks[1].row.manifest, digest(2));
  EXPECT_EQ(tasks[2].row.manifest, Digest());
  EXPECT_EQ(tasks[2].row.digest, digest(2));
  EXPECT_EQ(tasks[2].row.tag, tag());
  EXPECT_EQ(tasks[3].row.digest, digest(2));
  EXPECT_EQ(tasks[3].row.tag.str(), "");
  EXPECT_EQ(site.replicating(), 4U);
}

TEST(TagVersion, IsWrittenAndReadAgain) {
  const TagVersion version{.push = {17, kB}, .seen = {{12, kA}, {13, kC}}};
  EXPECT_EQ(TagVersion::parse(version.str()).value(), version);
  EXPECT_EQ(version.followed_by({18, kA}), (TagVersion{.push = {18, kA}, .seen = {{17, kB}, {13, kC}}}));
  for (const std::string& text : {std::string(), std::string("17"), "17." + std::string(31, 'a'), "x." + kA,
                                  "17." + kA + ",", "17." + kA + ", 3." + std::string(32, 'G'), "-1." + kA})
    EXPECT_FALSE(TagVersion::parse(text)) << text;
  std::string many = "17." + kA;
  for (int i = 0; i < 40; ++i) many += fmt::format(", 1.{:032x}", i);
  EXPECT_FALSE(TagVersion::parse(many));
}

}  // namespace
}  // namespace kraken::metadata::state::test

// What the rules let go, and that nothing else goes: neither what is protected, nor what an index or a signature's
// image needs, nor what came between plan and delete.

#include "src/node/upkeep/retention.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <set>

#include "src/node/catalog/catalog.h"
#include "src/node/upkeep/pull_notes.h"
#include "src/node/upkeep/repository_removal.h"
#include "tests/support/spawn.h"
#include "tests/unit/clocks.h"
#include "tests/unit/src/node/metadata/fake_port.h"
#include "tests/unit/src/node/policy/snapshots.h"

namespace kraken::upkeep {
namespace {

using metadata::state::PutManifest;
using std::chrono::hours;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr std::string_view kImage = "application/vnd.oci.image.manifest.v1+json";
constexpr std::string_view kIndex = "application/vnd.oci.image.index.v1+json";

Duration never() { return {}; }

class RetentionTest : public ::testing::Test {
 protected:
  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::run_to_end(context_, std::move(task));
  }

  static Repository repository(std::string_view name) { return Repository::parse(name).value(); }
  static Digest digest(std::string_view name) { return Digest::of(std::string(name)); }

  /// An image without layers, or with `lists` an index, or with a subject what is attached to it.
  void push(std::string_view in, std::string_view name, std::vector<std::string> tags, std::vector<Digest> lists = {},
            std::optional<Digest> subject = std::nullopt) {
    metadata::state::PutReferrer put;
    put.repository = repository(in);
    put.manifest = digest(name);
    put.push = client_.new_push(port_.now());
    put.media_type = lists.empty() ? kImage : kIndex;
    put.references = std::move(lists);
    put.subject = subject;
    for (const std::string& tag : tags) put.tags.push_back(TagName::parse(tag).value());
    const bool is_plain = put.references.empty() && !subject;
    const auto outcome = run(is_plain ? client_.propose(static_cast<PutManifest>(put)) : client_.propose(put));
    ASSERT_TRUE(outcome && outcome->done()) << name;
  }

  void pull(std::string_view in, std::string_view tag) {
    net::Workers workers;
    PullNotes notes({}, client_, workers, loop_);
    notes.add(repository(in), TagName::parse(tag).value());
    ASSERT_TRUE(run(notes.write()));
  }

  Retention retention(std::vector<config::RetentionRule> rules) {
    config::NodeConfig file;
    file.retention = std::move(rules);
    return {policy::fixed(RetentionRules::from(policy::test::snapshot_of({}, file))), catalog_};
  }
  /// What goes of all shards, by name.
  std::vector<std::string> plan(const Retention& retention) {
    std::vector<std::string> names;
    going_.clear();
    held_ = 0;
    for (std::uint32_t i = 0; i < client_.shards().count(); ++i) {
      const auto plan = run(retention.plan(client_.shards().at(i))).value();
      held_ += plan.held.size();
      for (const Going& one : plan.going) {
        names.push_back(name_of(one));
        going_.push_back(one);
      }
    }
    std::ranges::sort(names);
    return names;
  }
  /// What of the plan went.
  std::vector<std::string> remove(const Retention& retention) {
    std::vector<std::string> names;
    for (const Going& one : going_)
      if (run(retention.remove(one)).value()) names.push_back(name_of(one));
    std::ranges::sort(names);
    return names;
  }
  std::string name_of(const Going& going) {
    if (going.tag) return going.repository.str() + ":" + going.tag->tag.str();
    for (const char* name : {"a", "b", "c", "index", "signature"})
      if (going.manifest == digest(name)) return going.repository.str() + "@" + name;
    return "?";
  }

  boost::asio::io_context context_;
  net::Loop loop_;
  metadata::test::FakePort port_{metadata::Shards::make(4).value()};
  metadata::Client client_{port_, port_.shards(), port_.blocks};
  catalog::Catalog catalog_{client_, {}, {.protects = [](const Repository&, const std::optional<TagName>& tag) {
                              return catalog::Protection{.from_delete = !tag || tag->str() == "stable"};
                            }}};
  std::vector<Going> going_;
  std::size_t held_ = 0;
};

TEST_F(RetentionTest, TheFirstRuleThatMatchesATagDecidesAndWhatNoneMatchesStays) {
  for (const char* tag : {"pr-1", "pr-2", "pr-3", "nightly", "v1"}) {
    push("ci/app", "a", {tag});
    port_.advance(hours(1));
  }
  push("other", "a", {"pr-9"});
  port_.advance(hours(10));
  const auto rules = retention({{{"ci/**"}, {{"pr-.*", {.newest = 1}}, {".*y", {.pushed_within = hours(20)}}}, {}},
                                {{"**"}, {{"pr-[12]|nightly", {.pushed_within = hours(1)}}}, {}}});
  EXPECT_THAT(plan(rules), ElementsAre("ci/app:pr-1", "ci/app:pr-2"));
  port_.advance(hours(10));
  EXPECT_THAT(plan(rules), ElementsAre("ci/app:nightly", "ci/app:pr-1", "ci/app:pr-2"));
  EXPECT_THAT(remove(rules), ElementsAre("ci/app:nightly", "ci/app:pr-1", "ci/app:pr-2"));
  EXPECT_THAT(plan(rules), IsEmpty());
}

TEST_F(RetentionTest, EachKeepThatHoldsKeeps) {
  for (const char* tag : {"t1", "t2", "t3", "t4"}) {
    push("ci", "a", {tag});
    port_.advance(hours(1));
  }
  // t4 is an hour old; t3, the second newest, two.
  EXPECT_THAT(plan(retention({{{"ci"}, {{".*", {2, hours(3)}}}, {}}})), ElementsAre("ci:t1", "ci:t2"));
  EXPECT_THAT(plan(retention({{{"ci"}, {{".*", {1, hours(4)}}}, {}}})), ElementsAre("ci:t1"));
  push("ci", "a", {"t1"});
  EXPECT_THAT(plan(retention({{{"ci"}, {{".*", {2, {}}}}, {}}})), ElementsAre("ci:t2", "ci:t3")) << "pushed again";
}

TEST_F(RetentionTest, ATagThatIsPulledStays) {
  ASSERT_TRUE(run(begin_pull_notes(client_)));
  for (const char* tag : {"used", "unused", "pushed"}) push("ci", "a", {tag});
  port_.advance(hours(24 * 20));
  pull("ci", "used");
  push("ci", "b", {"pushed"});
  port_.advance(hours(24 * 14));
  const auto rules = retention({{{"ci"}, {{".*", {.pulled_within = hours(24 * 14)}}}, {}}});
  EXPECT_THAT(plan(rules), ElementsAre("ci:unused"));
  EXPECT_FALSE(going_.at(0).pulled);
  port_.advance(hours(24));
  EXPECT_THAT(plan(rules), ElementsAre("ci:unused")) << "the others may have been pulled later on that day";
  port_.advance(hours(1));
  EXPECT_THAT(plan(rules), ElementsAre("ci:pushed", "ci:unused", "ci:used"));
  EXPECT_EQ(going_.at(2).pulled, Duration(hours(24 * 15 + 1)));
  EXPECT_THAT(plan(retention({{{"ci"}, {{".*", {.newest = 1}}}, {}}})), ElementsAre("ci:unused", "ci:used"))
      << "by other rules pulls keep nothing";
}

TEST_F(RetentionTest, NothingGoesBeforePullsAreNotedForAsLongAsARuleAsks) {
  push("ci", "a", {"old", "older"});
  port_.advance(hours(24 * 100));
  const std::vector<config::RetentionRule> rules{{{"ci"}, {{".*", {.pulled_within = hours(24 * 3)}}}, {}}};
  EXPECT_THAT(plan(retention(rules)), IsEmpty()) << "no node notes any yet";
  for (int day = 0; day < 5; ++day) {
    // Every node does so when it starts; the first one's time stays.
    ASSERT_TRUE(run(begin_pull_notes(client_)));
    EXPECT_THAT(plan(retention(rules)), IsEmpty()) << day;
    port_.advance(hours(24));
  }
  EXPECT_THAT(plan(retention(rules)), ElementsAre("ci:old", "ci:older"));
  EXPECT_THAT(plan(retention({{{"ci"}, {{".*", {.pushed_within = hours(1)}}}, {}}})),
              ElementsAre("ci:old", "ci:older"));
}

TEST_F(RetentionTest, ProtectedTagsAndSignaturesAreNotCounted) {
  push("ci", "a", {"stable", "old"});
  push("ci", "signature", {"sha256-" + digest("a").hex() + ".sig"});
  port_.advance(hours(1));
  push("ci", "b", {"new"});
  const auto rules = retention({{{"**"}, {{".*", {.newest = 1}}}, {}}});
  EXPECT_THAT(plan(rules), ElementsAre("ci:old"));
  EXPECT_THAT(remove(rules), ElementsAre("ci:old"));
  EXPECT_TRUE(run(client_.tags.get(repository("ci"), TagName::parse("stable").value())).value().row);
}

TEST_F(RetentionTest, WhatATagAnIndexOrASignaturesImageNeedsStays) {
  push("ci", "a", {});
  push("ci", "index", {"v1"}, {digest("a")});
  push("ci", "b", {});
  push("ci", "signature", {}, {}, digest("b"));
  push("ci", "c", {"v2"});
  port_.advance(hours(5));
  const auto rules = retention({{{"ci"}, {}, hours(4)}});
  EXPECT_THAT(plan(rules), ElementsAre("ci@b"));
  EXPECT_THAT(remove(rules), ElementsAre("ci@b"));
  EXPECT_THAT(plan(rules), ElementsAre("ci@signature")) << "its image has gone";
  ASSERT_TRUE(run(catalog_.delete_tag(repository("ci"), TagName::parse("v1").value())));
  EXPECT_THAT(plan(rules), ElementsAre("ci@index", "ci@signature"));
  EXPECT_THAT(remove(rules), ElementsAre("ci@index", "ci@signature"));
  EXPECT_THAT(plan(rules), ElementsAre("ci@a"));
}

TEST_F(RetentionTest, TheTagsOfASignatureGoWithItsImage) {
  const std::string signature = "sha256-" + digest("a").hex();
  push("ci", "a", {});
  push("ci", "signature", {signature, signature + ".sig"});
  push("ci", "signature", {"sha256-" + digest("b").hex() + ".sig"});
  port_.advance(hours(5));
  const auto rules = retention({{{"ci"}, {}, hours(4)}});
  EXPECT_THAT(plan(rules), ElementsAre("ci@a"));
  EXPECT_EQ(going_.at(0).signatures.size(), 2U);
  remove(rules);
  EXPECT_EQ(run(client_.tags.list(repository("ci"), "", 10)).value().tags.size(), 1U);
}

TEST_F(RetentionTest, WhatCameAfterThePlanStays) {
  push("ci", "a", {"t1"});
  push("ci", "b", {});
  port_.advance(hours(5));
  push("ci", "c", {"t2"});
  const auto rules = retention({{{"ci"}, {{".*", {.newest = 1}}}, hours(4)}});
  EXPECT_THAT(plan(rules), ElementsAre("ci:t1", "ci@b"));
  push("ci", "c", {"t1"});
  push("ci", "b", {"t3"});
  EXPECT_THAT(remove(rules), IsEmpty());
}

TEST_F(RetentionTest, ARepositoryThatWouldLoseMostOfItsTagsIsTold) {
  for (int i = 0; i < 20; ++i) push("ci", "a", {"t" + std::to_string(i)});
  plan(retention({{{"ci"}, {{".*", {.newest = 10}}}, {}}}));
  EXPECT_EQ(held_, 0U);
  plan(retention({{{"ci"}, {{".*", {.newest = 9}}}, {}}}));
  EXPECT_EQ(held_, 1U);
}

TEST_F(RetentionTest, ARepositoryGoesWhole) {
  push("ci", "a", {"amd64"});
  push("ci", "b", {});
  push("ci", "index", {"v1", "v2"}, {digest("a"), digest("b")});
  push("ci", "signature", {}, {}, digest("index"));
  push("ci/other", "a", {"v1"});
  const auto content = run(content_of(catalog_, repository("ci"))).value();
  EXPECT_EQ(std::pair(content.tags, content.untagged), std::pair(std::uint64_t{3}, std::uint64_t{1}));
  const auto removal = run(remove_repository(catalog_, never, repository("ci"))).value();
  EXPECT_EQ(std::tuple(removal.manifests, removal.tags, removal.left, removal.more), std::tuple(4U, 3U, 0U, false));
  EXPECT_EQ(run(content_of(catalog_, repository("ci"))).error().code, Code::kNotFound);
  EXPECT_EQ(run(content_of(catalog_, repository("ci/other"))).value().tags, 1U);
}

TEST_F(RetentionTest, APullByDigestCountsForTheTagsThatReachIt) {
  push("ci", "a", {"amd64"});
  push("ci", "index", {"v1"}, {digest("a")});
  push("ci", "b", {"unused"});
  net::Workers workers;
  PullNotes notes({}, client_, workers, loop_);
  notes.add(repository("ci"), digest("a"));
  ASSERT_TRUE(run(notes.write()));
  EXPECT_THAT(
      run(last_pulls(client_, repository("ci"))).value(),
      ElementsAre(::testing::Key(TagName::parse("amd64").value()), ::testing::Key(TagName::parse("v1").value())));
}

TEST_F(RetentionTest, ARemovalKeepsTheSignatureOfAProtectedImage) {
  push("ci", "a", {"stable"});
  push("ci", "signature", {"sha256-" + digest("a").hex() + ".sig"});
  EXPECT_EQ(run(remove_repository(catalog_, never, repository("ci"))).value().manifests, 0U);
}

TEST_F(RetentionTest, ARemovalEndsWithTheStepThatFails) {
  for (int i = 0; i < 200; ++i) push("ci", std::to_string(i), {"t" + std::to_string(i)});
  int entries = 0;
  port_.before([&](metadata::ShardId, const std::string&) -> Result<> {
    if (++entries > 1) return fail(Code::kUnavailable, "no quorum");
    return {};
  });
  EXPECT_EQ(run(remove_repository(catalog_, never, repository("ci"))).error().code, Code::kUnavailable);
  EXPECT_EQ(entries, 1 + 32);
}

TEST(Throttle, PausesAfterEveryStepInProportionToPushes) {
  using std::chrono::milliseconds;
  kraken::test::SteppedClock clock;
  Duration load{};
  Throttle throttle([&] { return load; }, clock);
  // The sizes and pauses of 200 steps, once the load is steady.
  const auto under_load = [&](int permille, Duration step) {
    std::set<std::pair<std::uint32_t, Duration>> seen;
    for (int i = -200; i < 200; ++i) {
      const Throttle::Step begun = throttle.begin_step(512);
      clock.advance(step);
      load += step * permille / 1000;
      if (i >= 0) seen.emplace(begun.size, throttle.pause_after(begun));
    }
    return seen;
  };
  using ::testing::Pair;
  EXPECT_THAT(under_load(25, milliseconds(10)), ElementsAre(Pair(32U, milliseconds(15))));
  EXPECT_THAT(under_load(3000, milliseconds(10)), ElementsAre(Pair(16U, milliseconds(30))));
  EXPECT_THAT(under_load(3000, milliseconds(9000)), ElementsAre(Pair(16U, milliseconds(1000))));
  EXPECT_THAT(under_load(0, milliseconds(10)), ElementsAre(Pair(512U, milliseconds(0))));
}

TEST_F(RetentionTest, AProtectedTagKeepsWhatItReaches) {
  push("ci", "a", {});
  push("ci", "index", {"stable", "v1"}, {digest("a")});
  push("ci", "b", {"v2"});
  const auto removal = run(remove_repository(catalog_, never, repository("ci"))).value();
  EXPECT_EQ(std::tuple(removal.manifests, removal.tags, removal.left), std::tuple(1U, 1U, 1U));
  EXPECT_TRUE(run(client_.manifests.get(repository("ci"), digest("a"))).value().row);
}

}  // namespace
}  // namespace kraken::upkeep

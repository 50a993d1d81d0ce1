#include "src/node/teams/quotas.h"

#include "src/base/rng.h"
#include "src/net/loop.h"
#include "src/net/manual_clock.h"
#include "src/node/catalog/undelete.h"
#include "src/node/metadata/client_ask.h"
#include "src/node/teams/stored.h"
#include "src/node/teams/usage_report.h"
#include "src/node/upkeep/untagged.h"
#include "tests/unit/src/node/catalog/manifests.h"
#include "tests/unit/src/node/peers/scripted_nodes.h"

namespace kraken::teams {
namespace {

using metadata::test::repository, metadata::test::tag;
namespace state = metadata::state;

/// Every blob counts as one byte, so an image adds three and an index one.
class QuotasTest : public metadata::test::Manifests {
 protected:
  QuotasTest() { catalog_ = make_catalog(&quotas_); }
  void limit(std::uint64_t bytes) { quotas_.set({{"team/**", bytes}}); }
  bool push_image(const std::string& seed, std::vector<TagName> tags = {}) {
    push_image_blobs(seed);
    return push(image(seed), repository(), std::move(tags)).has_value();
  }
  Digest push_index(const std::vector<std::string>& seeds, const TagName& name) {
    std::vector<Digest> platforms;
    for (const std::string& seed : seeds) {
      EXPECT_TRUE(push_image(seed)) << seed;
      platforms.push_back(Digest::of(image(seed)));
    }
    EXPECT_TRUE(push(index(platforms), repository(), {name}));
    return Digest::of(index(platforms));
  }
  std::uint64_t stored() {
    const auto rows = run(stored_in(client_, "team/**", metadata::Read::kLinearizable)).value();
    return rows.empty() ? 0 : rows.front().stored_bytes;
  }
  std::map<std::string, std::uint64_t> garbage() {
    return run(garbage_in(client_, "**", metadata::Read::kLinearizable)).value().bytes;
  }

  Activity activity_;
  Quotas quotas_{client_, activity_};
};

TEST_F(QuotasTest, AWriteThatAddsNothingSucceeds) {
  limit(3);
  ASSERT_TRUE(push_image("a", {tag("v1")}));
  EXPECT_FALSE(push_image("b", {tag("v2")}));
  EXPECT_TRUE(push_image("a", {tag("prod")}));
  EXPECT_EQ(stored(), 3U);
  EXPECT_EQ(garbage()["team/a"], 3U) << "the refused image holds no references";
}

/// Each read takes so long that the reporter keeps the result of a scan.
struct SlowReads final : metadata::Port {
  explicit SlowReads(metadata::Port& port) : inner(port) {}
  net::Task<std::string> propose(metadata::ShardId shard, std::string command, Duration deadline) override {
    return inner.propose(shard, std::move(command), deadline);
  }
  net::Task<std::string> query(metadata::ShardId shard, std::string question, metadata::Read how,
                               Duration deadline) override {
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(150)));
    co_return co_await inner.query(shard, std::move(question), how, deadline);
  }
  net::Task<metadata::StaleAnswer> query_stale(metadata::ShardId shard, std::string question,
                                               Duration deadline) override {
    return inner.query_stale(shard, std::move(question), deadline);
  }
  metadata::Port& inner;
};

TEST_F(QuotasTest, ASlowScanIsReusedOnlyUntilManifestsAreDeleted) {
  limit(100);
  ASSERT_TRUE(push_image("a", {tag()}) && push_image("b"));
  net::ManualClock clock;
  net::Loop loop;
  SlowReads slow(port_);
  metadata::Client client(slow, port_.shards(), port_.blocks);
  metadata::SettingsFollower followed;
  peers::test::ScriptedNodes nodes;
  policy::Live live({}, followed, client.settings(), port_.rows());
  Service service({client, followed, live, port_.blocks, nullptr, nullptr, {nodes, nullptr}}, port_.rows());
  UsageReporter reporter(service, nodes);
  const http::RequestHead head{};
  const auto untagged = [&] {
    const UsageReport report = clock.run(loop.executor(), reporter.report(head, "team/**")).value();
    return report.repositories.at(0).untagged_bytes.value();
  };

  EXPECT_EQ(untagged(), 3U);
  const Duration with_scan = clock.elapsed();
  EXPECT_EQ(untagged(), 3U);
  EXPECT_LT(clock.elapsed() - with_scan, with_scan);
  ASSERT_TRUE(clock.run(loop.executor(), catalog_->delete_manifest(repository(), Digest::of(image("b")))));
  EXPECT_EQ(untagged(), 0U);
}

TEST_F(QuotasTest, AnUndeleteIsCharged) {
  limit(3);
  ASSERT_TRUE(push_image("a", {tag("v1")}));
  ASSERT_TRUE(run(catalog_->delete_manifest(repository(), Digest::of(image("a")))));
  ASSERT_TRUE(push_image("b", {tag("v2")}));
  EXPECT_EQ(run(catalog::undelete(*catalog_, repository(), tag("v1"))).error().code, Code::kDenied);
}

TEST_F(QuotasTest, AMultiPlatformPushThatCrossesTheQuotaCompletes) {
  limit(5);
  push_index({"a", "b", "c", "d"}, tag());
  EXPECT_EQ(stored(), 13U);
  EXPECT_FALSE(push_image("e"));
}

TEST_F(QuotasTest, ThePlatformsOfARefusedIndexLetNoOtherPushPass) {
  limit(5);
  ASSERT_TRUE(push_image("a") && push_image("b"));
  const std::string body = index({Digest::of(image("a")), Digest::of(image("b"))});
  auto refused = catalog::push_of(repository(), push_blob(body), body.size(), Manifest::parse(body, "").value());
  refused.tags = {tag()};
  refused.expect = metadata::Expectation::at(12345);
  ASSERT_EQ(run(catalog_->put(refused)).value().what, catalog::Written::What::kConflict);
  EXPECT_FALSE(push_image("c"));
}

TEST_F(QuotasTest, PushesByDigestEndAtTwiceTheQuota) {
  limit(6);
  int pushed = 0;
  while (pushed < 10 && push_image(std::to_string(pushed))) ++pushed;
  EXPECT_EQ(pushed, 4);
}

TEST_F(QuotasTest, OnlyAStoredImageCanBeSigned) {
  limit(3);
  ASSERT_TRUE(push_image("a", {tag()}));
  EXPECT_TRUE(push_image("signature", {tag("sha256-" + Digest::of(image("a")).hex() + ".sig")}));
  EXPECT_FALSE(push_image("other", {tag("sha256-" + Digest::of("absent").hex() + ".sig")}));
}

TEST_F(QuotasTest, DeletingAnIndexReleasesWhatNothingElseNeeds) {
  limit(100);
  ASSERT_TRUE(push_image("tagged", {tag("amd64")}));
  push_index({"shared"}, tag("other"));
  const Digest index = push_index({"own", "second", "tagged", "shared"}, tag());
  ASSERT_TRUE(run(catalog_->delete_manifest(repository(), index)));
  EXPECT_FALSE(has(Digest::of(image("own"))));
  EXPECT_TRUE(has(Digest::of(image("tagged"))) && has(Digest::of(image("shared"))));
  EXPECT_EQ(stored(), 7U);

  EXPECT_TRUE(run(catalog_->delete_manifest(repository(), Digest::of(image("own")))));
  EXPECT_EQ(run(catalog_->delete_manifest(repository(), Digest::of(image("own")))).error().code, Code::kNotFound);
  ASSERT_TRUE(run(catalog::undelete(*catalog_, repository(), tag())));
  EXPECT_TRUE(has(Digest::of(image("own"))) && has(Digest::of(image("second"))));
}

/// Random pushes and deletes under a quota, in a cluster with a remote that takes deletes.
class ReplicatedQuota : public QuotasTest {
 protected:
  ReplicatedQuota() {
    limit(1'000'000);
    catalog::Policy policy{.quotas = &quotas_};
    policy.remotes = [](const catalog::Change& change) {
      return std::vector<std::string>(change.is_delete ? 1 : 0, "there");
    };
    const auto reader = [this](Repository in, Digest digest) { return read(std::move(in), digest); };
    catalog_ = std::make_unique<catalog::Catalog>(client_, catalog::Bodies{.read = reader}, std::move(policy));
  }

  /// Indexes share platforms, and some are listed by another index.
  void push_random(Rng& rng) {
    const std::uint64_t first = rng.below(6);
    const std::vector<std::string> seeds{std::to_string(first), std::to_string(first + 1 + rng.below(2))};
    const Digest inner = push_index(seeds, tag());
    for (const std::string& seed : seeds) {
      lists_[Digest::of(image(seed))] = {};
      lists_[inner].insert(Digest::of(image(seed)));
    }
    if (rng.chance(0.5)) return;
    const std::string outer = index({inner}, media_type::kOciIndex);
    EXPECT_TRUE(push(outer));
    lists_[Digest::of(outer)] = {inner};
  }

  /// Ends the remote's tasks, and returns the manifests that they name, in their order.
  std::vector<Digest> take_tasks() {
    const metadata::ShardId shard = client_.shards().of(repository());
    const state::ListTasks query{.runnable = false, .kind = state::TaskKind::kReplicateTag, .after = {}};
    const state::TasksAnswer page = run(client_.tasks.list(shard, query)).value();
    std::vector<Digest> told;
    for (const state::Task& task : page.tasks) {
      if (task.row.tag.str().empty()) told.push_back(task.row.manifest);
      EXPECT_TRUE(run(client_.tasks.finish(shard, task.key, task.row.revision)));
    }
    return told;
  }

  std::map<Digest, std::set<Digest>> lists_;  // the remote's manifests, with what each lists
};

TEST_F(ReplicatedQuota, TheRemoteHearsOfEveryDeleteAfterThatOfItsIndexes) {
  Rng rng(1);
  int released = 0;
  for (int step = 0; step < 300; ++step) {
    if (lists_.empty() || rng.chance(0.2)) push_random(rng);
    const Digest victim = std::next(lists_.begin(), static_cast<std::ptrdiff_t>(rng.below(lists_.size())))->first;
    const auto deleted = run(catalog_->delete_manifest(repository(), victim));
    ASSERT_TRUE(deleted || deleted.error().code == Code::kConflict) << step;
    for (const Digest& told : take_tasks()) {
      for (const auto& [manifest, listed] : lists_) ASSERT_FALSE(listed.contains(told)) << step;
      ASSERT_FALSE(has(told)) << step;
      lists_.erase(told);
      released += told == victim ? 0 : 1;
    }
    for (const auto& [manifest, listed] : lists_)
      ASSERT_TRUE(has(manifest)) << "only the remote has it, at step " << step;
  }
  EXPECT_GT(released, 0);
}

TEST_F(QuotasTest, WithoutAQuotaPlatformsOutliveTheirIndex) {
  ASSERT_TRUE(run(catalog_->delete_manifest(repository(), push_index({"a"}, tag()))));
  EXPECT_TRUE(has(Digest::of(image("a"))));
}

TEST_F(QuotasTest, UntaggedBytesAreWhatDeletingThemFrees) {
  push_index({"old", "kept"}, tag());
  push_index({"new", "kept"}, tag());
  const std::uint64_t before = stored();
  EXPECT_EQ(run(upkeep::untagged_bytes(client_, repository(), MonotonicTime::max())).value(), 4U);
  ASSERT_TRUE(run(upkeep::delete_untagged(*catalog_, repository(), [](const Digest&) { return Result<>(); })));
  EXPECT_EQ(stored(), before - 4);
}

TEST_F(QuotasTest, ASignatureGoesWithItsUntaggedImage) {
  const auto sign = [&](const std::string& seed, const Digest& subject) {
    push_image_blobs(seed);
    std::string body = image(seed);
    body.insert(1, fmt::format(R"("subject":{},)", metadata::test::descriptor(subject, media_type::kOciManifest)));
    EXPECT_TRUE(push(body, repository(), {}));
    return Digest::of(body);
  };
  const Digest old = push_index({"old"}, tag());
  const Digest signature = sign("of the platform", Digest::of(image("old")));
  sign("of the tagged index", push_index({"new"}, tag()));
  const auto going = run(upkeep::find_untagged(client_, repository(), metadata::Read::kLinearizable)).value().value();
  EXPECT_EQ(going.images, std::vector{old});
  EXPECT_EQ(going.manifests, (std::set{old, Digest::of(image("old")), signature}));
}

TEST_F(QuotasTest, OneRepositoryPaysForAnUnreferencedBlob) {
  using Bytes = std::map<std::string, std::uint64_t>;
  const Digest blob = push_blob("layer");
  ASSERT_TRUE(run(client_.blobs.arrive(blob, client_.new_mark(), repository(), {.is_charged = true})));
  EXPECT_EQ(garbage(), (Bytes{{"team/a", 1}}));
  const state::RefName ref{repository("other/b"), Digest::of("manifest"), client_.new_push({})};
  ASSERT_TRUE(run(client_.propose(state::AddRef{blob, ref})));
  EXPECT_EQ(garbage(), Bytes());
  ASSERT_TRUE(run(client_.blobs.unref(blob, ref)));
  EXPECT_EQ(garbage(), (Bytes{{"other/b", 1}}));
  ASSERT_TRUE(run(client_.propose(state::Disown{blob, ref.repository})));
  EXPECT_EQ(garbage(), (Bytes{{"team/a", 1}}));
  EXPECT_FALSE(run(client_.propose(state::Disown{blob, repository()})).value().done()) << "nobody else has it";
}

TEST(QuotaRules, UnreferencedBytesHaveABoundThatShrinksBeyondTheQuota) {
  constexpr std::uint64_t kMb = 1 << 20;
  const struct {
    std::uint64_t stored, unreferenced, open_elsewhere;
    bool is_document, is_allowed;
  } rows[] = {{0, 20, 0, false, true},   {0, 21, 0, false, false}, {0, 11, 10, false, false}, {15, 15, 0, false, true},
              {15, 16, 0, false, false}, {90, 21, 0, true, true},  {90, 22, 0, true, false}};
  for (const auto& [stored, unreferenced, elsewhere, is_document, is_allowed] : rows) {
    const TeamBytes team{.pattern = "t/**",
                         .limit = 10 * kMb,
                         .stored = stored * kMb,
                         .unreferenced = unreferenced * kMb,
                         .open_elsewhere = elsewhere * kMb};
    EXPECT_EQ(check_unreferenced(team, 100, is_document).has_value(), is_allowed) << stored << " " << unreferenced;
  }
}

}  // namespace
}  // namespace kraken::teams

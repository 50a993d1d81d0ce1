// The client, the one manifest push and the sweeper, on a port that is one state machine in memory.

#include "src/node/metadata/client.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>

#include "src/base/rng.h"
#include "src/node/catalog/catalog.h"
#include "src/node/catalog/manifest_push.h"
#include "src/node/metadata/ref_sweeper.h"
#include "tests/unit/src/node/metadata/fake_port.h"
#include "tests/support/spawn.h"

namespace kraken::metadata::test {
namespace {

using namespace std::chrono_literals;
using state::TaskKind;

Digest digest(int i) { return Digest::of("blob " + std::to_string(i)); }
Repository app(std::string_view name = "library/app") { return Repository::parse(name).value(); }
TagName tagged(std::string_view name = "v1") { return TagName::parse(name).value(); }
Holder holder(int i) {
  StoreId::Raw raw{};
  raw[0] = static_cast<std::uint8_t>(i);
  return {StoreId(raw), "origin" + std::to_string(i), false};
}

class MetadataClient : public testing::Test {
 protected:
  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::run_to_end(loop_, std::move(task));
  }

  MetaInfo metainfo(const Digest& of, std::uint64_t piece_length = 4) {
    MetaInfo info;
    info.digest = of;
    info.length = 8;
    info.piece_length = piece_length;
    info.piece_sums.resize(8 / piece_length, 7);
    return info;
  }

  Result<BlobCommitted> push_blob(const Digest& of, std::uint64_t piece_length = 4, std::optional<Repository> into = std::nullopt) {
    const PushId mark = client.new_mark();
    const auto row = run(client.blobs.arrive(of, mark, std::move(into)));
    if (!row) return std::unexpected(row.error());
    state::Commit commit;
    commit.digest = of;
    commit.push = mark;
    commit.generation = row->generation;
    commit.holders = {holder(1), holder(2)};
    commit.metainfo = metainfo(of, piece_length);
    commit.owners = 2;
    return run(client.blobs.commit(std::move(commit)));
  }

  catalog::ManifestPush image(std::vector<TagName> tags = {tagged()}) {
    catalog::ManifestPush push;
    push.repository = app();
    push.manifest = digest(0);
    push.media_type = "application/vnd.oci.image.manifest.v1+json";
    push.size = 8;
    push.references = {digest(1), digest(2), digest(3)};
    push.tags = std::move(tags);
    return push;
  }
  void push_blobs() {
    for (int i = 0; i < 4; ++i) ASSERT_TRUE(push_blob(digest(i)));
  }
  catalog::Written push_image(catalog::ManifestPush push) { return run(catalog.put(std::move(push))).value(); }

  /// Every task of every shard.
  std::vector<std::pair<ShardId, state::Task>> tasks(std::optional<TaskKind> kind, bool runnable = false) {
    std::vector<std::pair<ShardId, state::Task>> all;
    for (std::uint32_t i = 0; i < client.shards().count(); ++i) {
      const ShardId shard = client.shards().at(i);
      const auto answer = run(client.tasks.list(shard, {runnable, kind, {}, 100})).value();
      for (const state::Task& task : answer.tasks) all.emplace_back(shard, task);
    }
    return all;
  }
  std::size_t refs() const { return port.rows().rows(kv::Family::kRef).size(); }

  boost::asio::io_context loop_;
  FakePort port{Shards::make(8).value()};
  std::uint64_t random_ = 0;
  Client client{port, port.shards(), port.blocks, {.random = [this] { return ++random_; }}};
  catalog::Catalog catalog{client};
};

TEST_F(MetadataClient, ABlobThatWasPushedIsFoundWithItsMetainfo) {
  ASSERT_TRUE(push_blob(digest(1)));
  const auto found = run(client.blobs.get(digest(1), true)).value();
  EXPECT_TRUE(found.readable());
  EXPECT_EQ(found.row->holders.size(), 2u);
  EXPECT_EQ(found.metainfo, metainfo(digest(1)));
  EXPECT_EQ(run(client.blobs.get_metainfo(digest(1))).value(), metainfo(digest(1)));
  EXPECT_FALSE(run(client.blobs.get(digest(2))).value().row);
  EXPECT_EQ(run(client.blobs.get_metainfo(digest(2))).error().code, Code::kNotFound);
}

TEST_F(MetadataClient, ANewManifestIsStoredThoughTheRecentTimeHasBecomeTooOld) {
  Client dated{port, port.shards(), port.blocks, {.clock = &system_clock()}};
  catalog::Catalog own{dated};
  const ShardId shard = dated.shards().of(app());
  push_blobs();
  EXPECT_FALSE(dated.recent_time(shard));
  const Duration seen = run(dated.tick(shard)).value();
  port.advance(2h);
  EXPECT_EQ(dated.recent_time(shard), seen);
  catalog::ManifestPush push = image();
  push.is_new = true;
  EXPECT_EQ(run(catalog::push_manifest(own, push)).value().what, catalog::Written::What::kStored);
  EXPECT_GE(dated.recent_time(shard), seen + 2h);
}

TEST_F(MetadataClient, TheLoserOfAMetainfoRaceTakesTheWinners) {
  ASSERT_TRUE(push_blob(digest(1), 4));
  const auto second = push_blob(digest(1), 8);
  ASSERT_TRUE(second);
  EXPECT_EQ(second->metainfo, metainfo(digest(1), 4));
}

TEST_F(MetadataClient, ABlobOfTooManyPiecesIsTooLarge) {
  const PushId mark = client.new_mark();
  state::Commit commit;
  commit.digest = digest(1);
  commit.push = mark;
  commit.generation = run(client.blobs.arrive(digest(1), mark)).value().generation;
  commit.holders = {holder(1)};
  commit.metainfo = metainfo(digest(1));
  commit.metainfo.length = kPiecesMax + 1;
  commit.metainfo.piece_length = 1;
  commit.metainfo.piece_sums.resize(kPiecesMax + 1);
  EXPECT_EQ(run(client.blobs.commit(std::move(commit))).error().code, Code::kTooLarge);
}

TEST_F(MetadataClient, TouchRenewsACondemnedBlob) {
  ASSERT_TRUE(push_blob(digest(1), 4, app()));
  port.advance(state::kMarkTime);
  ASSERT_EQ(run(client.blobs.collect(tasks(TaskKind::kCollect).at(0).second)).value().value().state, BlobState::kCondemned);
  EXPECT_EQ(run(client.blobs.touch(digest(1))).value().state, BlobState::kLive);
  EXPECT_EQ(run(client.blobs.get(digest(1))).value().row->state, BlobState::kLive);
  EXPECT_EQ(run(client.blobs.touch(digest(2))).error().code, Code::kNotFound);
  ASSERT_TRUE(run(client.blobs.arrive(digest(2), client.new_mark())));
  EXPECT_EQ(run(client.blobs.touch(digest(2))).error().code, Code::kNotFound) << "it only arrives";
}

TEST_F(MetadataClient, HoldersEnterAndLeave) {
  ASSERT_TRUE(push_blob(digest(1)));
  const std::uint64_t generation = run(client.blobs.get(digest(1))).value().row->generation;
  EXPECT_EQ(run(client.blobs.enter(digest(1), holder(3), generation)).value().holders.size(), 3u);
  const auto left = run(client.blobs.leave(digest(1), holder(3).store, generation, {holder(1).store, holder(2).store}));
  EXPECT_EQ(left->holders.size(), 2u);
  EXPECT_EQ(run(client.blobs.enter(digest(1), holder(3), generation)).error().code, Code::kConflict);
  EXPECT_EQ(run(client.blobs.enter(digest(9), holder(3), generation)).error().code, Code::kNotFound);
}

TEST_F(MetadataClient, DeleteOfABlobIsRefusedWhileItIsHeld) {
  ASSERT_TRUE(push_blob(digest(1)));
  EXPECT_EQ(run(client.blobs.remove(digest(1))).error().code, Code::kConflict);
  port.advance(state::kMarkTime);
  ASSERT_TRUE(run(client.blobs.collect(tasks(TaskKind::kCollect).at(0).second))) << "which ends the mark";
  EXPECT_TRUE(run(client.blobs.remove(digest(1))));
  EXPECT_EQ(run(client.blobs.remove(digest(1))).error().code, Code::kNotFound);
}

TEST_F(MetadataClient, AManifestPushIsVisibleWithItsTag) {
  push_blobs();
  const catalog::Written pushed = push_image(image());
  EXPECT_EQ(pushed.what, catalog::Written::What::kStored);
  EXPECT_EQ(pushed.tag->digest, digest(0));
  EXPECT_EQ(run(client.tags.get(app(), tagged())).value().row, pushed.tag);
  const auto manifest = run(client.manifests.get(app(), digest(0))).value();
  EXPECT_EQ(manifest.row->references.size(), 3u);
  EXPECT_EQ(refs(), 4u) << "three blobs and the manifest's own";
}

TEST_F(MetadataClient, MissingReferencesAreListedAndNothingIsVisible) {
  ASSERT_TRUE(push_blob(digest(0)));
  ASSERT_TRUE(push_blob(digest(2)));
  ASSERT_TRUE(run(client.blobs.arrive(digest(3), client.new_mark())));
  const catalog::Written pushed = push_image(image());
  EXPECT_EQ(pushed.what, catalog::Written::What::kReferencesMissing);
  EXPECT_EQ(pushed.missing, (std::vector<DigestName>{digest(1), digest(3)}));
  EXPECT_FALSE(run(client.tags.get(app(), tagged())).value().row);
}

TEST_F(MetadataClient, NamingAManifestThatIsThereIsOneProposal) {
  push_blobs();
  ASSERT_EQ(push_image(image()).what, catalog::Written::What::kStored);
  const std::uint64_t before = port.proposals();
  const catalog::Written pushed = push_image(image({tagged("latest")}));
  EXPECT_EQ(pushed.what, catalog::Written::What::kStored);
  EXPECT_EQ(port.proposals() - before, 1u);
  EXPECT_EQ(refs(), 4u);
}

TEST_F(MetadataClient, APushByDigestAloneThatIsThereOnlyRenewsItsPushTime) {
  push_blobs();
  ASSERT_EQ(push_image(image()).what, catalog::Written::What::kStored);
  const std::uint64_t before = port.proposals();
  catalog::ManifestPush again = image({});
  again.provenance = Provenance{Origin::kPushed, 1000};
  EXPECT_EQ(push_image(again).what, catalog::Written::What::kStored);
  EXPECT_EQ(port.proposals() - before, 1u);
  EXPECT_EQ(refs(), 4u);
  EXPECT_EQ(run(client.manifests.get(app(), digest(0))).value().row->provenance.time_ms, 1000u);
  catalog::ManifestPush other = image({});
  other.repository = app("library/other");
  EXPECT_EQ(push_image(other).what, catalog::Written::What::kStored);
  EXPECT_TRUE(run(client.manifests.get(other.repository, digest(0))).value().row);
}

TEST_F(MetadataClient, ATagOfAnyBlobBecomesAManifestWhenThatIsPushed) {
  push_blobs();
  catalog::ManifestPush any = image();
  any.media_type.clear();
  any.references.clear();
  EXPECT_EQ(push_image(any).what, catalog::Written::What::kStored);
  EXPECT_TRUE(run(client.manifests.get(app(), digest(0))).value().row->opaque());
  EXPECT_EQ(refs(), 1u);
  EXPECT_EQ(push_image(image()).what, catalog::Written::What::kStored);
  EXPECT_FALSE(run(client.manifests.get(app(), digest(0))).value().row->opaque());
  EXPECT_EQ(refs(), 5u) << "the first one's reference goes with its task";
  ASSERT_EQ(tasks(TaskKind::kRemoveRefs).size(), 1u);
  EXPECT_EQ(run(remove_refs(client, tasks(TaskKind::kRemoveRefs)[0].second)).value(), Swept::kRemoved);
  EXPECT_EQ(refs(), 4u);
  EXPECT_TRUE(tasks(TaskKind::kRemoveRefs).empty());
}

TEST_F(MetadataClient, TheLoserOfACompareAndSwapGetsTheWinner) {
  push_blobs();
  const catalog::Written first = push_image(image());
  catalog::ManifestPush again = image();
  again.expect = Expectation::absent();
  catalog::Written lost = push_image(again);
  EXPECT_EQ(lost.what, catalog::Written::What::kConflict);
  EXPECT_EQ(lost.tag, first.tag);
  again.expect = Expectation::at(first.tag->revision);
  EXPECT_EQ(push_image(again).what, catalog::Written::What::kStored);
  lost = push_image(again);
  EXPECT_EQ(lost.what, catalog::Written::What::kConflict);
  const auto removed = run(catalog.delete_tag(app(), tagged(), Expectation::at(first.tag->revision))).value();
  EXPECT_TRUE(removed.lost());
  EXPECT_EQ(removed.tag, lost.tag);
}

TEST_F(MetadataClient, WhoMayOnlyAddTagsMovesNone) {
  push_blobs();
  ASSERT_EQ(push_image(image()).what, catalog::Written::What::kStored);
  catalog::ManifestPush other = image({tagged("new"), tagged()});
  other.manifest = digest(1);
  other.references = {digest(2)};
  other.keep = true;
  for (const bool has_row : {false, true}) {  // a row is tagged by another command
    const auto refused = run(catalog.put(other));
    ASSERT_FALSE(refused) << has_row;
    EXPECT_EQ(refused.error().code, Code::kDenied);
    EXPECT_EQ(refused.error().detail, "library/app:v1 already exists, and you do not have permission to overwrite tags");
    EXPECT_FALSE(run(client.tags.get(app(), tagged("new"))).value().row);
    catalog::ManifestPush untagged = other;
    untagged.tags.clear();
    ASSERT_TRUE(run(catalog.put(untagged)));
  }
  catalog::ManifestPush again = image({tagged(), tagged("new")});
  again.keep = true;
  EXPECT_EQ(push_image(again).what, catalog::Written::What::kStored);
}

// The state machine knows neither of these two, so it answers kMalformed to those that reach it.
struct NewCommand {
  static constexpr state::Wire kWire{.type = 200, .name = "new_command", .is_new = true};
  Digest blob;
  auto fields(this auto& s) { return std::tie(s.blob); }
  state::ShardKey shard_key() const { return blob; }
};

struct ExtendedCommand {
  static constexpr state::Wire kWire{.type = 201, .name = "extended_command"};
  Digest blob;
  bool released_field = false;
  bool new_field = false;
  auto fields(this auto& s) { return std::tie(s.blob); }
  auto extensions(this auto& s) {
    return std::tuple(state::Extension{.field = s.released_field}, state::Extension{.field = s.new_field, .is_new = true});
  }
  state::ShardKey shard_key() const { return blob; }
};

TEST_F(MetadataClient, ProposesNothingNewUntilTheUpgradeIsFinished) {
  FakeCluster cluster;
  cluster.is_upgraded = false;
  Client gated{port, port.shards(), port.blocks, {.cluster = &cluster}};
  EXPECT_FALSE(gated.is_upgrade_finished());
  EXPECT_TRUE(client.is_upgrade_finished());
  EXPECT_TRUE(run(gated.propose(ExtendedCommand{digest(1), false, false})));
  EXPECT_TRUE(run(gated.propose(ExtendedCommand{digest(1), true, false})));
  EXPECT_EQ(port.proposals(), 2u);

  const auto waits = [&](const auto& command) {
    cluster.is_upgraded = false;
    const auto before = port.proposals();
    for (const auto& refused : {run(gated.propose(command)), run(gated.propose_to(port.shards().of(digest(1)), command))}) {
      ASSERT_FALSE(refused) << command.kWire.name;
      EXPECT_EQ(refused.error().code, Code::kUnavailable);
      EXPECT_TRUE(refused.error().detail.contains(command.kWire.name)) << refused.error().detail;
      EXPECT_TRUE(refused.error().detail.contains("`kraken rollout finish`")) << refused.error().detail;
    }
    EXPECT_EQ(port.proposals(), before);
    cluster.is_upgraded = true;
    EXPECT_TRUE(run(gated.propose(command)));
    EXPECT_EQ(port.proposals(), before + 1);
  };
  waits(NewCommand{digest(1)});
  waits(ExtendedCommand{digest(1), false, true});
}

TEST_F(MetadataClient, ProposesNothingWhileItMayNotButStillReads) {
  FakeCluster cluster;
  cluster.proposals = fail(Code::kUnavailable, "not yet");
  cluster.is_upgraded = false;
  Client gated{port, port.shards(), port.blocks, {.cluster = &cluster}};
  const ShardId shard = gated.shards().at(0);
  for (const auto& refused : {run(gated.propose_to(shard, state::Tick{})), run(gated.propose(NewCommand{digest(1)}))}) {
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, Code::kUnavailable);
    EXPECT_EQ(refused.error().detail, "not yet");
  }
  EXPECT_EQ(port.proposals(), 0u);
  EXPECT_TRUE(run(gated.tags.get(app(), tagged())));
  cluster.proposals = Result<>();
  EXPECT_TRUE(run(gated.tick(shard)));
  EXPECT_EQ(port.proposals(), 1u);
}

TEST_F(MetadataClient, AProtectedTagNeitherMovesNorGoes) {
  push_blobs();
  catalog::Policy policy;
  policy.protects = [](const Repository&, const std::optional<TagName>& name) {
    const bool is = !name || name->str().starts_with("v");
    return catalog::Protection{.from_overwrite = is, .from_delete = is};
  };
  catalog::Catalog guarded(client, {}, policy);
  const auto push = [&](int manifest, std::vector<TagName> tags) {
    catalog::ManifestPush one = image(std::move(tags));
    one.manifest = digest(manifest);
    one.references.clear();
    return run(guarded.put(one));
  };
  ASSERT_TRUE(push(1, {tagged("v1"), tagged("latest")}));
  ASSERT_TRUE(push(1, {tagged("v1"), tagged("latest")})) << "the same again";
  EXPECT_EQ(push(2, {tagged("latest"), tagged("v1")}).error().detail, "library/app:v1 is protected and cannot be changed");
  EXPECT_EQ(run(guarded.delete_tag(app(), tagged("v1"))).error().code, Code::kDenied);
  EXPECT_EQ(run(guarded.delete_tag(app(), tagged("v2"))).error().code, Code::kNotFound);
  EXPECT_EQ(run(guarded.delete_manifest(app(), digest(1))).error().code, Code::kDenied);
  ASSERT_TRUE(push(2, {tagged("latest")}));
  EXPECT_EQ(run(guarded.delete_manifest(app(), digest(2))).value(), 1U);
  EXPECT_EQ(run(client.tags.get(app(), tagged("v1"))).value().row->digest, digest(1));
}

TEST_F(MetadataClient, APushThatTookTooLongBeginsAgainWithANewPushId) {
  push_blobs();
  bool slow = true;
  port.before([&](ShardId, const std::string& bytes) -> Result<> {
    const auto command = state::decode_command(bytes);
    // Just before the first put the hour passes.
    if (std::holds_alternative<state::PutManifest>(*command) && std::exchange(slow, false))
      port.advance(state::kPushIdLimit);
    return {};
  });
  EXPECT_EQ(push_image(image()).what, catalog::Written::What::kStored);
  EXPECT_EQ(refs(), 8u) << "of two push ids";
  // The sweeper takes the first one's.
  port.advance(state::kPushIdLimit);
  int kept = 0;
  int removed = 0;
  for (const auto& [shard, task] : tasks(TaskKind::kVerifyRef, true)) {
    const Swept swept = run(verify_ref(client, task)).value();
    kept += swept == Swept::kKept ? 1 : 0;
    removed += swept == Swept::kRemoved ? 1 : 0;
  }
  EXPECT_EQ(kept, 4);
  EXPECT_EQ(removed, 4);
  EXPECT_EQ(refs(), 4u);
  EXPECT_TRUE(tasks(TaskKind::kVerifyRef).empty());
}

TEST_F(MetadataClient, AQuietRepositoryDoesNotMakeAPushTooOld) {
  push_blobs();
  ASSERT_EQ(push_image(image()).what, catalog::Written::What::kStored);
  port.advance(5h);
  catalog::ManifestPush next = image({tagged("v2")});
  next.manifest = digest(3);
  next.references = {digest(1)};
  const std::uint64_t before = port.proposals();
  EXPECT_EQ(push_image(next).what, catalog::Written::What::kStored);
  EXPECT_EQ(port.proposals() - before, 4u) << "the look, two references, the put";
}

TEST_F(MetadataClient, AReferenceThatCannotBeAddedMakesThePushUnavailable) {
  push_blobs();
  int references = 0;
  port.before([&](ShardId, const std::string& bytes) -> Result<> {
    const auto command = state::decode_command(bytes);
    if (std::holds_alternative<state::AddRef>(*command) && ++references == 3)
      return fail(Code::kOutcomeUnknown, "no answer");
    return {};
  });
  EXPECT_EQ(run(catalog.put(image())).error().code, Code::kUnavailable);
  EXPECT_FALSE(run(client.tags.get(app(), tagged())).value().row);
}

TEST_F(MetadataClient, APutWhoseAnswerIsLostIsAnUnknownOutcome) {
  push_blobs();
  port.before([&](ShardId, const std::string& bytes) -> Result<> {
    const auto command = state::decode_command(bytes);
    if (std::holds_alternative<state::PutManifest>(*command)) port.lose_next_answer();
    return {};
  });
  EXPECT_EQ(run(catalog.put(image())).error().code, Code::kOutcomeUnknown);
  EXPECT_TRUE(run(client.tags.get(app(), tagged())).value().row) << "it did happen";
}

TEST_F(MetadataClient, AVerifyTaskWaitsForTheLimit) {
  push_blobs();
  const PushId dead = client.new_push(port.now());
  ASSERT_TRUE(run(client.propose(state::AddRef{digest(1), {app(), digest(0), dead}})).value().done());
  port.advance(state::kPushIdLimit - 10min);
  ASSERT_EQ(tasks(TaskKind::kVerifyRef).size(), 1u);
  EXPECT_EQ(run(verify_ref(client, tasks(TaskKind::kVerifyRef)[0].second)).value(), Swept::kLater);
  EXPECT_EQ(refs(), 1u);
  const auto waiting = tasks(TaskKind::kVerifyRef);
  ASSERT_EQ(waiting.size(), 1u);
  EXPECT_EQ(waiting[0].second.key.due, port.now() + 10min);
  port.advance(10min);
  EXPECT_EQ(run(verify_ref(client, waiting[0].second)).value(), Swept::kRemoved);
  EXPECT_EQ(refs(), 0u);
}

TEST_F(MetadataClient, ADeletedManifestLosesItsTagsAndItsReferences) {
  push_blobs();
  ASSERT_EQ(push_image(image({tagged("v1"), tagged("v2")})).what, catalog::Written::What::kStored);
  EXPECT_EQ(run(catalog.delete_manifest(app(), digest(0))).value(), 2u);
  EXPECT_FALSE(run(client.tags.get(app(), tagged("v2"))).value().row);
  EXPECT_EQ(run(catalog.delete_manifest(app(), digest(0))).error().code, Code::kNotFound);
  for (const auto& [shard, task] : tasks(TaskKind::kRemoveRefs)) EXPECT_TRUE(run(remove_refs(client, task)));
  EXPECT_EQ(refs(), 0u);
  EXPECT_EQ(tasks(TaskKind::kForgetTag).size(), 2u);
  EXPECT_EQ(tasks(std::nullopt).size(), tasks(TaskKind::kCollect).size() + 2);
  for (const auto& [shard, task] : tasks(TaskKind::kCollect)) EXPECT_EQ(task.key.due, port.now() + state::kHold);
}

TEST_F(MetadataClient, ATombstoneIsNoTagAndMustNotBeReadThrough) {
  push_blobs();
  ASSERT_EQ(push_image(image()).what, catalog::Written::What::kStored);
  catalog::Catalog backed(client, {}, {.backing = [](const Repository&, const std::optional<TagName>&) { return catalog::Backing{.hides = true}; }});
  EXPECT_FALSE(run(backed.delete_tag(app(), tagged())).value().lost());
  const auto found = run(client.tags.get(app(), tagged())).value();
  EXPECT_FALSE(found.row);
  EXPECT_TRUE(found.tombstone);
  EXPECT_EQ(run(catalog.delete_tag(app(), tagged())).error().code, Code::kNotFound);
}

TEST_F(MetadataClient, RepositoriesOfAllShardsAreOneSortedList) {
  ASSERT_TRUE(push_blob(digest(0)));
  std::vector<std::string> all;
  for (int i = 0; i < 40; ++i) {
    catalog::ManifestPush push = image();
    push.repository = app("app" + std::to_string(i));
    push.references.clear();
    ASSERT_EQ(push_image(push).what, catalog::Written::What::kStored);
    all.push_back(push.repository.str());
  }
  std::ranges::sort(all);
  std::vector<std::string> seen;
  for (;;) {
    const auto page = run(client.tags.list_repositories(seen.empty() ? "" : seen.back(), 7)).value();
    for (const Repository& name : page.repositories) seen.push_back(name.str());
    EXPECT_LE(page.repositories.size(), 7u);
    if (!page.more) break;
  }
  EXPECT_EQ(seen, all);
  port.set_down(true);
  EXPECT_EQ(run(client.tags.list_repositories("", 7)).error().code, Code::kUnavailable);
}

TEST_F(MetadataClient, TasksAreClaimedPutOffAndEnded) {
  state::TaskRow row;
  row.kind = TaskKind::kCopy;
  row.digest = digest(1);
  const ShardId shard = client.shards().of(digest(1));
  ASSERT_TRUE(run(client.tasks.add(shard, row)));
  const auto listed = run(client.tasks.list(shard, {})).value();
  ASSERT_EQ(listed.tasks.size(), 1u);
  const auto& task = listed.tasks[0];
  const auto claimed = run(client.tasks.claim(shard, task.key, task.row.revision, "origin1", 1min));
  ASSERT_TRUE(claimed);
  EXPECT_EQ(run(client.tasks.claim(shard, task.key, task.row.revision, "origin2", 1min)).error().code, Code::kConflict);
  ASSERT_TRUE(run(client.tasks.postpone(shard, task.key, claimed->row.revision, 1min, "disk full")));
  EXPECT_TRUE(run(client.tasks.list(shard, {})).value().tasks.empty());
  port.advance(1min);
  const auto again = run(client.tasks.list(shard, {})).value().tasks.at(0);
  EXPECT_EQ(again.row.error, "disk full");
  EXPECT_TRUE(run(client.tasks.finish(shard, again.key, again.row.revision)));
  EXPECT_EQ(run(client.tasks.finish(shard, again.key, again.row.revision)).error().code, Code::kNotFound);
}

TEST_F(MetadataClient, PeersAreAnnouncedAndListed) {
  state::PeerBatch batch;
  batch.records.push_back({InfoHash(), PeerId(), "10.0.0.1", 16001, true, 1h});
  const ShardId shard = client.shards().at(3);
  ASSERT_TRUE(run(client.announce(shard, batch)));
  EXPECT_EQ(run(client.list_peers(shard, {})).value().peers.size(), 1u);
  port.advance(1h);
  EXPECT_TRUE(run(client.list_peers(shard, {})).value().peers.empty());
}

TEST_F(MetadataClient, APortThatFailsIsHeardAsIs) {
  port.fail_next(Code::kOverloaded);
  EXPECT_EQ(run(client.blobs.arrive(digest(1), client.new_mark())).error().code, Code::kOverloaded);
  port.set_down(true);
  EXPECT_EQ(run(client.tags.get(app(), tagged())).error().code, Code::kUnavailable);
  port.set_down(false);
  EXPECT_EQ(run(client.tick(client.shards().at(0))).value(), port.now());
  EXPECT_EQ(run(client.time(client.shards().at(0))).value(), port.now());
}

// Answers that are no answers.
class Garbage final : public Port {
 public:
  net::Task<std::string> propose(ShardId, std::string, Duration) override { co_return answer; }
  net::Task<std::string> query(ShardId, std::string, Read, Duration) override { co_return answer; }
  net::Task<StaleAnswer> query_stale(ShardId, std::string, Duration) override { co_return StaleAnswer{answer, 0, {}}; }
  std::string answer;
};

TEST_F(MetadataClient, GarbageFromAnotherNodeIsAnError) {
  Garbage garbage;
  Client confused(garbage, Shards(), port.blocks);
  for (const std::string& bytes :
       {std::string(), std::string("\x01"), state::encode(state::Answer(state::TimeAnswer{}))}) {
    garbage.answer = bytes;
    EXPECT_EQ(run(confused.tags.get(app(), tagged())).error().code, Code::kCorrupt);
    EXPECT_EQ(run(confused.tags.get_stale(app(), tagged())).error().code, Code::kCorrupt);
    EXPECT_FALSE(run(confused.blobs.arrive(digest(1), confused.new_mark())));
  }
}

}  // namespace
}  // namespace kraken::metadata::test

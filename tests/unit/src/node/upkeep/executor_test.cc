#include "src/node/upkeep/executor.h"

#include <algorithm>
#include <atomic>
#include <set>

#include "tests/unit/src/node/blobs/cluster.h"

namespace kraken::upkeep {
namespace {

using blobs::test::Cluster;
using blobs::test::pattern;
using metadata::ShardId;

class ExecutorTest : public ::testing::Test {
 protected:
  void SetUp() override {
    Options options;
    options.look_interval = std::chrono::milliseconds(50);
    options.probe_interval = std::chrono::milliseconds(20);
    options.backoff_min = std::chrono::milliseconds(10);
    options.backoff_max = std::chrono::milliseconds(100);
    executor_ = std::make_unique<Executor>(options, cluster_.metadata(), cluster_.service(0), leadership_, workers_, cluster_.loops().at(0));
    workers_.start();
  }
  void TearDown() override { workers_.stop(); }

  /// Without the one that each push leaves, to look a day later whether anything needs the blob.
  std::size_t tasks(const Digest& digest) {
    const auto all = cluster_.run(cluster_.metadata().tasks.list(shard(digest), {.runnable = false, .kind = {}, .after = {}})).value().tasks;
    return static_cast<std::size_t>(std::ranges::count_if(all, [](const auto& task) { return task.row.kind != metadata::state::TaskKind::kCollect; }));
  }
  ShardId shard(const Digest& digest) { return cluster_.port().shards().of(digest); }

  net::Workers workers_;
  jobs::Leadership leadership_;
  Cluster cluster_{3};
  std::unique_ptr<Executor> executor_;
};

TEST_F(ExecutorTest, AnOwnerThatWasDownGetsItsCopyWhenItReturns) {
  const std::string content = pattern(500000);
  const Digest digest = Digest::of(content);
  cluster_.set_down(2, true);
  ASSERT_TRUE(cluster_.push(0, content));
  ASSERT_EQ(tasks(digest), 1U);
  leadership_.set(shard(digest), true);
  const std::uint64_t before = cluster_.port().proposals();
  const std::uint64_t reads = cluster_.port().queries();
  ASSERT_TRUE(Cluster::eventually([&] { return cluster_.port().queries() > reads + 20; }));
  EXPECT_EQ(cluster_.port().proposals(), before);  // waiting for it costs the log nothing
  cluster_.set_down(2, false);
  EXPECT_TRUE(Cluster::eventually([&] { return tasks(digest) == 0; }));
  EXPECT_TRUE(cluster_.holds(2, digest));
  EXPECT_EQ(cluster_.record(digest).row->holders.size(), 3U);
}

TEST_F(ExecutorTest, ALedShardIsReadAtOnceWhenItIsWoken) {
  const std::string content = pattern(1000);
  const Digest digest = Digest::of(content);
  leadership_.set(shard(digest), true);
  cluster_.set_down(1, true);
  ASSERT_TRUE(cluster_.push(0, content));
  cluster_.set_down(1, false);
  executor_->wake(shard(digest));
  EXPECT_TRUE(Cluster::eventually([&] { return cluster_.holds(1, digest) && tasks(digest) == 0; }));
}

TEST_F(ExecutorTest, WhoeverEndsMakesRoomForTheNextAtOnceThoughItRunsAgainLater) {
  Options options;
  options.look_interval = std::chrono::hours(1);
  net::Workers workers;
  jobs::Leadership leadership;
  Executor executor(options, cluster_.metadata(), cluster_.service(0), leadership, workers, cluster_.loops().at(0));
  std::atomic<int> ran = 0;
  const auto run = [&ran](Due) -> net::Task<std::optional<Duration>> {
    ++ran;
    co_return std::chrono::hours(1);
  };
  executor.add(metadata::state::TaskKind::kWriteBackBlob, 1, run);
  metadata::state::TaskRow task;
  task.kind = metadata::state::TaskKind::kWriteBackBlob;
  task.digest = Digest::of("some blob");
  for (int i = 0; i < 5; ++i) {
    const auto added = cluster_.run(cluster_.metadata().tasks.add(shard(task.digest), task));
    ASSERT_TRUE(added) << added.error().to_string();
  }
  workers.start();
  leadership.set(shard(task.digest), true);
  EXPECT_TRUE(Cluster::eventually([&] { return ran == 5; }));
  workers.stop();
}

TEST_F(ExecutorTest, WhoeverEndsMakesRoomForTasksOfOtherShardsToo) {
  Options options;
  options.look_interval = std::chrono::hours(1);
  net::Workers workers;
  jobs::Leadership leadership;
  Executor executor(options, cluster_.metadata(), cluster_.service(0), leadership, workers, cluster_.loops().at(0));
  std::atomic<int> ended = 0;
  const auto run = [&](Due due) -> net::Task<std::optional<Duration>> {
    KR_CO_CHECK(co_await cluster_.metadata().tasks.finish(due.shard, due.task.key, due.task.row.revision));
    ++ended;
    co_return std::nullopt;
  };
  executor.add(metadata::state::TaskKind::kWriteBackBlob, 1, run);
  metadata::state::TaskRow task;
  task.kind = metadata::state::TaskKind::kWriteBackBlob;
  constexpr int kTasks = 30;
  std::set<ShardId> shards;
  for (int i = 0; i < kTasks; ++i) {
    task.digest = Digest::of(std::to_string(i));
    shards.insert(shard(task.digest));
    const auto added = cluster_.run(cluster_.metadata().tasks.add(shard(task.digest), task));
    ASSERT_TRUE(added) << added.error().to_string();
  }
  ASSERT_GT(shards.size(), 1U);
  workers.start();
  for (const ShardId led : shards) leadership.set(led, true);
  EXPECT_TRUE(Cluster::eventually([&] { return ended == kTasks; })) << ended;
  workers.stop();
}

TEST_F(ExecutorTest, ShardsOfOtherLeadersAreLeftAlone) {
  const std::string content = pattern(1000);
  const Digest digest = Digest::of(content);
  leadership_.set(shard(digest), true);
  leadership_.set(shard(digest), false);
  cluster_.set_down(1, true);
  ASSERT_TRUE(cluster_.push(0, content));
  cluster_.set_down(1, false);
  executor_->wake(shard(digest));
  workers_.stop();  // whatever it began has ended
  EXPECT_EQ(tasks(digest), 1U);
}

TEST_F(ExecutorTest, ABacklogEndsThoughSomeOfItsEntriesFailAndHoldsUpNoOtherTask) {
  metadata::state::TaskRow task;
  task.kind = metadata::state::TaskKind::kForgetTag;
  task.repository = Repository::parse("library/app").value();
  task.tag = TagName::parse("v1").value();
  const ShardId led = cluster_.port().shards().of(task.repository);
  for (int i = 0; i < 600; ++i) ASSERT_TRUE(cluster_.run(cluster_.metadata().tasks.add(led, task)));
  task.kind = metadata::state::TaskKind::kForgetVersion;
  ASSERT_TRUE(cluster_.run(cluster_.metadata().tasks.add(led, task)));
  std::atomic<bool> has_run = false;
  std::atomic<int> entries = 0;
  cluster_.port().before([&](ShardId, const std::string&) -> Result<> {
    if (!has_run || ++entries % 100 == 0) return fail(Code::kUnavailable, "no quorum");
    return {};
  });
  net::Workers workers;
  jobs::Leadership leadership;
  Executor executor({.look_interval = std::chrono::hours(1), .backoff_min = std::chrono::milliseconds(10)}, cluster_.metadata(), cluster_.service(0), leadership, workers,
                    cluster_.loops().at(0));
  executor.add(task.kind, 1, [&](Due) -> net::Task<std::optional<Duration>> {
    has_run = true;
    co_return std::chrono::hours(1);
  });
  workers.start();
  leadership.set(led, true);
  EXPECT_TRUE(Cluster::eventually([&] { return cluster_.run(cluster_.metadata().tasks.list(led, {})).value().tasks.size() == 1; }));
  workers.stop();
}

TEST(Looks, AreOfAllShardsAtTheSameMoments) {
  using std::chrono::seconds;
  EXPECT_EQ(next_look(seconds(11), seconds(5)), seconds(15));
  EXPECT_EQ(next_look(seconds(14) + Duration(1), seconds(5)), seconds(15));
  EXPECT_EQ(next_look(seconds(15), seconds(5)), seconds(20)) << "never the moment itself";
}

TEST_F(ExecutorTest, AFailedRunIsRepeated) {
  const std::string content = pattern(1000);
  const Digest digest = Digest::of(content);
  cluster_.set_down(2, true);
  ASSERT_TRUE(cluster_.push(0, content));
  std::atomic<int> refused{0};
  cluster_.port().before([&](ShardId, const std::string&) -> Result<> {
    if (refused++ < 3) return fail(Code::kUnavailable, "no quorum");
    return {};
  });
  cluster_.set_down(2, false);
  leadership_.set(shard(digest), true);
  EXPECT_TRUE(Cluster::eventually([&] { return tasks(digest) == 0; }));
  EXPECT_TRUE(cluster_.holds(2, digest));
  EXPECT_GE(refused, 3);
}

TEST_F(ExecutorTest, AReferenceWhosePushNeverEndedIsRemovedAfterItsHour) {
  const std::string content = pattern(1000);
  const Digest digest = Digest::of(content);
  ASSERT_TRUE(cluster_.push(0, content));
  const Repository repository = Repository::parse("library/app").value();
  metadata::state::AddRef command{.digest = digest, .ref = {.repository = repository, .manifest = Digest::of("manifest"), .push = cluster_.metadata().new_push(cluster_.port().now())}};
  const auto added = cluster_.run(cluster_.metadata().propose(command));
  ASSERT_TRUE(added && added->done());
  ASSERT_EQ(tasks(digest), 1U);
  leadership_.set(shard(digest), true);
  EXPECT_EQ(tasks(digest), 1U);
  cluster_.port().advance(std::chrono::hours(2));
  EXPECT_TRUE(Cluster::eventually([&] { return tasks(digest) == 0; }));
}

TEST_F(ExecutorTest, TimeIsMovedForATaskWhoseShardNobodyWritesTo) {
  const Digest digest = Digest::of("x");
  const std::string tick = metadata::state::encode(metadata::state::Command(metadata::state::Tick{}));
  std::atomic<int> ticks{0};
  cluster_.port().before([&](ShardId, const std::string& command) -> Result<> {
    if (command == tick) ++ticks;
    return {};
  });
  metadata::state::TaskRow task;
  task.digest = digest;
  // Later than several looks, each of which finds the time where it was.
  ASSERT_TRUE(cluster_.run(cluster_.metadata().tasks.add(shard(digest), task, std::chrono::milliseconds(400))));
  leadership_.set(shard(digest), true);
  EXPECT_TRUE(Cluster::eventually([&] { return ticks > 0; }));
}

TEST_F(ExecutorTest, ADeletedBlobGoesWithItsFilesWhenNobodyCanStillCountOnIt) {
  const std::string content = pattern(1000);
  const Digest digest = Digest::of(content);
  const Repository repository = Repository::parse("library/app").value();
  ASSERT_TRUE(cluster_.push(0, content));
  ASSERT_TRUE(cluster_.run(cluster_.metadata().blobs.remove_in(repository, digest)));
  EXPECT_EQ(cluster_.run(cluster_.node(1).content->stat(content::Permit::for_preheat(repository), digest)).error().code, Code::kNotFound);
  EXPECT_TRUE(cluster_.run(cluster_.service(1).stored.record(digest, std::nullopt)));
  leadership_.set(shard(digest), true);
  cluster_.port().advance(metadata::state::kMarkTime);
  EXPECT_TRUE(Cluster::eventually([&] { return cluster_.record(digest).row->state == metadata::BlobState::kCondemned; }));
  EXPECT_TRUE(cluster_.holds(1, digest));
  cluster_.port().advance(metadata::state::kGrace);
  EXPECT_TRUE(Cluster::eventually([&] { return !cluster_.record(digest).row; }));
  for (std::size_t node = 0; node < 3; ++node) {
    EXPECT_TRUE(Cluster::eventually([&] { return !cluster_.holds(node, digest); }));
  }
}

}  // namespace
}  // namespace kraken::upkeep

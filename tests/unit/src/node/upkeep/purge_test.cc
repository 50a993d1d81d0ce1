#include "src/node/upkeep/purge.h"

#include <gmock/gmock.h>

#include "src/node/blobs/backends/backend_cache.h"
#include "tests/unit/src/node/blobs/cluster.h"
#include "tests/unit/storage/backend/testfs_server.h"

namespace kraken::upkeep {
namespace {

std::vector<std::string> foreign_backends() {
  std::vector<std::string> texts;
  for (const RaisedProblem& problem : raised_problems())
    if (problem.subject.name == kBackendOwnership) texts.push_back(problem.text);
  return texts;
}

class PurgeTest : public ::testing::Test {
 protected:
  using Cluster = blobs::test::Cluster;
  static constexpr const char* kName = "~store";
  static constexpr Duration kLate = std::chrono::hours(1);

  void SetUp() override {
    auto config = store_.config();
    config.backends.front().purges = true;
    backends_ = backend::Backends::make(config, cluster_.http(), store_.pool());
    purge_.add_to(executor_);
    workers_.start();
    leadership_.set(metadata_.shards().of(digest_), true);
  }
  void TearDown() override { workers_.stop(); }

  void put(const std::string& name, const std::string& value) {
    const backend::Place& place = *backends_.named(kName);
    ASSERT_TRUE(cluster_.run(place.backend->put(place.layout.root() + name, value)));
  }
  Result<> write_back() { return cluster_.run(cluster_.service(0).cache.write_back(digest_, kName)); }
  std::filesystem::path object() const { return store_.folder() / backends_.named(kName)->layout.blob("", digest_); }
  std::optional<metadata::state::TaskKey> task() {
    return cluster_.run(metadata_.blobs.get_purge(digest_, kName)).value();
  }

  /// Pushes the blob, writes it back and collects it; until the backend's delete is over, if there is one.
  void come_and_go() {
    ASSERT_TRUE(cluster_.push(0, content_));
    ASSERT_TRUE(cluster_.run(purge_.claim(kName)));
    ASSERT_TRUE(write_back());
    ASSERT_TRUE(cluster_.run(cluster_.metadata().blobs.remove_in(Repository::parse("app").value(), digest_)));
    for (const Duration wait : {metadata::state::kMarkTime, metadata::state::kGrace}) {
      EXPECT_TRUE(std::filesystem::exists(object()));
      // Put off by the executor or not, it is the blob's only task.
      cluster_.port().advance(wait);
      ASSERT_TRUE(Cluster::eventually([&] {
        const metadata::state::ListTasks all{
            .runnable = false, .kind = metadata::state::TaskKind::kCollect, .after = {}};
        const auto found = cluster_.run(metadata_.tasks.list(metadata_.shards().of(digest_), all)).value();
        return cluster_.run(metadata_.blobs.collect(found.tasks.at(0))).has_value();
      }));
    }
    ASSERT_FALSE(cluster_.record(digest_).row);
    ASSERT_TRUE(Cluster::eventually([&] { return task().value().due > cluster_.port().now(); }));
  }

  blobs::Options blob_options() const {
    blobs::Options options;
    options.backends = &backends_;
    return options;
  }
  static metadata::ClientOptions client_options() {
    metadata::ClientOptions options;
    options.purged_backends = {kName};
    static const metadata::test::FakeCluster kOurs("ours");
    options.cluster = &kOurs;
    return options;
  }

  const std::string content_ = blobs::test::pattern(1000);
  const Digest digest_ = Digest::of(content_);
  backend::test::TestFsServer store_;
  backend::Backends backends_;
  net::Workers workers_;
  jobs::Leadership leadership_;
  Cluster cluster_{3, 3, {}, 256 * 1024, {}, blob_options()};
  metadata::Client metadata_{cluster_.port(), cluster_.port().shards(), cluster_.port().blocks, client_options()};
  Purge purge_{kLate, metadata_, &backends_};
  Executor executor_{{.look_interval = std::chrono::milliseconds(20), .collects = false},
                     metadata_,
                     cluster_.service(0),
                     leadership_,
                     workers_,
                     cluster_.loops().at(0)};
};

TEST_F(PurgeTest, NobodyCountsOnTheObjectWhileADeleteMayStillTakeIt) {
  ASSERT_NO_FATAL_FAILURE(come_and_go());
  EXPECT_FALSE(std::filesystem::exists(object()));
  EXPECT_THAT(foreign_backends(), testing::IsEmpty());

  ASSERT_TRUE(cluster_.push(0, content_));
  EXPECT_EQ(write_back().error().code, Code::kPending);
  EXPECT_EQ(cluster_.run(metadata_.blobs.backed(digest_, kName)).error().code, Code::kConflict);
  cluster_.port().advance(kLate);
  ASSERT_TRUE(Cluster::eventually([&] { return !task(); }));
  EXPECT_TRUE(write_back());
  EXPECT_TRUE(std::filesystem::exists(object()));
}

TEST_F(PurgeTest, ABackendThatHadSomethingBeforeKeepsEverything) {
  put("older", "of somebody else");
  ASSERT_NO_FATAL_FAILURE(come_and_go());
  EXPECT_TRUE(std::filesystem::exists(object()));
  EXPECT_THAT(foreign_backends(),
              testing::ElementsAre(testing::HasSubstr("_kraken_owner there with the content ours")));
}

TEST_F(PurgeTest, SoDoesAnotherClusters) {
  put("_kraken_owner", "theirs");
  ASSERT_NO_FATAL_FAILURE(come_and_go());
  EXPECT_TRUE(std::filesystem::exists(object()));
  EXPECT_THAT(foreign_backends(), testing::ElementsAre(testing::HasSubstr("it belongs to another cluster")));
}

TEST_F(PurgeTest, AnOperatorMayNameTheOwner) {
  put("_kraken_owner", "ours\r\n");
  ASSERT_NO_FATAL_FAILURE(come_and_go());
  EXPECT_FALSE(std::filesystem::exists(object()));
}

}  // namespace
}  // namespace kraken::upkeep

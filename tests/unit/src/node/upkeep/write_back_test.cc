#include "src/node/upkeep/write_back.h"

#include <fstream>

#include "src/core/manifest.h"
#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/catalog/catalog.h"
#include "tests/unit/clocks.h"
#include "tests/unit/src/node/blobs/cluster.h"
#include "tests/unit/storage/backend/testfs_server.h"

namespace kraken::upkeep {
namespace {

using blobs::test::Cluster;
using blobs::test::pattern;
using namespace std::chrono_literals;

class WriteBackTest : public ::testing::Test {
 protected:
  void SetUp() override {
    Options options;
    options.look_interval = 20ms;
    options.probe_interval = 20ms;
    options.backoff_min = 10ms;
    options.backoff_max = 100ms;
    executor_ = std::make_unique<Executor>(options, metadata_, cluster_.service(0), leadership_, workers_,
                                           cluster_.loops().at(0));
    write_back_.add_to(*executor_);
    workers_.start();
    leadership_.set(shard(), true);
  }
  void TearDown() override { workers_.stop(); }

  metadata::ShardId shard() const { return metadata_.shards().of(app_); }
  /// Of write-back: a blob's own, which its digest may lead into this shard, end much later.
  std::size_t tasks() {
    std::size_t found = 0;
    for (const auto kind : {metadata::state::TaskKind::kWriteBackTag, metadata::state::TaskKind::kDeleteBackendTag})
      found += cluster_.run(metadata_.tasks.list(shard(), {.runnable = false, .kind = kind, .after = {}}))
                   .value()
                   .tasks.size();
    return found;
  }

  struct Image {
    Digest manifest, layer, config;
  };
  /// With these tags, or none.
  Image push(const std::string& layer, std::vector<TagName> tags) {
    const std::string config = R"({"of":")" + Digest::of(layer).hex() + R"("})";
    const auto descriptor = [](const std::string& type, const std::string& content) {
      return fmt::format(R"({{"mediaType":"{}","digest":"{}","size":{}}})", type, Digest::of(content).str(),
                         content.size());
    };
    const std::string body =
        fmt::format(R"({{"schemaVersion":2,"mediaType":"{}","config":{},"layers":[{}]}})", media_type::kOciManifest,
                    descriptor("application/vnd.oci.image.config.v1+json", config),
                    descriptor("application/vnd.oci.image.layer.v1.tar", layer));
    for (const std::string& content : {layer, config, body}) EXPECT_TRUE(cluster_.push(0, content));
    auto push = catalog::push_of(app_, Digest::of(body), body.size(), Manifest::parse(body, "").value());
    push.tags = std::move(tags);
    const auto pushed = cluster_.run(catalog_.put(push));
    EXPECT_TRUE(pushed && pushed->what == catalog::Written::What::kStored);
    return {.manifest = Digest::of(body), .layer = Digest::of(layer), .config = Digest::of(config)};
  }

  /// The content of a file there; "" where there is none.
  std::string stored(const std::string& key) const {
    std::ifstream file(store_.folder() / key);
    return std::string(std::istreambuf_iterator<char>(file), {});
  }
  bool is_backed(const Digest& digest) {
    return cluster_.record(digest).row->backends == std::vector<std::string>{"~store"};
  }
  static const backend::Layout& fill(backend::Backends& backends, backend::test::TestFsServer& store,
                                     Cluster& cluster) {
    backends = backend::Backends::make(store.config(), cluster.http(), store.pool());
    return backends.named("~store")->layout;
  }
  static blobs::Options options(const backend::Backends& backends) {
    blobs::Options options;
    options.backends = &backends;
    return options;
  }
  catalog::Policy policy() const {
    catalog::Policy rules;
    rules.backing = [this](const Repository& repository, const std::optional<TagName>&) {
      return catalog::Backing{.hides = repository == app_, .writes = repository == app_};
    };
    return rules;
  }

  const Repository app_ = Repository::parse("library/app").value();
  const TagName v1_ = TagName::parse("v1").value();
  backend::test::TestFsServer store_;
  backend::Backends backends_;  // filled below: its connections are on the cluster's loops
  net::Workers workers_;
  jobs::Leadership leadership_;
  Cluster cluster_{3, 3, {}, 256 * 1024, {}, options(backends_)};
  const backend::Layout& layout_ = fill(backends_, store_, cluster_);
  metadata::Client metadata_{cluster_.port(), cluster_.port().shards(), cluster_.port().blocks};
  catalog::Catalog catalog_{metadata_, {}, policy()};
  kraken::test::SkewedClock clock_;
  std::atomic<bool> leads_ = true;
  WriteBack write_back_{
      {.late_max = 300ms, .blobs_at_once = 4, .soon = 10ms, .has_led = [this](auto, auto) { return leads_.load(); }},
      catalog_,
      [this](Digest digest, std::string place) {
        return cluster_.service(0).cache.write_back(digest, std::move(place));
      },
      backends_,
      clock_};
  std::unique_ptr<Executor> executor_;
};

TEST_F(WriteBackTest, WhenTheTagArrivesAllThatItReachesIsThere) {
  const std::string layer = pattern(700'000);
  const Image image = push(layer, {v1_});
  ASSERT_TRUE(Cluster::eventually([&] { return stored(layout_.tag(app_, v1_)) == image.manifest.str(); }));
  EXPECT_EQ(stored(layout_.blob("", image.layer)), layer);
  EXPECT_EQ(Digest::of(stored(layout_.blob("", image.config))), image.config);
  EXPECT_EQ(Digest::of(stored(layout_.blob("", image.manifest))), image.manifest);
  EXPECT_EQ(stored(layout_.manifest_link(app_, image.manifest)), image.manifest.str());
  EXPECT_EQ(stored(layout_.layer_link(app_, image.layer)), image.layer.str());
  EXPECT_EQ(stored(layout_.layer_link(app_, image.config)), image.config.str());
  for (const Digest& digest : {image.layer, image.config, image.manifest}) EXPECT_TRUE(is_backed(digest));
  EXPECT_TRUE(Cluster::eventually([&] { return tasks() == 0; }));
}

TEST_F(WriteBackTest, ANodeWithoutBackendsLeavesTheTasksAlone) {
  const backend::Backends none;
  EXPECT_FALSE(WriteBack({}, catalog_, nullptr, none, clock_).may_run());
  EXPECT_TRUE(write_back_.may_run());
}

TEST_F(WriteBackTest, AManifestWithoutATagArrivesToo) {
  const Image image = push(pattern(1000), {});
  EXPECT_TRUE(
      Cluster::eventually([&] { return stored(layout_.manifest_link(app_, image.manifest)) == image.manifest.str(); }));
  EXPECT_TRUE(is_backed(image.layer));
  EXPECT_TRUE(Cluster::eventually([&] { return tasks() == 0; }));
}

TEST_F(WriteBackTest, OfATagThatMovedWhileTheServiceWasAwayTheLastValueArrives) {
  store_.stop();
  Image last;
  for (char seed = 1; seed <= 10; ++seed) last = push(pattern(1000, seed), {v1_});
  EXPECT_GE(tasks(), 10U);
  EXPECT_TRUE(Cluster::eventually([&] { return write_back_.failing().contains("~store"); }));
  store_.start_again();
  EXPECT_TRUE(Cluster::eventually([&] { return tasks() == 0; }));
  EXPECT_TRUE(write_back_.failing().empty());
  EXPECT_EQ(stored(layout_.tag(app_, v1_)), last.manifest.str());
}

TEST_F(WriteBackTest, AFailureEndsWhenItsTasksMoveToAnotherLeader) {
  store_.stop();
  push(pattern(1000, 1), {v1_});
  EXPECT_TRUE(Cluster::eventually([&] { return write_back_.failing().contains("~store"); }));
  leads_ = false;
  EXPECT_TRUE(write_back_.failing().empty());
}

TEST_F(WriteBackTest, WhatAnEarlierLeaderWritesLateDoesNotStay) {
  clock_.hold(true);
  const Image old = push(pattern(1000, 1), {v1_});
  const Image image = push(pattern(1000, 2), {v1_});
  ASSERT_TRUE(Cluster::eventually([&] { return stored(layout_.tag(app_, v1_)) == image.manifest.str(); }));
  ASSERT_TRUE(file::replace(store_.folder() / layout_.tag(app_, v1_), old.manifest.str()));
  clock_.hold(false);
  EXPECT_TRUE(Cluster::eventually([&] { return tasks() == 0; }));
  EXPECT_EQ(stored(layout_.tag(app_, v1_)), image.manifest.str());
}

TEST_F(WriteBackTest, ADeletedTagIsDeletedThereAndHiddenUntilThen) {
  push(pattern(1000), {v1_});
  ASSERT_TRUE(Cluster::eventually([&] { return tasks() == 0; }));
  store_.stop();
  ASSERT_TRUE(cluster_.run(catalog_.delete_tag(app_, v1_)));
  EXPECT_TRUE(cluster_.run(metadata_.tags.get(app_, v1_)).value().tombstone);
  store_.start_again();
  EXPECT_TRUE(Cluster::eventually([&] { return tasks() == 0; }));
  EXPECT_FALSE(cluster_.run(metadata_.tags.get(app_, v1_)).value().tombstone);
  EXPECT_EQ(stored(layout_.tag(app_, v1_)), "");
}

TEST_F(WriteBackTest, ATagThatWasDeletedAgainAndAgainIsForgottenInTheEnd) {
  for (char seed = 1; seed <= 3; ++seed) {
    push(pattern(1000, seed), {v1_});
    ASSERT_TRUE(cluster_.run(catalog_.delete_tag(app_, v1_)));
  }
  EXPECT_TRUE(Cluster::eventually([&] { return tasks() == 0; }));
  EXPECT_FALSE(cluster_.run(metadata_.tags.get(app_, v1_)).value().tombstone);
  EXPECT_EQ(stored(layout_.tag(app_, v1_)), "");
}

TEST_F(WriteBackTest, AnObjectThatWasCutIsWrittenAgain) {
  const std::string layer = pattern(5000);
  const std::filesystem::path path = store_.folder() / layout_.blob("", Digest::of(layer));
  ASSERT_TRUE(file::make_folders(path.parent_path()));
  ASSERT_TRUE(file::replace(path, layer.substr(0, 100)));
  const Image image = push(layer, {v1_});
  ASSERT_TRUE(Cluster::eventually([&] { return stored(layout_.tag(app_, v1_)) == image.manifest.str(); }));
  EXPECT_EQ(stored(layout_.blob("", image.layer)), layer);
}

TEST_F(WriteBackTest, WhatOnlyTheBackendHasIsReadThroughAnyNode) {
  const std::string layer = pattern(300'000);
  const Digest digest = Digest::of(layer);
  const std::filesystem::path path = store_.folder() / layout_.blob("", digest);
  ASSERT_TRUE(file::make_folders(path.parent_path()));
  ASSERT_TRUE(file::replace(path, layer));
  for (const std::size_t node : {1UL, 2UL, 0UL}) {
    auto reading =
        cluster_.node(node).content->open(content::Permit::for_preheat(app_), digest, {.must_be_complete = true});
    EXPECT_TRUE(cluster_.run(std::move(reading)));
    EXPECT_EQ(cluster_.read(node, digest).value(), layer);
  }
  EXPECT_TRUE(is_backed(digest));
  const Digest nowhere = Digest::of("nowhere");
  auto reading =
      cluster_.node(0).content->open(content::Permit::for_preheat(app_), nowhere, {.must_be_complete = true});
  EXPECT_EQ(cluster_.run(std::move(reading)).error().code, Code::kNotFound);
}

TEST_F(WriteBackTest, WrongBytesInTheBackendAreNoBlobAndNo404) {
  const Digest digest = Digest::of("what was meant");
  const std::filesystem::path path = store_.folder() / layout_.blob("", digest);
  ASSERT_TRUE(file::make_folders(path.parent_path()));
  ASSERT_TRUE(file::replace(path, "something else"));
  EXPECT_EQ(cluster_.run(cluster_.service(1).cache.refresh(app_.str(), digest, std::chrono::seconds(20))).error().code,
            Code::kDeadlineExceeded);
  EXPECT_FALSE(cluster_.record(digest).readable());
}

}  // namespace
}  // namespace kraken::upkeep

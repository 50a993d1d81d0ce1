#include "src/agent/agent.h"

#include <fcntl.h>
#include <unistd.h>

#include <gtest/gtest.h>

#include "src/base/file.h"
#include "src/net/listen.h"
#include "tests/unit/src/agent/fake_cluster.h"

namespace kraken::agent::testing {
namespace {

using enum http::Method;
using p2p::testing::eventually;
using p2p::testing::random_blob;

TEST(Agent, ServesABlobThroughTheRegistryWhileItComesFromTheSwarm) {
  FakeCluster cluster;
  const std::string blob = random_blob(40 * 64 * 1024 + 9, 1);
  const Digest digest = cluster.put(blob);
  TestAgent agent(cluster.hosts());
  const auto got = agent.registry(kGet, "/v2/library/app/blobs/" + digest.str());
  EXPECT_EQ(got.status, 200);
  EXPECT_TRUE(got.body == blob);
  EXPECT_EQ(got.headers.get("Docker-Content-Digest"), digest.str());
  EXPECT_EQ(cluster.blob_reads, 0);
  const auto again = agent.registry(kGet, "/v2/library/app/blobs/" + digest.str());
  EXPECT_TRUE(again.body == blob);
}

TEST(Agent, SaysWhatItPullsWhereTheClusterAsksWhoComesAndKeepsItsRightBesideTheBlob) {
  for (const bool asks : {false, true}) {
    SCOPED_TRACE(asks);
    FakeCluster cluster;
    cluster.asks_who_comes = asks;
    const Digest digest = cluster.put(random_blob(40 * 64 * 1024, 3));
    TestAgent agent(cluster.hosts());
    const std::filesystem::path cache = agent.config.cache_dir();
    if (asks) {
      ASSERT_TRUE(eventually([&] { return file::read_all(cache / "_access", 100).value_or("") == "off"; }));
    }
    ASSERT_EQ(agent.registry(kGet, "/v2/library/app/blobs/" + digest.str()).status, 200);
    const std::string hex = digest.hex();
    const auto kept = cache / hex.substr(0, 2) / hex.substr(2, 2) / hex / "_capability";
    if (asks) {
      EXPECT_TRUE(eventually([&] { return file::read_all(kept, 100).value_or("") == "granted for library/app"; }));
    }
    std::scoped_lock lock(cluster.mutex);
    ASSERT_FALSE(cluster.announced.empty());
    const auto first = nlohmann::json::parse(cluster.announced.front());
    EXPECT_EQ(first.value("namespace", ""), asks ? "library/app" : "");
    EXPECT_EQ(first.contains("capability"), asks);
    EXPECT_EQ(std::filesystem::exists(kept), asks);
  }
}

TEST(Agent, AnswersARangeOfABlobThatIsNotHereYet) {
  FakeCluster cluster;
  const std::string blob = random_blob(40 * 64 * 1024, 2);
  const Digest digest = cluster.put(blob);
  TestAgent agent(cluster.hosts());
  const auto got = agent.registry(kGet, "/v2/library/app/blobs/" + digest.str(), {{"Range", "bytes=1000000-1999999"}});
  EXPECT_EQ(got.status, 206);
  EXPECT_TRUE(got.body == blob.substr(1000000, 1000000));
  const auto parts = agent.registry(kGet, "/v2/library/app/blobs/" + digest.str(), {{"Range", "bytes=2500000-2500099,100-199"}});
  EXPECT_EQ(parts.status, 206);
  const auto first = parts.body.find(blob.substr(100, 100));
  EXPECT_LT(first, parts.body.find(blob.substr(2500000, 100)));
  EXPECT_NE(parts.body.find(blob.substr(2500000, 100)), std::string::npos);
  const auto tail = agent.registry(kGet, "/v2/library/app/blobs/" + digest.str(), {{"Range", "bytes=-10"}});
  EXPECT_EQ(tail.status, 206);
  EXPECT_TRUE(tail.body == blob.substr(blob.size() - 10));
}

TEST(Agent, ASmallBlobComesStraightFromAHolderOnce) {
  FakeCluster cluster;
  const Digest digest = cluster.put("a small blob");
  TestAgent agent(cluster.hosts());
  for (int i = 0; i < 2; ++i) {
    const auto got = agent.registry(kGet, "/v2/library/app/blobs/" + digest.str());
    EXPECT_EQ(got.status, 200);
    EXPECT_EQ(got.body, "a small blob");
  }
  EXPECT_EQ(cluster.blob_reads, 1);
  EXPECT_EQ(cluster.origin.stats().bytes_given, 0U);
}

TEST(Agent, WithoutOriginsInItsConfigurationASmallBlobComesFromTheSwarm) {
  FakeCluster cluster;
  const Digest digest = cluster.put("a small blob");
  TestAgent agent(cluster.hosts(false));
  EXPECT_EQ(agent.registry(kGet, "/v2/library/app/blobs/" + digest.str()).body, "a small blob");
  EXPECT_EQ(cluster.blob_reads, 0);
}

TEST(Agent, ReadsAManifestByTagAndByDigest) {
  FakeCluster cluster;
  const std::string manifest =
      R"({"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json","config":{"mediaType":"application/vnd.oci.image.config.v1+json","size":2,"digest":"sha256:44136fa355b3678a1146ad16f7e8649e94fb4fc21fe77e8310c060f61caaff8a"},"layers":[]})";
  const Digest digest = cluster.put(manifest);
  cluster.tag("library/app:v1", digest);
  TestAgent agent(cluster.hosts());
  for (const std::string& reference : {std::string("v1"), digest.str()}) {
    const auto got = agent.registry(kGet, "/v2/library/app/manifests/" + reference);
    EXPECT_EQ(got.status, 200) << got.body;
    EXPECT_EQ(got.body, manifest);
    EXPECT_EQ(got.headers.get("Content-Type"), "application/vnd.oci.image.manifest.v1+json");
    EXPECT_EQ(got.headers.get("Docker-Content-Digest"), digest.str());
  }
  EXPECT_EQ(agent.registry(kHead, "/v2/library/app/manifests/v1").status, 200);
  const auto unknown = agent.registry(kGet, "/v2/library/app/manifests/v9");
  EXPECT_EQ(unknown.status, 404);
  EXPECT_NE(unknown.body.find("MANIFEST_UNKNOWN"), std::string::npos);
}

TEST(Agent, TakesTheManifestThatComesWithATagIfItIsTheTags) {
  const std::string manifest = R"({"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[]})";
  for (const auto& [enclosed, reads] : {std::pair{manifest, 0}, std::pair{manifest + " ", 1}}) {
    FakeCluster cluster;
    const Digest digest = cluster.put(manifest);
    cluster.tag("library/app:v1", digest);
    {
      const std::scoped_lock lock(cluster.mutex);
      cluster.enclosed = enclosed;
    }
    TestAgent agent(cluster.hosts());
    for (int i = 0; i < 2; ++i) EXPECT_EQ(agent.registry(kGet, "/v2/library/app/manifests/v1").body, manifest);
    EXPECT_EQ(cluster.blob_reads, reads);
    const std::scoped_lock lock(cluster.mutex);
    EXPECT_EQ(cluster.known_manifests, (std::vector<std::string>{"none", digest.str()}));
  }
}

TEST(Agent, RefusesPushes) {
  FakeCluster cluster;
  TestAgent agent(cluster.hosts());
  const auto upload = agent.registry(kPost, "/v2/library/app/blobs/uploads/");
  EXPECT_EQ(upload.status, 405);
  EXPECT_NE(upload.body.find("UNSUPPORTED"), std::string::npos);
}

TEST(Agent, ListsTagsOfTheClusterByThePage) {
  FakeCluster cluster;
  TestAgent agent(cluster.hosts());
  const auto listed = agent.registry(kGet, "/v2/library/app/tags/list");
  EXPECT_EQ(listed.status, 200);
  EXPECT_NE(listed.body.find(R"(["v1","v2","v3"])"), std::string::npos) << listed.body;
  const auto page = agent.registry(kGet, "/v2/library/app/tags/list?n=1&last=v1");
  EXPECT_NE(page.body.find(R"(["v2"])"), std::string::npos) << page.body;
  EXPECT_EQ(page.headers.get("Link"), "</v2/library/app/tags/list?n=1&last=v2>; rel=\"next\"");
  EXPECT_EQ(cluster.last_list, "/repositories/library%2Fapp/tags?limit=1&offset=v1");
  EXPECT_EQ(agent.registry(kGet, "/v2/library/app/tags/list?n=1&last=v2").headers.get("Link"), std::nullopt);
  EXPECT_EQ(agent.registry(kGet, "/v2/library/app/tags/list?n=0").status, 200);
}

TEST(Agent, TellsARepositoryWithoutTagsFromOneThatIsNotThere) {
  FakeCluster cluster;
  TestAgent agent(cluster.hosts());
  const auto untagged = agent.registry(kGet, "/v2/library/untagged/tags/list");
  EXPECT_EQ(untagged.status, 200);
  EXPECT_NE(untagged.body.find(R"("tags":[])"), std::string::npos) << untagged.body;
  const auto absent = agent.registry(kGet, "/v2/library/absent/tags/list");
  EXPECT_EQ(absent.status, 404);
  EXPECT_NE(absent.body.find("NAME_UNKNOWN"), std::string::npos);
}

TEST(Agent, HasTheClustersCatalog) {
  FakeCluster cluster;
  TestAgent agent(cluster.hosts());
  const auto page = agent.registry(kGet, "/v2/_catalog?n=2");
  EXPECT_EQ(page.status, 200);
  EXPECT_EQ(page.body, "{\"repositories\":[\"a\",\"b\"]}\n");
  EXPECT_EQ(page.headers.get("Link"), "</v2/_catalog?n=2&last=b>; rel=\"next\"");
  cluster.is_stock = true;
  EXPECT_EQ(agent.registry(kGet, "/v2/_catalog").status, 405);
  EXPECT_EQ(agent.registry(kGet, "/v2/library/absent/tags/list").status, 200);
}

TEST(Agent, AManifestThatDoesNotNameItsTypeHasTheOneItWasPushedAs) {
  FakeCluster cluster;
  const std::string manifest =
      R"({"schemaVersion":2,"config":{"mediaType":"application/vnd.docker.container.image.v1+json","size":2,"digest":"sha256:44136fa355b3678a1146ad16f7e8649e94fb4fc21fe77e8310c060f61caaff8a"},"layers":[]})";
  cluster.tag("library/app:v1", cluster.put(manifest));
  TestAgent agent(cluster.hosts());
  for (int i = 0; i < 2; ++i) EXPECT_EQ(agent.registry(kGet, "/v2/library/app/manifests/v1").headers.get("Content-Type"), media_type::kDockerManifest);
  EXPECT_EQ(cluster.type_reads, 1);
}

TEST(Agent, AManifestWhoseBytesAreGoneEverywhereIs503Soon) {
  FakeCluster cluster;
  cluster.tag("library/app:v1", cluster.put("its file is gone"));
  cluster.tag("library/app:v2", Digest::of("it has no record either"));
  cluster.lost = true;
  cluster.origin_is_a_peer = false;
  TestAgent agent(cluster.hosts());
  const auto start = std::chrono::steady_clock::now();
  EXPECT_EQ(agent.registry(kGet, "/v2/library/app/manifests/v1").status, 503);
  EXPECT_EQ(agent.registry(kGet, "/v2/library/app/manifests/v2").status, 503);
  EXPECT_LT(std::chrono::steady_clock::now() - start, 15s);
}

TEST(Agent, WhatTheClusterDoesNotHaveIsUnknown) {
  FakeCluster cluster;
  TestAgent agent(cluster.hosts());
  const std::string missing = Digest::of("nobody has it").str();
  EXPECT_EQ(agent.registry(kGet, "/v2/library/app/blobs/" + missing).status, 404);
  EXPECT_EQ(agent.api(kGet, "/namespace/library%2Fapp/blobs/" + missing).status, 404);
}

TEST(Agent, WaitsWhileTheClusterFetchesTheBlobItself) {
  FakeCluster cluster;
  cluster.pending = 3;
  const Digest digest = cluster.put(random_blob(100 * 1024, 4));
  TestAgent agent(cluster.hosts());
  EXPECT_EQ(agent.registry(kGet, "/v2/library/app/blobs/" + digest.str()).status, 200);
  EXPECT_EQ(cluster.pending, 0);
}

TEST(Agent, ADeadHostOfTheClusterOnlyCostsTheNextOne) {
  FakeCluster cluster;
  const Digest digest = cluster.put(random_blob(100 * 1024, 4));
  cluster.tag("library/app:v1", digest);
  std::uint16_t dead = 0;
  {
    auto acceptor = net::listen("127.0.0.1", 0);
    ASSERT_TRUE(acceptor);
    dead = acceptor->port();
  }
  TestAgent agent(cluster.hosts(true, {{"127.0.0.1", dead}, {"127.0.0.1", dead}}));
  EXPECT_EQ(agent.registry(kGet, "/v2/library/app/blobs/" + digest.str()).status, 200);
  EXPECT_EQ(agent.api(kGet, "/tags/library%2Fapp:v1").body, digest.str());
}

TEST(Agent, TwoAgentsFeedEachOtherWhenTheOriginIsGone) {
  FakeCluster cluster;
  const std::string blob = random_blob(10 * 64 * 1024, 5);
  const Digest digest = cluster.put(blob);
  TestAgent first(cluster.hosts());
  TestAgent second(cluster.hosts());
  EXPECT_EQ(first.api(kGet, "/namespace/library%2Fapp/blobs/" + digest.str()).status, 200);
  cluster.origin_is_a_peer = false;
  cluster.origin.stop();
  const auto got = second.api(kGet, "/namespace/library%2Fapp/blobs/" + digest.hex());
  EXPECT_EQ(got.status, 200);
  EXPECT_TRUE(got.body == blob);
}

TEST(Agent, KeepsItsCacheAcrossARestartAndForgetsWhatIsDeleted) {
  FakeCluster cluster;
  TemporaryFolder folder;
  const std::string blob = random_blob(5 * 64 * 1024, 6);
  const Digest digest = cluster.put(blob);
  {
    TestAgent agent(cluster.hosts(), folder.path());
    EXPECT_EQ(agent.api(kGet, "/namespace/ns/blobs/" + digest.str()).status, 200);
  }
  cluster.origin.stop();
  TestAgent agent(cluster.hosts(), folder.path());
  EXPECT_TRUE(agent.registry(kGet, "/v2/library/app/blobs/" + digest.str()).body == blob);
  EXPECT_EQ(agent.api(kDelete, "/blobs/" + digest.str()).status, 200);
  EXPECT_FALSE(std::filesystem::exists(folder.path() / "cache" / digest.hex().substr(0, 2) / digest.hex().substr(2, 2) / digest.hex()));
}

/// A byte of a cached blob that is another one on the disk, and not in memory.
void damage(const std::filesystem::path& store, const Digest& digest, std::uint64_t offset) {
  const std::string hex = digest.hex();
  auto fd = file::open(store / "cache" / hex.substr(0, 2) / hex.substr(2, 2) / hex / "data", O_RDWR);
  ASSERT_TRUE(fd);
  std::string byte(1, '\0');
  ASSERT_TRUE(file::read_at(fd->get(), byte, offset));
  byte[0] = static_cast<char>(byte[0] ^ 1);
  ASSERT_TRUE(file::write_at(fd->get(), byte, offset));
  ASSERT_EQ(::fsync(fd->get()), 0);
  ASSERT_EQ(::posix_fadvise(fd->get(), 0, 0, POSIX_FADV_DONTNEED), 0);
}

TEST(Agent, AByteThatWentBadInTheCacheIsFetchedAgainAndNeverServed) {
  FakeCluster cluster(256 * 1024);
  const std::string blob = random_blob(20 * 256 * 1024 + 9, 6);
  const Digest digest = cluster.put(blob);
  const std::string path = "/v2/library/app/blobs/" + digest.str();
  TestAgent agent(cluster.hosts());
  ASSERT_TRUE(agent.registry(kGet, path).body == blob);
  const std::uint64_t before = cluster.origin.stats().bytes_given;
  damage(agent.own.path(), digest, 7'000);
  damage(agent.own.path(), digest, 3'000'000);
  const auto range = agent.registry(kGet, path, {{"Range", "bytes=2999990-3000009"}});
  EXPECT_EQ(range.status, 206);
  EXPECT_EQ(range.body, blob.substr(2'999'990, 20));
  EXPECT_TRUE(agent.registry(kGet, path).body == blob);
  EXPECT_TRUE(agent.api(kGet, "/namespace/ns/blobs/" + digest.str()).body == blob);
  EXPECT_EQ(cluster.origin.stats().bytes_given - before, 2 * 256 * 1024U) << "only the two pieces";
}

TEST(Agent, ANeighbourNeverGetsAByteThatWentBad) {
  FakeCluster cluster(256 * 1024);
  const std::string blob = random_blob(8 * 256 * 1024, 7);
  const Digest digest = cluster.put(blob);
  TestAgent first(cluster.hosts());
  TestAgent second(cluster.hosts());
  ASSERT_EQ(first.api(kGet, "/namespace/ns/blobs/" + digest.str()).status, 200);
  damage(first.own.path(), digest, 1'000'000);
  EXPECT_TRUE(second.api(kGet, "/namespace/ns/blobs/" + digest.str()).body == blob);
  EXPECT_TRUE(first.api(kGet, "/namespace/ns/blobs/" + digest.str()).body == blob);
}

TEST(Agent, WhatTheDiskHasNoRoomForGoesThroughWithoutBeingKept) {
  FakeCluster cluster;
  const std::string blob = random_blob(40 * 64 * 1024 + 9, 8);
  const Digest large = cluster.put(blob);
  const std::string manifest = R"({"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json","config":{"mediaType":"application/vnd.oci.image.config.v1+json","size":2,"digest":"sha256:44136fa355b3678a1146ad16f7e8649e94fb4fc21fe77e8310c060f61caaff8a"},"layers":[]})";
  const Digest small = cluster.put(manifest);
  TestAgent agent(cluster.hosts(), {}, 32 * 1024, UINT64_MAX / 4);
  EXPECT_TRUE(agent.registry(kGet, "/v2/library/app/blobs/" + large.str()).body == blob);
  EXPECT_TRUE(agent.api(kGet, "/namespace/ns/blobs/" + large.str()).body == blob);
  const auto range = agent.registry(kGet, "/v2/library/app/blobs/" + large.str(), {{"Range", "bytes=1000000-1999999"}});
  EXPECT_EQ(range.status, 206);
  EXPECT_TRUE(range.body == blob.substr(1'000'000, 1'000'000));
  EXPECT_EQ(agent.registry(kGet, "/v2/library/app/blobs/" + small.str()).body, manifest);
  EXPECT_EQ(agent.registry(kGet, "/v2/library/app/manifests/" + small.str()).body, manifest);
  EXPECT_GE(cluster.origin.stats().bytes_given, blob.size());
  std::size_t files = 0;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(agent.own.path())) files += entry.is_regular_file() && entry.path().filename() != "_terms" ? 1 : 0;
  EXPECT_EQ(files, 0U);
}

TEST(Agent, AWrongBlobThatGoesThroughHasNoProperEnd) {
  FakeCluster cluster;
  const std::string blob = random_blob(10 * 64 * 1024, 9);
  const Digest digest = cluster.put(blob);
  {
    // Pieces that match their sums, of a blob that is not what its name says.
    std::scoped_lock lock(cluster.mutex);
    const std::string other = random_blob(blob.size(), 10);
    cluster.blobs[digest] = other;
    cluster.metainfos[digest].piece_sums = make_metainfo(other, cluster.piece_length).piece_sums;
  }
  TestAgent agent(cluster.hosts(), {}, 32 * 1024, UINT64_MAX / 4);
  const auto got = agent.registry(kGet, "/v2/library/app/blobs/" + digest.str());
  EXPECT_EQ(got.status, 0) << "the answer was cut off: " << got.body.size();
}

TEST(Agent, FirstBytesOfANodeThatDifferFromTheirPieceHaveNoProperEnd) {
  FakeCluster cluster(1 << 20);
  const std::string blob = random_blob(1 << 20, 11);
  const Digest digest = cluster.put(blob);
  {
    std::scoped_lock lock(cluster.mutex);
    cluster.blobs[digest][0] ^= 1;
  }
  TestAgent agent(cluster.hosts());
  const std::string slow = R"({"Conn":{"Bandwidth":{"Enable":true,"IngressBitsPerSec":450000}}})";  // fourteen seconds
  ASSERT_EQ(agent.api(kPatch, "/x/config/scheduler", slow).status, 200);
  const auto got = agent.registry(kGet, "/v2/library/app/blobs/" + digest.str());
  EXPECT_EQ(got.status, 0) << "the answer was cut off: " << got.body.size();
  EXPECT_TRUE(agent.registry(kGet, "/v2/library/app/blobs/" + digest.str()).body == blob);
}

TEST(Agent, APullDropsWhatNobodyUsesAndABlobLargerThanTheCacheDropsNothing) {
  FakeCluster cluster;
  const std::uint64_t bytes = 4 * 64 * 1024;
  std::vector<Digest> digests;
  for (std::uint64_t seed = 20; seed < 24; ++seed) digests.push_back(cluster.put(random_blob(bytes, seed)));
  const std::string whale = random_blob(4 * bytes, 24);
  const Digest large = cluster.put(whale);
  TestAgent agent(cluster.hosts(), {}, 0, 0, 3 * bytes + 100);
  const auto kept = [&] {
    std::vector<Digest> here;
    for (const Digest& digest : digests) {
      const std::string hex = digest.hex();
      if (std::filesystem::exists(agent.own.path() / "cache" / hex.substr(0, 2) / hex.substr(2, 2) / hex)) here.push_back(digest);
    }
    return here;
  };
  for (const Digest& digest : digests) EXPECT_EQ(agent.registry(kGet, "/v2/library/app/blobs/" + digest.str()).status, 200);
  EXPECT_EQ(kept(), std::vector(digests.begin() + 1, digests.end()));
  EXPECT_TRUE(agent.registry(kGet, "/v2/library/app/blobs/" + large.str()).body == whale);
  EXPECT_EQ(kept(), std::vector(digests.begin() + 1, digests.end()));
}

TEST(Agent, AnnouncesACompleteBlobAsStockDoes) {
  FakeCluster cluster;
  const Digest digest = cluster.put(random_blob(5 * 64 * 1024, 6));
  TestAgent agent(cluster.hosts());
  EXPECT_EQ(agent.api(kGet, "/namespace/ns/blobs/" + digest.str()).status, 200);
  ASSERT_TRUE(eventually([&] {
    std::scoped_lock lock(cluster.mutex);
    return !cluster.announced.empty() && cluster.announced.back().find(R"("complete":true)") != std::string::npos;
  }));
  std::scoped_lock lock(cluster.mutex);
  const std::string start = fmt::format(R"({{"name":"{}","digest":"{}","info_hash":[)", digest.hex(), digest.str());
  EXPECT_EQ(cluster.announced.front().substr(0, start.size()), start);
}

TEST(Agent, ABindBeyondLoopbackNeedsTheConfigurationsWord) {
  FakeCluster cluster;
  net::Loops loops(1, "agent");
  net::FilePool pool(1, 16);
  TemporaryFolder folder;
  config::AgentConfig config;
  config.agent.host = "0.0.0.0";
  config.store.path = folder.path().string();
  auto agent = Agent::open(config, cluster.hosts(), loops, pool);
  ASSERT_TRUE(agent);
  auto started = (*agent)->start();
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, Code::kDenied);
}

TEST(Agent, AnAgentThatDoesNotKnowItsClusterSaysWhatToSet) {
  net::Loops loops(1, "agent");
  net::FilePool pool(1, 16);
  auto agent = Agent::open(config::AgentConfig{}, loops, pool);
  ASSERT_FALSE(agent);
  EXPECT_NE(agent.error().detail.find("cluster.hosts"), std::string::npos);
}

}  // namespace
}  // namespace kraken::agent::testing

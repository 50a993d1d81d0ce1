// Pulls by tag while the cluster has no quorum, or does not answer at all.

#include "src/agent/names/tag_lookup.h"

#include <gtest/gtest.h>

#include "src/net/listen.h"
#include "tests/unit/src/agent/fake_cluster.h"

namespace kraken::agent::testing {
namespace {

using enum http::Method;
using p2p::testing::eventually;

constexpr const char* kManifest =
    R"({"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json","config":{"mediaType":"application/vnd.oci.image.config.v1+json","size":1,"digest":"sha256:ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb"},"layers":[]})";
constexpr const char* kPath = "/v2/library/app/manifests/v1";

struct Lenient : TestAgent {
  explicit Lenient(const FakeCluster& cluster, std::filesystem::path folder = {},
                   std::vector<net::HostPort> before = {})
      : TestAgent(cluster.hosts(true, std::move(before)), std::move(folder), 32 * 1024, 0, 0, "stale_without_quorum") {}
};

TEST(TagLookup, ATagThatWasServedIsServedWhileNoNodeAnswersAlsoAfterARestart) {
  FakeCluster cluster;
  const Digest digest = cluster.put(kManifest);
  cluster.tag("library/app:v1", digest);
  TemporaryFolder folder;
  {
    Lenient agent(cluster, folder.path());
    EXPECT_FALSE(agent.registry(kGet, kPath).headers.has("Warning"));
    cluster.server->stop(0ms);
    const auto got = agent.registry(kGet, kPath);
    EXPECT_EQ(got.status, 200);
    EXPECT_EQ(got.body, kManifest);
    EXPECT_TRUE(got.headers.has("Age") && got.headers.has("Kraken-Stale"));
    EXPECT_EQ(got.headers.first("Warning").substr(0, 13), "299 - \"stale:");
  }
  Lenient agent(cluster, folder.path());
  EXPECT_EQ(agent.registry(kHead, kPath).headers.get("Docker-Content-Digest"), digest.str());
  EXPECT_EQ(agent.api(kGet, "/tags/library%2Fapp:v1").body, digest.str());
  const auto unknown = agent.registry(kGet, "/v2/library/app/manifests/v2");
  EXPECT_EQ(unknown.status, 503) << "nobody knows that there is none";
  EXPECT_TRUE(unknown.headers.has("Retry-After"));
}

TEST(TagLookup, StrictlyAnImmutableTagIsServedWithoutNodesAlsoAfterARestart) {
  FakeCluster cluster;
  cluster.tag("library/app:v1", cluster.put(kManifest));
  cluster.is_protected = true;
  TemporaryFolder folder;
  {
    TestAgent agent(cluster.hosts(), folder.path());
    EXPECT_EQ(agent.registry(kGet, kPath).status, 200);
  }
  cluster.server->stop(0ms);
  TestAgent agent(cluster.hosts(), folder.path());
  EXPECT_EQ(agent.registry(kGet, kPath).body, kManifest);
}

TEST(TagLookup, AnUpstreamsFailureReachesTheClientAsAWarning) {
  FakeCluster cluster;
  cluster.tag("library/app:v1", cluster.put(kManifest));
  cluster.is_unconfirmed = true;
  TestAgent strict(cluster.hosts());
  Lenient lenient(cluster);
  for (const auto& got : {strict.registry(kGet, kPath), lenient.registry(kGet, kPath)}) {
    EXPECT_EQ(got.body, kManifest);
    EXPECT_TRUE(got.headers.first("Warning").contains("backend"));
  }
}

TEST(TagLookup, StrictlyATagThatMayMoveIsNeverAnsweredFromMemory) {
  FakeCluster cluster;
  cluster.tag("library/app:v1", cluster.put(kManifest));
  TestAgent agent(cluster.hosts());
  for (const bool is_protected : {true, false}) {
    cluster.is_protected = is_protected;
    EXPECT_EQ(agent.registry(kGet, kPath).status, 200);
  }
  cluster.server->stop(0ms);
  EXPECT_EQ(agent.registry(kGet, kPath).status, 503);
}

TEST(TagLookup, ADeletedTagIsForgotten) {
  FakeCluster cluster;
  cluster.tag("library/app:v1", cluster.put(kManifest));
  Lenient agent(cluster);
  EXPECT_EQ(agent.registry(kGet, kPath).status, 200);
  {
    std::scoped_lock lock(cluster.mutex);
    cluster.tags.clear();
  }
  EXPECT_EQ(agent.registry(kGet, kPath).status, 404);
  cluster.server->stop(0ms);
  EXPECT_EQ(agent.registry(kGet, kPath).status, 503);
}

TEST(TagLookup, OfAReplicaAndWhatIsRememberedTheLaterOneIsServed) {
  FakeCluster cluster;
  const Digest remembered = cluster.put(kManifest);
  cluster.tag("library/app:v1", remembered);
  Lenient agent(cluster);
  EXPECT_EQ(agent.registry(kGet, kPath).status, 200);
  // The replica that is left was up to date 12.5 s ago, when the tag stood elsewhere.
  cluster.tag("library/app:v1", cluster.put("{}"));
  cluster.no_quorum = true;
  const auto got = agent.registry(kGet, kPath);
  EXPECT_EQ(got.status, 200);
  EXPECT_EQ(got.headers.get("Docker-Content-Digest"), remembered.str());
}

TEST(TagLookup, FrozenNodesAreWaitedForOnceAndNoticedWhenTheyAreBack) {
  // Accepted by the kernel, never answered: what a stopped process looks like.
  auto frozen = net::listen("127.0.0.1", 0).value();
  FakeCluster cluster;
  cluster.tag("library/app:v1", cluster.put(kManifest));
  Lenient agent(cluster, {}, {{"127.0.0.1", frozen.port()}});
  EXPECT_FALSE(agent.registry(kGet, kPath).headers.has("Warning")) << "one of two frozen: the other one answers";
  cluster.frozen = true;
  EXPECT_TRUE(agent.registry(kGet, kPath).headers.has("Warning"));
  const auto began = std::chrono::steady_clock::now();
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(agent.registry(kGet, kPath).headers.has("Warning"));
  EXPECT_LT(std::chrono::steady_clock::now() - began, 5s) << "no further wait of five seconds";
  cluster.frozen = false;
  EXPECT_TRUE(eventually([&] { return !agent.registry(kGet, kPath).headers.has("Warning"); }));
}

TEST(TagLookup, SlowNodesServeEverythingThatHasNoFallback) {
  FakeCluster cluster;
  cluster.tag("library/app:v1", cluster.put(kManifest));
  const std::string blob = "/v2/library/app/blobs/" + cluster.put("layer").str();
  cluster.latency = 1200ms;
  Lenient agent(cluster);
  const auto got = agent.registry(kGet, kPath);
  EXPECT_EQ(got.body, kManifest);
  EXPECT_FALSE(got.headers.has("Warning"));
  EXPECT_EQ(agent.registry(kHead, blob).status, 200);
  EXPECT_EQ(agent.registry(kGet, blob).body, "layer");
  EXPECT_EQ(agent.registry(kGet, "/v2/library/app/tags/list").status, 200);
  EXPECT_EQ(agent.registry(kGet, "/v2/_catalog").status, 200);
  EXPECT_EQ(agent.registry(kGet, "/v2/library/app/manifests/absent").status, 404);
}

TEST(TagLookup, ANodeThatWaitsForAnElectionIsNotOvertakenByMemory) {
  FakeCluster cluster;
  cluster.tag("library/app:v1", cluster.put(kManifest));
  Lenient agent(cluster);
  EXPECT_EQ(agent.registry(kGet, kPath).status, 200);
  const std::string moved = std::string(kManifest) + "\n";
  cluster.tag("library/app:v1", cluster.put(moved));
  cluster.latency = 2s;
  EXPECT_EQ(agent.registry(kGet, kPath).body, moved);
}

TEST(TagLookup, ATagThatWasProtectedWaitsForSlowNodesToo) {
  FakeCluster cluster;
  cluster.tag("library/app:v1", cluster.put(kManifest));
  cluster.is_protected = true;
  TestAgent agent(cluster.hosts());
  EXPECT_EQ(agent.registry(kGet, kPath).status, 200);
  cluster.is_protected = false;
  const std::string moved = std::string(kManifest) + "\n";
  cluster.tag("library/app:v1", cluster.put(moved));
  cluster.latency = 1200ms;
  EXPECT_EQ(agent.registry(kGet, kPath).body, moved);
}

TEST(TagLookup, StrictlyAReplicaCountsOnlyForAnImmutableTag) {
  FakeCluster cluster;
  cluster.tag("library/app:v1", cluster.put(kManifest));
  cluster.tag("library/app:v2", cluster.put(kManifest));
  TestAgent agent(cluster.hosts());
  EXPECT_EQ(agent.registry(kGet, "/v2/library/app/manifests/v2").status, 200);
  cluster.is_protected = true;
  EXPECT_EQ(agent.registry(kGet, kPath).status, 200);
  cluster.no_quorum = true;
  EXPECT_EQ(agent.registry(kGet, kPath).body, kManifest);
  EXPECT_EQ(agent.registry(kGet, "/v2/library/app/manifests/v2").status, 503);
}

TEST(TagLookup, ARememberedTagWhoseManifestIsGoneIsLookedUpStrictly) {
  FakeCluster cluster;
  cluster.tag("library/app:v1", Digest::of("deleted"));
  Lenient agent(cluster);
  EXPECT_EQ(agent.api(kGet, "/tags/library%2Fapp:v1").status, 200);
  cluster.tag("library/app:v1", cluster.put(kManifest));
  cluster.is_replica_asked_first = true;
  EXPECT_EQ(agent.registry(kGet, kPath).body, kManifest);
}

}  // namespace
}  // namespace kraken::agent::testing

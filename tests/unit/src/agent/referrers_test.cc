#include "src/agent/names/referrers.h"

#include <fstream>
#include <future>

#include "tests/unit/src/agent/fake_cluster.h"

namespace kraken::agent::testing {
namespace {

/// A node's list, which can be changed, or a node that does not answer.
class ReferrersTest : public ::testing::Test {
 protected:
  ReferrersTest() {
    http::Router router;
    router.add(http::Method::kGet, "/v2/<name...>/referrers/<digest>", [this](http::Exchange& exchange) {
      http::Headers headers;
      if (status == 200 && exchange.request().query("last").value_or("").empty())
        headers.add("Link", "</next>; rel=\"next\"");
      return exchange.reply(status, std::move(headers), status == 200 ? json : "");
    });
    server = std::make_unique<http::Server>(loops, pool, std::move(router), http::Limits{}, nullptr, "node");
    if (!server->listen("127.0.0.1", 0)) std::abort();
    ClusterHosts hosts;
    for (auto* role : {&hosts.trackers, &hosts.build_indexes, &hosts.origins})
      *role = std::make_unique<Hosts>(std::vector<net::HostPort>{{"127.0.0.1", server->port()}});
    cluster = std::make_unique<Cluster>(client, std::move(hosts), loops.at(0).executor());
  }
  ~ReferrersTest() override {
    cluster->stop();
    server->stop(0ms);
  }
  Result<registry::ReferrersPage> list(Referrers& referrers, std::optional<Digest> after = {}) {
    return net::block_on(loops.next().executor(),
                         referrers.list(Repository::parse("a/b").value(), Digest::of("subject"), after));
  }
  std::size_t files() const {
    std::error_code ec;
    return static_cast<std::size_t>(std::distance(std::filesystem::directory_iterator(folder, ec), {}));
  }
  void wait_for_files(std::size_t count) const {
    while (files() != count) std::this_thread::yield();
  }

  const TemporaryFolder temporary;
  const std::filesystem::path folder = temporary.path() / "referrers";
  std::atomic<int> status{200};
  const Digest signature = Digest::of("signature");
  std::string json = R"({"manifests":[{"mediaType":"m","digest":")" + signature.str() +
                     R"(","size":3,"artifactType":"a/b","annotations":{"k":"v"}}]})";
  net::Loops loops{2, "test"};
  net::FilePool pool{1, 64};
  http::Client client{pool};
  std::unique_ptr<http::Server> server;
  std::unique_ptr<Cluster> cluster;
};

TEST_F(ReferrersTest, AreANodesAndKeptForWhenNoneAnswers) {
  Referrers referrers(*cluster, pool, folder);
  const auto fresh = list(referrers);
  ASSERT_TRUE(fresh) << fresh.error().to_string();
  EXPECT_TRUE(fresh->more);
  EXPECT_FALSE(fresh->stale);
  ASSERT_EQ(fresh->referrers.size(), 1U);
  EXPECT_EQ(fresh->referrers[0].digest, signature);
  EXPECT_EQ(fresh->referrers[0].artifact_type, "a/b");
  EXPECT_EQ(fresh->referrers[0].annotations, R"({"k":"v"})");
  EXPECT_FALSE(list(referrers, signature)->more);
  wait_for_files(2);

  status = 503;
  Referrers restarted(*cluster, pool, folder);
  const auto kept = list(restarted);
  ASSERT_TRUE(kept) << kept.error().to_string();
  ASSERT_EQ(kept->referrers.size(), 1U);
  ASSERT_TRUE(kept->stale);
  EXPECT_TRUE(kept->stale->remembered);
  EXPECT_EQ(list(restarted, Digest::of("never asked for")).error().code, Code::kUnavailable);
}

TEST_F(ReferrersTest, AQueuedWriteOutlivesItsOwner) {
  std::optional<Referrers> referrers(std::in_place, *cluster, pool, folder);
  std::promise<void> proceed;
  ASSERT_TRUE(pool.post([proceeding = proceed.get_future()] { proceeding.wait(); }));
  EXPECT_TRUE(list(*referrers));
  // At the same address, so a job that used `this` would write to the other directory.
  referrers.emplace(*cluster, pool, temporary.path() / "other");
  proceed.set_value();
  pool.stop();
  EXPECT_EQ(files(), 1U);
}

TEST_F(ReferrersTest, ADamagedFileIsNone) {
  Referrers referrers(*cluster, pool, folder);
  ASSERT_TRUE(list(referrers));
  wait_for_files(1);
  status = 503;
  ASSERT_TRUE(list(referrers));
  const auto path = std::filesystem::directory_iterator(folder)->path();
  std::filesystem::resize_file(path, std::filesystem::file_size(path) - 1);
  EXPECT_EQ(list(referrers).error().code, Code::kUnavailable);
}

TEST_F(ReferrersTest, AClusterThatDoesNotListThemYetIsNotOneWithoutAny) {
  Referrers referrers(*cluster, pool, folder);
  status = 404;
  EXPECT_EQ(list(referrers).error().code, Code::kUnsupported);
}

}  // namespace
}  // namespace kraken::agent::testing

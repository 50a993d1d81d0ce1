// A whole agent against three nodes that are slow, frozen, dead or refusing, on the manual clock.

#include <gtest/gtest.h>

#include <cmath>

#include "http/errors.h"
#include "src/net/io.h"
#include "src/net/listen.h"
#include "src/net/manual_clock.h"
#include "src/net/parallel.h"
#include "tests/unit/src/agent/fake_cluster.h"

namespace kraken::agent::testing {
namespace {

enum class Fault : std::uint8_t { kFrozen, kDead, kFailing, kBusy, kBackendRefuses, kWrongPassword, kNone };

/// Serves the cluster's routes behind a gateway that can forget its connections.
class FaultyNode {
 public:
  static constexpr Duration kLatency = 10ms;

  FaultyNode(FakeCluster& cluster, const std::string& host)
      : gateway_(net::listen(host, 0).value()),
        address_{host, gateway_.port()},
        scope_(cluster.loops.at(0).executor()) {
    http::Router router = cluster.routes;
    router.wrap([this](const http::Handler& inner, const http::Route&) {
      return std::bind_front(&FaultyNode::serve, this, inner);
    });
    server_.emplace(cluster.loops, cluster.pool, std::move(router), http::Limits{}, nullptr, "faulty_node");
    EXPECT_TRUE(server_->listen("127.0.0.1", 0));
    scope_.spawn("gateway", accept());
  }
  ~FaultyNode() { scope_.stop_and_wait(); }

  const net::HostPort& address() const { return address_; }
  void forget_connections() { ++generation_; }
  void set(Fault fault) {
    fault_ = fault;
    if (fault == Fault::kDead) scope_.stop_and_wait();
  }

  std::atomic<int> slowdown = 1;
  std::atomic<int> tag_requests = 0;
  std::atomic<int> connections = 0;
  std::atomic<int> swallowed_tag_requests = 0;

 private:
  net::Task<void> serve(http::Handler inner, http::Exchange& exchange) {
    const bool is_tag = exchange.request().path.starts_with("/tags/");
    tag_requests += is_tag ? 1 : 0;
    const Duration delay = fault_ == Fault::kFrozen ? 1h : kLatency * slowdown.load();
    KR_CO_CHECK(co_await net::sleep_for(delay));
    if (fault_ == Fault::kFailing) co_return fail(Code::kUnavailable, "no quorum");
    if (fault_ == Fault::kBusy) co_return fail(Code::kOverloaded, "overloaded");
    if (fault_ == Fault::kBackendRefuses && is_tag)
      co_return std::unexpected(Error{Code::kUnavailable, "HTTP 429", Refused::kPaused, 42});
    if (fault_ == Fault::kWrongPassword && is_tag)
      co_return std::unexpected(Error{Code::kUnavailable, "HTTP 401", Refused::kPaused, 5, Blame::kAccess});
    co_return co_await inner(exchange);
  }

  net::Task<void> accept() {
    while (auto accepted = co_await gateway_.accept(scope_.executor())) {
      ++connections;
      KR_CO_TRY(auto dialled, co_await net::dial("127.0.0.1", server_->port(), 1s));
      const auto outer = std::make_shared<net::Socket>(*std::move(accepted));
      const auto inner = std::make_shared<net::Socket>(std::move(dialled));
      scope_.spawn("relay", relay(outer, inner, generation_));
      scope_.spawn("relay", relay(inner, outer, generation_));
    }
    gateway_.close();
    co_return Result<>();
  }

  net::Task<void> relay(std::shared_ptr<net::Socket> from, std::shared_ptr<net::Socket> to, int generation) {
    for (std::vector<char> buffer(64 << 10);;) {
      KR_CO_TRY(const std::size_t count, co_await net::read_some(*from, buffer));
      const std::string_view bytes(buffer.data(), count);
      if (generation == generation_) KR_CO_CHECK(co_await net::write_all(*to, bytes));
      if (generation != generation_ && bytes.starts_with("GET /tags/")) ++swallowed_tag_requests;
    }
  }

  std::atomic<Fault> fault_ = Fault::kNone;
  std::atomic<int> generation_ = 0;
  net::Acceptor gateway_;
  const net::HostPort address_;
  std::optional<http::Server> server_;
  net::Scope scope_;
};

class Overload : public ::testing::TestWithParam<unsigned> {
 protected:
  static constexpr const char* kTagPath = "/v2/library/app/manifests/v1";

  Overload() {
    cluster_.origin_is_a_peer = false;  // its peer would be unaffected by the faults
    nlohmann::json manifest{{"schemaVersion", 2}, {"mediaType", media_type::kOciManifest}};
    for (const std::size_t bytes : {std::size_t{100}, std::size_t{100'000}}) {
      const std::string content = p2p::testing::random_blob(bytes, GetParam());
      const std::string digest = cluster_.put(content).str();
      manifest["layers"].push_back({{"mediaType", "application/octet-stream"}, {"digest", digest}, {"size", bytes}});
      image_.emplace_back("/v2/library/app/blobs/" + digest, content);
    }
    manifest["config"] = manifest["layers"][0];
    image_.emplace(image_.begin(), kTagPath, manifest.dump());
    cluster_.tag("library/app:v1", cluster_.put(manifest.dump()));
    clock_.advance(1s);
  }

  ClusterHosts hosts() {
    std::vector<net::HostPort> all;
    for (FaultyNode& node : nodes_) all.push_back(node.address());
    return {std::make_unique<Hosts>(all), std::make_unique<Hosts>(all), std::make_unique<Hosts>(all)};
  }

  net::Task<Reply> request(std::string path) {
    return agent_->send(http::Method::kGet, agent_->agent->ports().registry, std::move(path), {}, {});
  }
  Reply get(std::string path) {
    const Duration began = clock_.elapsed();
    auto reply = clock_.run(agent_->loops.at(0).executor(), request(std::move(path)));
    longest_ = std::max(longest_, clock_.elapsed() - began);
    return reply ? *std::move(reply) : Reply{0, {}, reply.error().detail};
  }
  void expect_pull() {
    for (const auto& [path, content] : image_) {
      const Reply reply = get(path);
      ASSERT_EQ(reply.status, 200) << path << ": " << reply.body;
      EXPECT_TRUE(reply.body == content);
    }
  }
  net::Task<void> look_up_missing_tags(int count) {
    std::vector<net::Task<Reply>> requests;
    while (count-- > 0) requests.push_back(request(fmt::format("{}-{}", kTagPath, count)));
    for (const auto& reply : co_await net::parallel(std::move(requests), 100))
      EXPECT_EQ(reply.value_or(Reply()).status, 404);
    co_return Result<>();
  }
  void burst(int count) { EXPECT_TRUE(clock_.run(agent_->loops.at(0).executor(), look_up_missing_tags(count))); }

  int sum(std::atomic<int> FaultyNode::* counter) const {
    return nodes_[0].*counter + nodes_[1].*counter + nodes_[2].*counter;
  }
  /// From 1 to 1,000, which the first seed always gets.
  int random_slowdown() { return GetParam() == 0 ? 1000 : static_cast<int>(std::pow(1000, rng_.unit())); }
  Fault random_fault(Fault last) { return static_cast<Fault>(rng_.below(std::to_underlying(last) + 1U)); }

  /// Stopping waits for timers.
  void TearDown() override {
    std::atomic<bool> has_stopped = false;
    const std::jthread stopper([&] {
      agent_->agent->stop();
      has_stopped = true;
    });
    while (!has_stopped) clock_.advance(100ms);
  }

  net::ManualClock clock_;
  Rng rng_{GetParam()};
  FakeCluster cluster_;
  std::array<FaultyNode, 3> nodes_{{{cluster_, "127.0.0.11"}, {cluster_, "127.0.0.12"}, {cluster_, "127.0.0.13"}}};
  std::unique_ptr<TestAgent> agent_ = std::make_unique<TestAgent>(
      hosts(), "", 32 * 1024, 0, 0, GetParam() % 2 == 0 ? "stale_without_quorum" : "strict");
  std::vector<std::pair<std::string, std::string>> image_;  // paths and contents
  Duration longest_{};
};

TEST_P(Overload, SlowNodesFailNoPullAndGetFewExtraRequests) {
  for (FaultyNode& node : nodes_) node.slowdown = random_slowdown();
  expect_pull();
  EXPECT_LE(sum(&FaultyNode::tag_requests), 4);
  const int slowdown = random_slowdown();
  for (FaultyNode& node : nodes_) node.slowdown = slowdown;
  burst(50);
  EXPECT_LE(sum(&FaultyNode::tag_requests), 4 + 50 + 10);

  for (FaultyNode& node : nodes_) node.slowdown = 1;
  clock_.advance(10s);
  longest_ = {};
  EXPECT_FALSE(get(kTagPath).headers.has("Warning"));
  EXPECT_EQ(longest_, FaultyNode::kLatency);
}

TEST_P(Overload, OneWorkingNodeIsEnough) {
  const std::size_t working = rng_.below(3);
  for (const std::size_t other : {working + 1, working + 2}) nodes_.at(other % 3).set(random_fault(Fault::kBusy));
  const int slowdown = random_slowdown();
  nodes_.at(working).slowdown = slowdown;
  EXPECT_EQ(get(std::string(kTagPath) + "-missing").status, 404);
  EXPECT_LE(longest_, 15s);
  expect_pull();
}

TEST_P(Overload, ANodeThatOwesAResponseIsNotAskedFirstAgain) {
  for (const unsigned other : {GetParam() + 1, GetParam() + 2}) nodes_.at(other % 3).set(Fault::kFrozen);
  for (int round = 0; round < 3; ++round) {
    EXPECT_EQ(get(std::string(kTagPath) + "-missing").status, 404);
    clock_.advance(3500ms);
  }
  EXPECT_LE(sum(&FaultyNode::tag_requests), 3 + 2);
}

TEST_P(Overload, WithoutNodesTheRuntimeCanFallBackWithinTwentySeconds) {
  const std::size_t pulled = GetParam() % 3;
  for (std::size_t i = 0; i < pulled; ++i) ASSERT_EQ(get(image_[i].first).status, 200);
  for (FaultyNode& node : nodes_) node.set(GetParam() < 3 ? Fault::kFrozen : random_fault(Fault::kFailing));
  EXPECT_EQ(get(image_[pulled].first).status, 503);
  EXPECT_EQ(get("/v2/library/app/manifests/" + Digest::of("other").str() + "?ns=example.com").status, 503);
  EXPECT_LE(longest_, 20s);
}

TEST_P(Overload, BusyNodesAreRetriedWithBackoff) {
  for (FaultyNode& node : nodes_) node.set(Fault::kBusy);
  net::later(cluster_.loops.at(0).executor(), 20s, [node = &nodes_.at(rng_.below(3))] { node->set(Fault::kNone); });
  expect_pull();
  EXPECT_LE(sum(&FaultyNode::tag_requests), 15);
}

TEST_P(Overload, ABackendsRefusalIsNotRetried) {
  for (FaultyNode& node : nodes_) node.set(Fault::kBackendRefuses);
  const Reply reply = get(kTagPath);
  EXPECT_EQ(reply.status, 503);
  EXPECT_EQ(reply.headers.first("Retry-After"), "42");
  clock_.advance(10s);
  EXPECT_EQ(sum(&FaultyNode::tag_requests), 1);
}

TEST_P(Overload, ANodeWithAWrongPasswordFailsNoPull) {
  const std::size_t working = rng_.below(3);
  for (const std::size_t other : {working + 1, working + 2}) nodes_.at(other % 3).set(Fault::kWrongPassword);
  expect_pull();
}

TEST_P(Overload, APasswordThatIsWrongEverywhereCostsOneRequestPerNode) {
  for (FaultyNode& node : nodes_) node.set(Fault::kWrongPassword);
  EXPECT_EQ(get(kTagPath).status, 503);
  clock_.advance(10s);
  for (const FaultyNode& node : nodes_) EXPECT_EQ(node.tag_requests.load(), 1);
}

TEST_P(Overload, ForgottenConnectionsCostOneAttemptPerNode) {
  burst(60);
  ASSERT_GE(sum(&FaultyNode::connections), 60);
  for (FaultyNode& node : nodes_) node.forget_connections();
  EXPECT_EQ(get(kTagPath).status, 200);
  EXPECT_LE(longest_, 15s);
  clock_.advance(15s);
  burst(60);
  EXPECT_LE(sum(&FaultyNode::swallowed_tag_requests), 3);
}

INSTANTIATE_TEST_SUITE_P(Seeds, Overload, ::testing::Range(0U, 12U));

}  // namespace
}  // namespace kraken::agent::testing

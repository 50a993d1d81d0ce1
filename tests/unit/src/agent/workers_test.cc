// No error ends an agent's background work.

#include "src/net/workers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <future>

#include "src/agent/heartbeat.h"
#include "src/net/manual_clock.h"
#include "tests/unit/src/agent/fake_cluster.h"

namespace kraken::agent::testing {
namespace {

using ::testing::HasSubstr;

/// Stopping waits on timers, so the clock must move meanwhile.
void stop_while_time_passes(net::ManualClock& clock, const std::function<void()>& stop) {
  const auto stopped = std::async(std::launch::async, stop);
  while (stopped.wait_for(1ms) != std::future_status::ready) clock.advance(10ms);
}

class AgentWorkers : public ::testing::Test {
 protected:
  ~AgentWorkers() override {
    stop_while_time_passes(clock_, [this] { agent_.agent->stop(); });
  }

  std::string readiness() {
    auto request = agent_.send(http::Method::kGet, agent_.agent->ports().server, "/readiness", {}, "");
    return clock_.run(agent_.loops.at(0).executor(), std::move(request)).value().body;
  }

  net::ManualClock clock_;
  FakeCluster cluster_;
  TestAgent agent_{cluster_.hosts()};
  net::Workers& workers_ = agent_.agent->workers();
};

TEST_F(AgentWorkers, EachRunsAgainAfterAnErrorAndIsNamedUntilItRecovers) {
  const auto all = workers_.status();
  ASSERT_GE(all.size(), 12U);
  clock_.advance(1s);
  EXPECT_EQ(readiness(), "OK");

  for (const net::WorkerStatus& worker : all) workers_.inject_failure(worker.name, Error{Code::kIo, "injected"});
  clock_.advance(30s);
  EXPECT_EQ(readiness(), "OK") << "a passing failure is no problem";
  const auto all_keep_failing = [this] {
    return std::ranges::all_of(workers_.status(), &net::WorkerStatus::keeps_failing);
  };
  ASSERT_TRUE(clock_.advance_until(all_keep_failing, 5min));
  const std::string ill = readiness();
  EXPECT_THAT(ill, HasSubstr("injected"));
  for (const net::WorkerStatus& worker : all) EXPECT_THAT(ill, HasSubstr("worker " + worker.name + " keeps failing"));

  for (const net::WorkerStatus& worker : all) workers_.inject_failure(worker.name, std::nullopt);
  clock_.advance(5s);
  for (const net::WorkerStatus& worker : workers_.status()) EXPECT_EQ(worker.failures, 0U) << worker.name;
  EXPECT_EQ(readiness(), "OK");
}

class HeartbeatByDns : public ::testing::Test {
 protected:
  ~HeartbeatByDns() override {
    stop_while_time_passes(clock_, [this] {
      workers_.stop();
      cluster_.stop();
    });
  }

  net::Resolver::Lookup lookup() {
    return [resolves = resolves_](const std::string&) -> Result<net::Resolver::Addresses> {
      if (!*resolves) return fail(Code::kUnavailable, "no name server responds");
      return net::Resolver::Addresses{boost::asio::ip::make_address("127.0.0.1")};
    };
  }

  ClusterHosts hosts() {
    ClusterHosts made = nodes_.hosts();
    made.trackers = std::make_unique<Hosts>("nodes.test", nodes_.address().port, names_);
    return made;
  }

  net::Task<Heartbeat::Report> write_report(bool /*is_cluster_ready*/) {
    co_return Heartbeat::Report{{.name = "host", .address = has_moved_ ? "127.0.0.3" : "127.0.0.2"}, true};
  }

  net::Task<> take_reply(api::Heartbeat sent, Result<api::HeartbeatReply> reply) {
    ++(reply ? replies_ : failures_);
    EXPECT_TRUE(!reply || sent.address == "127.0.0.3");
    co_return Result<>();
  }

  net::ManualClock clock_;
  const std::shared_ptr<std::atomic<bool>> resolves_ = std::make_shared<std::atomic<bool>>(false);
  std::atomic<bool> has_moved_ = false;
  std::atomic<int> replies_ = 0, failures_ = 0;
  FakeCluster nodes_;
  net::Resolver names_{lookup()};
  net::Loops loops_{1, "agent"};
  net::FilePool pool_{1, 16};
  http::Client client_{pool_};
  Cluster cluster_{client_, hosts(), loops_.at(0).executor()};
  HealthWatch health_;
  net::Event requested_;
  net::Workers workers_;
  net::WorkerScope scope_{workers_, loops_.at(0).executor()};
  Heartbeat heartbeat_{cluster_,
                       health_,
                       requested_,
                       std::bind_front(&HeartbeatByDns::write_report, this),
                       std::bind_front(&HeartbeatByDns::take_reply, this),
                       scope_};
};

TEST_F(HeartbeatByDns, OutlivesAMoveBeforeTheClustersNameHasResolved) {
  workers_.start();
  ASSERT_TRUE(clock_.advance_until([this] { return failures_ > 0; }, 1min));
  has_moved_ = true;
  clock_.advance(1min);
  *resolves_ = true;
  EXPECT_TRUE(clock_.advance_until([this] { return replies_ > 0; }, 2min));
}

}  // namespace
}  // namespace kraken::agent::testing

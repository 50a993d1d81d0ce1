// The rollout's decisions, without hosts. tests/deploy runs them over ssh.

#include "tools/deploy/plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kraken::tools::deploy {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

/// Starts as three healthy nodes a, b and c that have reached the goal.
class Rollout : public testing::Test {
 protected:
  Rollout() {
    health::RingStatus ring{.cluster = "x", .epoch = 1, .settled = true};
    for (const std::string host : {"a", "b", "c"}) {
      goal_.members[host] = host;
      goal_.nodes.push_back({host, host, "files", "started", {5000}});
      ring.nodes.push_back({host, host, host, "active"});
    }
    for (const std::string host : {"a", "b", "c"})
      rows_[host] = {.label = host, .up = true, .ready = true, .version = "0.8.0", .incarnation = host, .ring = ring};
  }

  FactsByHost facts() {
    auto status = status_;
    for (const auto& [host, row] : rows_) status.nodes.push_back(row);
    FactsByHost all;
    for (const HostGoal& one : goal_.agents.empty() ? goal_.nodes : goal_.agents) {
      status.asked = one.label;
      all.emplace(
          one.host,
          fmt::format(
              "time=9\nlocal_time=9\nsystemd=yes\narchitecture=amd64\nglibc=2.36\nfree_mb=9999\nca=ca\nversion=0.8.0\n"
              "package=deb\nunit=active\nconfig=generated\nfiles=files\nstarted=started\nstatus={}\n{}",
              rows_.contains(one.host) ? message_text(status) : "", overrides_[one.host]));
    }
    return all;
  }

  void wipe(const std::string& host) {
    rows_.erase(host);
    overrides_[host] = "version=\nunit=inactive\nconfig=\n";
  }

  std::vector<std::string> steps() {
    const auto plan = goal_.agents.empty() ? plan_nodes(goal_, facts()) : plan_agents(goal_, facts());
    if (!plan) return {"error: " + plan.error().detail};
    if (!plan->waits_for.empty()) return {"wait: " + plan->waits_for};
    std::vector<std::string> out;
    for (const Step& step : plan->steps) out.push_back(fmt::format("{} {}", step.action, fmt::join(step.hosts, "")));
    return out;
  }

  Goal goal_{"0.8.0", "amd64", "deb", "ca", {}, {}, {}};
  health::ClusterStatus status_{.next = health::NextNode{.restart = true, .words = "b lags"},
                                .rollout = health::RolloutStatus{.version = 8}};
  std::map<std::string, health::NodeStatus> rows_;
  std::map<std::string, std::string> overrides_;
};

TEST_F(Rollout, InstallsAllNewNodesBeforeStartingThem) {
  EXPECT_THAT(steps(), ElementsAre());
  for (const char* host : {"a", "b", "c"}) wipe(host);
  EXPECT_THAT(steps(), ElementsAre("install abc", "start abc"));
}

TEST_F(Rollout, RestartsOneNodeAtATimeAndOnlyWhenSafe) {
  goal_.package = "newer";
  EXPECT_THAT(steps(), ElementsAre("restart a", "restart b", "restart c"));
  rows_["a"].ring.settled = false;
  EXPECT_THAT(steps(), ElementsAre(HasSubstr("wait: shards and blobs are moving")));
  status_.next->restart = false;
  EXPECT_THAT(steps(), ElementsAre("wait: b lags"));
  rows_["c"].ready = false;
  EXPECT_EQ(steps().front(), "restart c");
  rows_.clear();
  EXPECT_THAT(steps(), ElementsAre(HasSubstr("wait: b: it does not respond")));
}

TEST_F(Rollout, ReloadsChangedFiles) {
  goal_.nodes[0].files = goal_.nodes[1].files = "renewed";
  EXPECT_THAT(steps(), ElementsAre("reload a", "reload b"));
}

TEST_F(Rollout, ReplacesALostNodeBeforeUpgradingTheOthers) {
  goal_.package = "newer";
  goal_.members["c"] = goal_.nodes[2].host = "d";
  for (HostGoal& node : goal_.nodes) node.files = "moved";
  wipe("d");
  EXPECT_THAT(steps(), ElementsAre(HasSubstr("error: c is still running")));
  wipe("c");
  EXPECT_THAT(steps(),
              ElementsAre("install d", "start d", "reload a", "reload b", "admit:c a", "restart a", "restart b"));
  wipe("b");
  EXPECT_THAT(steps(), ElementsAre(HasSubstr("error: 2 nodes would be removed or replaced")));
}

TEST_F(Rollout, AdmitsAReplacementOnceTheClusterHasSeenIt) {
  rows_["c"] = {.label = "c", .up = true, .incarnation = "new"};
  EXPECT_THAT(steps(), ElementsAre("wait: c has not reached the cluster"));
  rows_["a"].ring.claimed.emplace();
  EXPECT_THAT(steps(), ElementsAre("wait: c has not reached the cluster"));
  rows_["a"].ring.claimed->push_back("c");
  EXPECT_THAT(steps(), ElementsAre("admit:c a"));
}

TEST_F(Rollout, RefusesARollbackAfterFinish) {
  goal_.version = "0.7.0+git1.0650551";
  EXPECT_THAT(steps(), ElementsAre(HasSubstr("cannot go back")));
  status_.rollout->version -= 1;
  EXPECT_EQ(steps().front(), "restart a");
}

TEST_F(Rollout, UpgradesAnUnsupportedReleaseOnlyOnceAllNodesAreStopped) {
  const auto refusal = ElementsAre(testing::AllOf(HasSubstr("error: a release before 0.7.0 runs on c,"),
                                                  HasSubstr("\n  ssh a sudo systemctl stop kraken-node\n  ssh b ")));
  rows_["c"].version = "0.6.0";
  EXPECT_THAT(steps(), refusal) << "the package may have been replaced without a restart";
  rows_.clear();
  overrides_["a"] = overrides_["b"] = "version=0.0.1\nunit=inactive\n";
  overrides_["c"] = "version=0.0.1\n";
  EXPECT_THAT(steps(), refusal) << "a node that does not respond is not stopped";
  overrides_["c"] = overrides_["a"];
  EXPECT_THAT(steps(), ElementsAre("install abc", "start abc"));
}

TEST_F(Rollout, RefusesUnfitHosts) {
  for (const auto& [fact, cause] : std::map<std::string, std::string>{{"glibc=2.9", "requires glibc 2.34"},
                                                                      {"architecture=arm64", "on amd64"},
                                                                      {"time=400", "clock"},
                                                                      {"unresolved= c", "cannot resolve c"},
                                                                      {"config=\nfree_mb=10", "10 MB free"},
                                                                      {"config=manual", "NODE_CONFIG"},
                                                                      {"ca=other", "another CA"},
                                                                      {"ca=", "ENABLE_TLS"}}) {
    overrides_["b"] = fact;
    EXPECT_THAT(steps(), ElementsAre(testing::AllOf(HasSubstr("error: b: "), HasSubstr(cause))));
  }
}

TEST_F(Rollout, RefusesATokenThatTheRunningNodesDoNotSend) {
  overrides_["b"] = "generated_tls=yes";
  EXPECT_THAT(steps(), ElementsAre());
  goal_.nodes[1].has_cluster_token = true;
  EXPECT_THAT(steps(), ElementsAre(HasSubstr("remove cluster.token")));
}

TEST_F(Rollout, OpensAClusterWithLoginsOnlyWhileItIsStopped) {
  goal_.is_open = true;
  EXPECT_THAT(steps(), ElementsAre());
  overrides_["b"] = "logins=yes";
  EXPECT_THAT(steps(), ElementsAre(HasSubstr("error: b: it has logins")));
}

TEST_F(Rollout, RestartsATenthOfTheAgentsAndStopsAtTwoPercentFailures) {
  for (int i = 0; i < 100; ++i) goal_.agents.push_back({"", std::to_string(i), "files", "changed", {}});
  EXPECT_EQ(steps().front(), "restart 0123456789");
  overrides_["0"] = "failed=did not start";
  overrides_["1"] = "error=no route to host";
  EXPECT_EQ(plan_agents(goal_, facts()).value().left_out.size(), 2U);
  overrides_["2"] = "failed=did not start";
  EXPECT_THAT(steps(), ElementsAre(HasSubstr("error: stopped because 2 of 100")));
}

}  // namespace
}  // namespace kraken::tools::deploy

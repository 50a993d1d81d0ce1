#include "src/node/tracker/inventory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/base/events.h"
#include "src/base/file.h"
#include "src/net/loop.h"
#include "src/net/manual_clock.h"
#include "tests/unit/src/node/peers/scripted_nodes.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::tracker {
namespace {

using namespace std::chrono_literals;
using health::AgentCounts;
using testing::ElementsAre;

constexpr const char* kNobody = R"({"agents": []})";

class AgentInventory : public ::testing::Test {
 protected:
  AgentInventory() {
    nodes_.add("other");
    nodes_.bodies["other"] = kNobody;
    restart();
  }

  std::filesystem::path record() const { return folder_.path() / "agents.json"; }

  void restart() {
    counters_ = {};
    inventory_.reset();
    agents_ = std::make_unique<Agents>();
    inventory_ =
        std::make_unique<Inventory>(Inventory::Deps{*agents_, nodes_, pool_, record(), [this] { return counters_; }});
  }
  void save(bool is_last) { EXPECT_TRUE(clock_.run(loop_.executor(), inventory_->save(is_last))); }
  AgentCounts review_after(Duration pause) {
    clock_.advance(pause);
    EXPECT_TRUE(clock_.run(loop_.executor(), inventory_->review()));
    return inventory_->counts();
  }

  void report(const std::string& name, PullTotals pulled = {}) {
    const AgentHealth health{.uptime_s = 1000, .version = "1.0"};
    EXPECT_TRUE(agents_->hear({.name = name, .address = "x", .health = health, .pulled = pulled}, name));
  }
  void say_farewell(const std::string& name, const std::string& except = "", PullTotals pulled = {}) {
    EXPECT_TRUE(agents_->hear({.name = name, .address = "x", .leaves = true, .except = except, .pulled = pulled}, name,
                              "self"));
  }
  /// `more` are further members of its record.
  void other_node_knows(const std::string& name, const std::string& address, const std::string& more) {
    nodes_.bodies["other"] = fmt::format(
        R"({{"agents": [{{"name": "{0}", "identity": "{0}", "address": "{1}", "node": "other", "policy": "", )"
        R"("port": 1, {2}}}]}})",
        name, address, more);
  }
  static std::size_t events_about(const std::string& name) {
    return static_cast<std::size_t>(std::ranges::count(events::recent(), name, &events::Event::subject));
  }

  net::ManualClock clock_;
  net::Loop loop_;
  net::FilePool pool_{1, 16};
  kraken::test::TemporaryFolder folder_;
  peers::test::ScriptedNodes nodes_;
  PullTotals counters_;
  std::unique_ptr<Agents> agents_;
  std::unique_ptr<Inventory> inventory_;
};

TEST_F(AgentInventory, ASilentAgentIsUnknownThenMissingForADayAcrossRestarts) {
  report("dies");
  EXPECT_EQ(review_after(45s), (AgentCounts{{"ready", 1}}));
  EXPECT_EQ(review_after(45s), (AgentCounts{{"unknown", 1}}));
  EXPECT_EQ(events_about("dies"), 0U);
  EXPECT_EQ(review_after(10s), (AgentCounts{{"missing", 1}}));
  EXPECT_THAT(inventory_->own().missing(), ElementsAre("dies (x)"));
  save(false);
  clock_.advance(1h);
  restart();
  EXPECT_EQ(inventory_->own().absent.at(0).version, "1.0");
  EXPECT_EQ(review_after(23h - 100s), (AgentCounts{{"missing", 1}}));
  EXPECT_EQ(review_after(1s), AgentCounts());
  EXPECT_EQ(events_about("dies"), 1U);
}

TEST_F(AgentInventory, ANodeThatWasDownGivesItsAgentsTimeToReport) {
  report("returns");
  report("died-meanwhile");
  save(true);
  clock_.advance(1h);
  restart();
  EXPECT_EQ(review_after(80s), (AgentCounts{{"unknown", 2}}));
  EXPECT_TRUE(agents_->list().empty());
  report("returns");
  EXPECT_EQ(review_after(20s), (AgentCounts{{"missing", 1}, {"ready", 1}}));
  report("died-meanwhile");
  EXPECT_EQ(inventory_->counts(), (AgentCounts{{"ready", 2}}));
}

TEST_F(AgentInventory, AnAgentThatTurnedToAnotherNodeIsNotMissing) {
  report("tells");
  report("moves");
  say_farewell("tells", "self");
  EXPECT_EQ(inventory_->counts(), (AgentCounts{{"ready", 2}}));
  say_farewell("tells", "other");
  other_node_knows("moves", "x", R"("heard_s": 3)");
  EXPECT_EQ(review_after(5min), AgentCounts());
  EXPECT_EQ(events_about("moves") + events_about("tells"), 0U);
}

TEST_F(AgentInventory, ANodeThatIsCutOffCallsNobodyMissing) {
  report("cut-off");
  nodes_.bodies.clear();
  EXPECT_EQ(review_after(5min), (AgentCounts{{"unknown", 1}}));
}

TEST_F(AgentInventory, AStoppedAgentCountsOnOneNode) {
  report("own");
  say_farewell("own");
  clock_.advance(1s);
  say_farewell("theirs");
  EXPECT_EQ(inventory_->counts(), (AgentCounts{{"stopped", 1}}));
  other_node_knows("theirs", "x", R"("heard_s": 60, "state": "stopped", "version": "1.0")");
  EXPECT_EQ(review_after(10s), (AgentCounts{{"stopped", 1}}));
  say_farewell("of-a-node-that-is-down");
  EXPECT_EQ(review_after(5min), (AgentCounts{{"stopped", 2}}));
  EXPECT_TRUE(inventory_->own().missing().empty());
  clock_.advance(1s);
  say_farewell("may-run-again-beside-a-silent-node");
  nodes_.bodies.clear();
  EXPECT_EQ(review_after(10s), (AgentCounts{{"stopped", 2}}));
}

TEST_F(AgentInventory, CountsACloneOnAnotherNodeAsAProblem) {
  report("vm");
  other_node_knows("vm", "y", R"("heard_s": 3, "uptime_s": 500)");
  EXPECT_EQ(review_after(10s), (AgentCounts{{"problem", 1}}));
  nodes_.bodies["other"] = kNobody;
  EXPECT_EQ(review_after(10s), (AgentCounts{{"ready", 1}}));
}

TEST_F(AgentInventory, ManyMissingAgentsMakeFewEvents) {
  for (int i = 0; i < 105; ++i) report(fmt::format("rack-{}", i));
  EXPECT_EQ(review_after(5min), (AgentCounts{{"missing", 105}}));
  EXPECT_EQ(events::recent().back().subject, "100 more agents");
}

TEST_F(AgentInventory, TheLastHourOutlivesAgentsAndTheNode) {
  clock_.advance(2h);
  report("a", {.served_bytes = 100});
  say_farewell("a", "", {.served_bytes = 20});
  say_farewell("of-another-node", "", {.served_bytes = 3});
  clock_.advance(30min);
  counters_.upstream_bytes = 50;
  save(true);
  restart();
  EXPECT_EQ(inventory_->last_hour().totals, (PullTotals{.served_bytes = 120, .upstream_bytes = 50}));
  EXPECT_GE(inventory_->last_hour().counted, 1h);
  clock_.advance(31min);
  EXPECT_EQ(inventory_->last_hour().totals, (PullTotals{.upstream_bytes = 50}));

  save(false);
  restart();
  clock_.advance(1min);
  EXPECT_EQ(inventory_->last_hour().totals.upstream_bytes, 50U);
  EXPECT_EQ(inventory_->last_hour().counted, 1min) << "a crash may have lost some";
}

TEST_F(AgentInventory, AnAgentThatTellsOnlyItsOwnHourCountsOnceAndLimitsTheCoverage) {
  clock_.advance(2h);
  const AgentHealth health{.uptime_s = 60, .last_hour = PullTotals{.served = 7, .peer_bytes = 9}};
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(agents_->hear({.name = "a", .address = "x", .health = health}));
  EXPECT_EQ(inventory_->last_hour().totals, (PullTotals{.served = 7, .peer_bytes = 9, .served_bytes = 9}));
  EXPECT_EQ(inventory_->last_hour().uncounted_caches, 1U);
  EXPECT_EQ(inventory_->last_hour().counted, 1min);
  say_farewell("a");
  EXPECT_EQ(inventory_->last_hour().counted, 0s);
}

TEST_F(AgentInventory, RoutineReportsNeedNoWrite) {
  report("a");
  const std::uint64_t revision = agents_->revision();
  report("a");
  review_after(10s);
  EXPECT_EQ(agents_->revision(), revision);
}

TEST_F(AgentInventory, ADamagedFileIsReported) {
  ASSERT_TRUE(file::replace(record(), "{"));
  restart();
  EXPECT_EQ(events::recent().back().code, "agents_forgotten");
}

}  // namespace
}  // namespace kraken::tracker

#include "src/node/preheat/fleet.h"

#include <gtest/gtest.h>

#include "src/net/loop.h"
#include "src/net/manual_clock.h"
#include "tests/unit/src/node/metadata/fake_port.h"
#include "tests/unit/src/node/peers/scripted_nodes.h"

namespace kraken::preheat {
namespace {

using namespace std::chrono_literals;

constexpr const char* kHasWeb1 = R"({"agents": {"web-1": ["127.0.0.1"]}, "just_started": false})";
constexpr const char* kHasWeb1And2 = R"({"agents": {"web-1": ["127.0.0.1"], "web-2": ["127.0.0.2"]}})";

/// This node has no agents. Node "a" has web-1, and node "b" none.
class PreheatFleet : public ::testing::Test {
 protected:
  PreheatFleet() {
    nodes_.add("a");
    nodes_.add("b");
    nodes_.bodies = {{"a", kHasWeb1}, {"b", "{}"}};
  }

  template <class T>
  Result<T> run(net::Task<T> task) {
    return clock_.run(loop_.executor(), std::move(task));
  }

  static Job job_for(const std::string& repository) {
    Job job;
    job.repository = repository;
    return job;
  }

  Job start(const std::string& selector) {
    Selection selection = run(fleet_.select({selector})).value();
    Job job = job_for("app");
    job.set_open_patterns(std::move(selection.open_patterns));
    job.missing = std::move(selection.missing);
    EXPECT_TRUE(run(jobs_.create(job, std::move(selection.agents))));
    return newest();
  }
  Job newest() { return run(jobs_.read()).value()->back(); }
  bool completes() { return run(fleet_.complete_selection(newest())).value(); }

  net::ManualClock clock_;
  net::Loop loop_;
  metadata::test::FakePort port_{metadata::Shards::make(2).value()};
  metadata::Client client_{port_, port_.shards(), port_.blocks};
  metadata::SettingsFollower followed_;
  Jobs jobs_{client_, followed_};
  tracker::Agents own_agents_;
  peers::test::ScriptedNodes nodes_;
  Duration silence_{};
  Fleet fleet_{jobs_, own_agents_, nodes_, [this](const std::string&) { return silence_; }};
};

TEST_F(PreheatFleet, AJobGetsTheAgentsOfANodeThatHasJustGoneDown) {
  clock_.advance(1h);
  nodes_.bodies.erase("b");
  const Job started = start("web-*");
  EXPECT_EQ(*started.agents, Targets{"web-1"});
  EXPECT_EQ(started.warning, kIncompleteRoster);

  nodes_.bodies["a"] = kHasWeb1And2;
  silence_ = kAgentsHaveMoved - 1s;
  EXPECT_FALSE(completes());
  silence_ = kAgentsHaveMoved;
  ASSERT_TRUE(completes());
  const Job completed = newest();
  EXPECT_EQ(*completed.agents, (Targets{"web-1", "web-2"}));
  EXPECT_EQ(completed.agent_count, 2U);
  EXPECT_TRUE(completed.open_patterns.empty());
  EXPECT_EQ(completed.warning, "");
}

TEST_F(PreheatFleet, APatternNamesTheMissingAgentsButDoesNotWaitForThem) {
  ASSERT_TRUE(own_agents_.hear({.name = "web-1", .address = "127.0.0.1"}));  // It has turned to node "a".
  ASSERT_TRUE(own_agents_.hear({.name = "web-2", .address = "127.0.0.2"}));
  ASSERT_TRUE(own_agents_.hear({.name = "db-1", .address = "127.0.0.3"}));
  ASSERT_TRUE(own_agents_.hear({.name = "web-4", .address = "127.0.0.4", .leaves = true}));
  clock_.advance(1h);
  own_agents_.mark_missing();
  const Job job = start("web-*");
  EXPECT_EQ(*job.agents, Targets{"web-1"});
  EXPECT_EQ(job.missing, std::vector<std::string>{"web-2 (127.0.0.2)"});
  EXPECT_EQ(run(fleet_.select({"all"})).value().missing.size(), 2U);
  EXPECT_TRUE(run(fleet_.select({"50%", "web-1"})).value().missing.empty());
  EXPECT_TRUE(run(fleet_.select({"db-*"})).error().detail.ends_with("missing: db-1 (127.0.0.3)"));
}

TEST_F(PreheatFleet, ANodeThatIsDownForLongHoldsNothingUp) {
  clock_.advance(1h);
  nodes_.bodies.erase("b");
  silence_ = 10min;
  EXPECT_TRUE(start("all").open_patterns.empty());
}

TEST_F(PreheatFleet, ANodeThatWasNeverHeardCountsAsDownSinceThisOneStarted) {
  nodes_.bodies.erase("b");
  silence_ = Duration::max();
  start("all");
  clock_.advance(kHeartbeat);
  EXPECT_FALSE(completes());
  clock_.advance(kAgentsHaveMoved - kHeartbeat);
  EXPECT_TRUE(completes());
}

TEST_F(PreheatFleet, AFreshClusterKnowsItsAgentsAfterOneHeartbeat) {
  nodes_.bodies["b"] = R"({"just_started": true})";
  start("all");
  clock_.advance(kHeartbeat);
  EXPECT_FALSE(completes());
  nodes_.bodies["b"] = "{}";
  ASSERT_TRUE(completes());
  EXPECT_EQ(*newest().agents, Targets{"web-1"});
}

TEST_F(PreheatFleet, AddingAgentsIsRepeatedAfterALostRace) {
  const Job stale = start("all");
  Job changed = stale;
  changed.summary.state = State::kRunning;
  ASSERT_TRUE(run(jobs_.update(changed)));
  clock_.advance(kHeartbeat);
  nodes_.bodies["a"] = kHasWeb1And2;
  EXPECT_EQ(run(fleet_.complete_selection(stale)).error().code, Code::kConflict);
  EXPECT_FALSE(newest().open_patterns.empty());
  ASSERT_TRUE(completes());
  EXPECT_EQ(newest().agent_count, 2U);
}

TEST_F(PreheatFleet, APatternDoesNotShareTheJobOfTheNamesThatItMatchesSoFar) {
  start("web-1");
  start("web-1");
  EXPECT_EQ(run(jobs_.read()).value()->size(), 1U);
  start("web-*");
  EXPECT_EQ(run(jobs_.read()).value()->size(), 2U);
}

TEST_F(PreheatFleet, TheNewestReportOfAnAgentCounts) {
  nodes_.bodies["a"] = R"({"web-1": [500, {"done_bytes": 7}], "web-2": [9000, {"finished": true}]})";
  nodes_.bodies["b"] = R"({"web-1": [4000, {"done_bytes": 3}]})";
  Sightings sightings;
  ASSERT_TRUE(run(fleet_.collect("id", sightings)));
  EXPECT_EQ(sightings.at("web-1").progress.done_bytes, 7U);
  EXPECT_TRUE(sightings.at("web-2").progress.finished);
}

TEST_F(PreheatFleet, AnAgentOfALeavingNodeIsSelectedAndItsProgressCounts) {
  nodes_.ring.at(1).leaves = true;
  EXPECT_EQ(*start("all").agents, Targets{"web-1"});
  nodes_.bodies["a"] = R"({"web-1": [0, {"finished": true}]})";
  Sightings sightings;
  ASSERT_TRUE(run(fleet_.collect("id", sightings)));
  EXPECT_TRUE(sightings.contains("web-1"));
}

TEST_F(PreheatFleet, AnAgentThatAJobMayYetGetKeepsPolling) {
  Job job = start("web-*");
  job.summary.on_nodes = true;
  const auto work_of = [&](const std::string& agent) {
    const Report report{.name = agent, .address = "127.0.0.2", .jobs = {}};
    return fleet_.exchange({job}, report, [](const std::string&) { return true; }).jobs;
  };
  EXPECT_FALSE(work_of("web-2").at(0).ready);
  EXPECT_TRUE(fleet_.local_progress(job.id).by_target.empty());

  job.agents = std::make_shared<Targets>(Targets{"web-1", "web-2"});
  job.set_open_patterns({});
  EXPECT_TRUE(work_of("web-2").at(0).ready);
  EXPECT_TRUE(work_of("db-1").empty());
}

TEST_F(PreheatFleet, AnAgentGetsOnlyItsJobsAndFailsThoseThatItMayNotPull) {
  std::vector<Job> all;
  for (const char* name : {"open", "secret", "elsewhere"}) {
    Job& job = all.emplace_back(job_for(name));
    job.id = name;
    job.agents = std::make_shared<Targets>(Targets{job.id == "elsewhere" ? "web@127.0.0.2" : "web@127.0.0.1"});
  }
  Report report{.name = "web", .address = "127.0.0.1", .jobs = {}};
  report.jobs["open"].done_bytes = 5;
  const Work work = fleet_.exchange(all, report, [](const std::string& repository) { return repository != "secret"; });
  ASSERT_EQ(work.jobs.size(), 1U);
  EXPECT_EQ(work.jobs.front().id, "open");
  EXPECT_EQ(message_text(fleet_.local_progress("open")),
            R"({"web@127.0.0.1":[0,{"done_bytes":5,"error":"","finished":false,"total_bytes":0}]})");
  EXPECT_TRUE(fleet_.local_progress("secret").by_target.at("web@127.0.0.1").progress.error.contains("permission"));
  EXPECT_TRUE(fleet_.local_progress("elsewhere").by_target.empty());
}

TEST_F(PreheatFleet, TheCoordinatorIsToldOnceWhenTheLastAgentOfThisNodeHasFinished) {
  Job job = job_for("app");
  job.id = "id";
  job.agents = std::make_shared<Targets>(Targets{"web-1", "web-2", "elsewhere"});
  const auto is_told_after = [&](const std::string& agent, bool finished) {
    const Report report{.name = agent, .address = "127.0.0.2", .jobs = {{"id", {.finished = finished}}}};
    fleet_.exchange({job}, report, [](const std::string&) { return true; });
    return fleet_.take_finished().contains("id");
  };
  EXPECT_FALSE(is_told_after("web-1", false));
  EXPECT_FALSE(is_told_after("web-2", true));
  EXPECT_TRUE(is_told_after("web-1", true));
  EXPECT_FALSE(is_told_after("web-1", true));
}

TEST(PreheatJob, UsersTakeTurns) {
  std::vector<Job> all;
  for (const char* user : {"alice", "alice", "bob", "carol"}) all.emplace_back().by = user;
  all.back().summary.state = State::kSuccess;
  std::string order;
  for (const Job& job : in_turns(all)) order += job.by + " ";
  EXPECT_EQ(order, "bob alice alice ");
}

TEST(PreheatJob, ClosingThePatternsKeepsAnotherWarning) {
  Job job;
  job.warning = "the tag may be out of date";
  job.set_open_patterns({"all"});
  EXPECT_TRUE(job.warning.ends_with(kIncompleteRoster));
  job.set_open_patterns({});
  EXPECT_EQ(job.warning, "the tag may be out of date");
}

TEST(PreheatJob, StoredRowsKeepTheirBytes) {
  const std::string job =
      R"({"agent_count":2,"by":"alice","created_ms":5,"digest":"d","id":"i","image":"a:1","include":["*.json"],)"
      R"("platform":"","repository":"a","summary":{"done":1,"done_bytes":3,"failed":1,"failures":{"x":"y"},)"
      R"("node_bytes":3,"on_nodes":true,"state":"RUNNING","total_bytes":9},"tag":"","timeout_seconds":60,)"
      R"("unpack":false,"warning":""})";
  EXPECT_EQ(message_text(parse_message<Job>(job).value()), job);
  const std::string run =
      R"({"by":"","counts":{"n":1},"done":0,"dry_run":false,"error":"","id":"i","kind":"gc","node":"a","phase":"",)"
      R"("started_ms":1,"state":"CANCELLED","subject":"","total":0,"updated_ms":2})";
  EXPECT_EQ(message_text(parse_message<jobs::Record>(run).value()), run);
}

}  // namespace
}  // namespace kraken::preheat

#include "src/node/preheat/summary.h"

#include <gtest/gtest.h>

#include "src/net/manual_clock.h"

namespace kraken::preheat {
namespace {

using namespace std::chrono_literals;

/// The nodes have an image of 100 bytes, and two agents are to get it.
class PreheatSummary : public ::testing::Test {
 protected:
  PreheatSummary() {
    job_.created_ms = jobs::unix_ms(clock_);
    job_.timeout_seconds = 600;
    job_.summary.on_nodes = true;
    set_targets({"a", "b"});
    progress_.nodes = finished();
  }

  static Progress finished(std::string error = {}) { return {100, 100, true, std::move(error)}; }
  void set_targets(Targets agents) {
    job_.agent_count = agents.size();
    job_.agents = std::make_shared<Targets>(std::move(agents));
  }
  void report(const std::string& agent, Progress progress) {
    progress_.agents[agent] = {std::move(progress), clock_.monotonic()};
  }
  Summary summary() const { return summarize(job_, progress_); }

  net::ManualClock clock_;
  Job job_;
  JobProgress progress_;
};

TEST_F(PreheatSummary, AJobSucceedsWithItsLastTarget) {
  report("a", finished());
  report("b", {.done_bytes = 40});
  EXPECT_EQ(summary().state, State::kRunning);
  EXPECT_EQ(summary().done_bytes, 240U);
  EXPECT_EQ(summary().total_bytes, 300U);
  report("b", finished());
  EXPECT_EQ(summary().state, State::kSuccess);
  EXPECT_EQ(summary().done, 3U);
}

TEST_F(PreheatSummary, AJobIsPendingUntilItsTurnAndFailsWithTheNodes) {
  job_.summary.on_nodes = false;
  progress_.nodes.reset();
  EXPECT_EQ(summary().state, State::kPending);
  progress_.nodes = finished("not found");
  EXPECT_EQ(summary().state, State::kFail);
  EXPECT_EQ(summary().failures.at("nodes"), "not found");
}

TEST_F(PreheatSummary, OnlyAnUnfinishedAgentFailsBySilence) {
  report("a", finished());
  clock_.advance(kSilenceMax);
  EXPECT_EQ(summary().state, State::kRunning);
  clock_.advance(1s);
  EXPECT_EQ(summary().state, State::kFail);
  EXPECT_EQ(summary().done, 2U);
  EXPECT_TRUE(summary().failures.at("b").starts_with("no report"));
}

TEST_F(PreheatSummary, AnAgentThatStillReportsTimesOut) {
  clock_.advance(601s);
  report("a", finished());
  report("b", {.done_bytes = 40});
  EXPECT_EQ(summary().state, State::kFail);
  EXPECT_EQ(summary().failures.at("b"), "timed out");
}

TEST_F(PreheatSummary, AJobWithOpenPatternsNeverSucceeds) {
  job_.set_open_patterns({"all"});
  report("a", finished());
  report("b", finished());
  EXPECT_EQ(summary().state, State::kRunning);
  clock_.advance(601s);
  EXPECT_EQ(summary().state, State::kFail);
  EXPECT_TRUE(summary().failures.contains("other agents"));
}

TEST_F(PreheatSummary, ManyFailuresStillFitInTheRow) {
  Targets agents;
  for (int i = 0; i < 1000; ++i) agents.insert("host-" + std::to_string(i));
  for (const std::string& agent : agents) report(agent, finished(std::string(1000, '"')));
  set_targets(agents);
  job_.summary = summary();
  EXPECT_EQ(job_.summary.failed, 1000U);
  EXPECT_FALSE(job_.summary.failures.empty());
  EXPECT_LT(message_text(job_).size(), metadata::state::kSettingBytesMax);
}

}  // namespace
}  // namespace kraken::preheat

#include "src/net/workers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>

#include "src/net/loop.h"
#include "src/net/manual_clock.h"

namespace kraken::net {
namespace {

using namespace std::chrono_literals;

Task<> append_name(std::string name, std::vector<std::string>& names) {
  names.push_back(std::move(name));
  co_return Result<>();
}

class WorkersTest : public testing::Test {
 protected:
  ~WorkersTest() override { EXPECT_TRUE(clock_.run(loop_.executor(), scope_.stop())); }

  void start(Worker worker) {
    worker.step = [this] { return count_step(); };
    scope_.add(std::move(worker));
    workers_.start();
  }

  int steps_within(Duration time) {
    clock_.advance(time);
    return steps_.exchange(0);
  }

  WorkerStatus only_status() const { return workers_.status().at(0); }

  Task<> count_step() {
    ++steps_;
    if (step_time_ > 0s) KR_CO_CHECK(co_await sleep_for(step_time_));
    if (is_broken_) co_return fail(error_, "broken");
    co_return Result<>();
  }

  ManualClock clock_;
  Loop loop_;
  Workers workers_;
  Event event_;
  std::atomic<int> steps_ = 0;
  std::atomic<bool> is_broken_ = false;
  Code error_ = Code::kIo;
  Duration step_time_{};
  WorkerScope scope_{workers_, loop_.executor()};
};

TEST_F(WorkersTest, NothingRunsBeforeTheStart) {
  scope_.add({.name = "early", .step = [this] { return count_step(); }, .first = Worker::kAtOnce});
  EXPECT_EQ(steps_within(1h), 0);
  workers_.start();
  EXPECT_EQ(steps_within(1h), 1);
}

TEST_F(WorkersTest, ASlowStepLengthensThePause) {
  step_time_ = 1s;
  start({.name = "slow", .step = {}, .every = 10s, .rest = 100});
  EXPECT_EQ(steps_within(9s), 0);
  EXPECT_EQ(steps_within(101s), 1);
  EXPECT_EQ(steps_within(2s), 1);
}

TEST_F(WorkersTest, NotificationsDuringAStepCauseOneMore) {
  step_time_ = 10s;
  start({.name = "woken", .step = {}, .woken_by = &event_});
  event_.notify();
  EXPECT_EQ(steps_within(1s), 1);
  event_.notify();
  event_.notify();
  EXPECT_EQ(steps_within(24h), 1);
}

TEST_F(WorkersTest, ANotificationDoesNotShortenARetry) {
  is_broken_ = true;
  start({.name = "retried", .step = {}, .first = Worker::kAtOnce, .woken_by = &event_, .retry = Backoff{8s, 8s}});
  EXPECT_EQ(steps_within(1s), 1);
  event_.notify();
  EXPECT_EQ(steps_within(4s), 0);
  EXPECT_EQ(steps_within(4s), 1);
}

TEST_F(WorkersTest, AFailureIsReportedFromAMinuteOnAndUntilASuccess) {
  is_broken_ = true;
  error_ = Code::kCancelled;  // only the scope's own cancellation ends a worker
  start({.name = "failing", .step = {}, .every = 10s});
  EXPECT_EQ(steps_within(65s), 6);
  EXPECT_FALSE(only_status().keeps_failing);
  EXPECT_EQ(steps_within(10s), 1);
  EXPECT_TRUE(only_status().keeps_failing);
  EXPECT_FALSE(only_status().last_success);

  is_broken_ = false;
  EXPECT_EQ(steps_within(10s), 1);
  EXPECT_FALSE(only_status().keeps_failing);
  EXPECT_TRUE(only_status().last_success);
  EXPECT_EQ(only_status().last_error.value().detail, "broken");
}

TEST_F(WorkersTest, AWorkerWithoutAnIntervalRunsAgainOnlyAfterAFailure) {
  is_broken_ = true;
  start({.name = "once", .step = {}, .first = Worker::kAtOnce});
  EXPECT_EQ(steps_within(59s), 1);
  is_broken_ = false;
  EXPECT_EQ(steps_within(24h), 1);
}

TEST(WorkerScopes, StopByStageAndThenNewestFirst) {
  Loop loop;
  Workers workers;
  std::vector<std::string> stopped;
  std::vector<std::unique_ptr<WorkerScope>> scopes;
  const auto add_scope = [&](std::string name, StopStage stage) {
    WorkerScope& scope = *scopes.emplace_back(std::make_unique<WorkerScope>(workers, loop.executor(), stage));
    scope.add({.name = name, .step = [] { return yield(); }, .every = Worker::kAtOnce});
    scope.finish_with([name, &stopped] { return append_name(name, stopped); });
  };
  add_scope("first", StopStage::kFirst);
  add_scope("older", StopStage::kMain);
  add_scope("newer", StopStage::kMain);
  add_scope("last", StopStage::kLast);
  workers.start();

  workers.stop(StopStage::kMain);
  EXPECT_THAT(stopped, testing::ElementsAre("first", "newer", "older"));
  workers.stop();
  EXPECT_THAT(stopped, testing::ElementsAre("first", "newer", "older", "last"));
}

}  // namespace
}  // namespace kraken::net

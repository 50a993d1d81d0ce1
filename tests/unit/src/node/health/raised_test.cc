// How the problems that components and workers raise reach /status.

#include "src/node/health/raised.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/node/health/problems.h"
#include "tests/unit/clocks.h"

namespace kraken::health {
namespace {

Strings raised_texts() {
  Strings texts;
  for (const RaisedProblem& problem : raised_problems()) texts.push_back(problem.text);
  return texts;
}

TEST(RaisedProblem, EndsWhenItIsResolvedOrExpiresOrItsReporterGoes) {
  kraken::test::SteppedClock clock;
  {
    ProblemReporter reporter(ProblemCode::kContent, {}, clock);
    reporter.raise("a", "old");
    reporter.raise("a", "lasting");
    reporter.raise("b", "brief", std::chrono::minutes(1));
    reporter.raise("c", "resolved");
    EXPECT_EQ(raised_texts(), (Strings{"resolved", "brief", "lasting"}));
    reporter.resolve("c");
    clock.advance(std::chrono::minutes(1));
    EXPECT_EQ(raised_texts(), Strings{"lasting"});
    reporter.replace_all({"found", "found"});
    EXPECT_EQ(raised_texts(), Strings{"found"});
  }
  EXPECT_EQ(raised_texts(), Strings{});
}

TEST(RaisedProblem, OnlyTheLatestAreKept) {
  ProblemReporter reporter(ProblemCode::kConflict);
  for (int i = 1; i <= 12; ++i) reporter.raise(std::to_string(i), std::to_string(i));
  EXPECT_EQ(raised_texts(), (Strings{"12", "11", "10", "9", "8", "7", "6", "5", "4", "3"}));
}

TEST(RaisedProblem, ItsSubjectSaysWhereToAct) {
  const RaisedProblems raised{{ProblemCode::kAuditLog, "x"},
                              {ProblemCode::kContent, "x", ProblemSubject::part_of_node("tasks")},
                              {ProblemCode::kContent, "x", ProblemSubject::shared("pins")},
                              {ProblemCode::kBackup, "x", ProblemSubject::cluster()}};
  Strings lines;
  for (const Problem& one : ranked(reported_by("a", raised)))
    lines.push_back(fmt::format("{} {} [{}] {}", one.severity, one.code, one.node, one.subject));
  EXPECT_EQ(lines, (Strings{"page audit_log [a] a", "ticket content [a] a:tasks", "ticket content [a] pins",
                            "ticket backup [] cluster"}));
}

TEST(RaisedProblem, FillsTheReleasedFields) {
  NodeStatus status;
  derive_problem_fields(status, {{ProblemCode::kCertificate, "1"},
                                 {ProblemCode::kUsersFile, "2"},
                                 {ProblemCode::kAuditLog, "3"},
                                 {ProblemCode::kOpenPeers, "4"},
                                 {ProblemCode::kConflict, "5"},
                                 {ProblemCode::kBackend, "6", ProblemSubject::shared(kBackendOwnership)},
                                 {ProblemCode::kBackend, "7", ProblemSubject::shared("s3")}});
  EXPECT_EQ((Strings{status.certificate, status.users_file, status.audit_log, status.open_peers}),
            (Strings{"1", "2", "3", "4"}));
  EXPECT_EQ(status.conflicts, Strings{"5"});
  EXPECT_EQ(status.foreign_backends, Strings{"6"});
}

class FailingWorker : public testing::Test {
 protected:
  bool is_reported(Problems problems = {}) {
    add_failing_workers(problems, "a", failing_, {worker_});
    return !problems.empty() && problems.back().is(ProblemCode::kWorkerFailing) &&
           problems.back().text == "worker pins keeps failing: why";
  }

  const Problems outage_{Problem::of(ProblemCode::kNoLeader, "", "shards", "no leader")};
  net::FailingWorkers failing_;
  net::WorkerStatus worker_{
      .name = "pins", .last_error = Error{Code::kUnavailable, "why"}, .failures = 5, .keeps_failing = true};
};

TEST_F(FailingWorker, IsReportedWhileItKeepsFailing) {
  EXPECT_TRUE(is_reported());
  worker_.keeps_failing = false;
  EXPECT_FALSE(is_reported());
}

TEST_F(FailingWorker, IsExplainedByAnOutageUntilItFailsWithoutOne) {
  EXPECT_FALSE(is_reported(outage_));
  EXPECT_FALSE(is_reported()) << "it has not run since";
  ++worker_.failures;
  EXPECT_FALSE(is_reported()) << "that step may have begun in the outage";
  ++worker_.failures;
  EXPECT_TRUE(is_reported());
}

TEST_F(FailingWorker, IsNotHiddenByAnOutageThatCannotBeItsCause) {
  worker_.last_error->code = Code::kCorrupt;
  EXPECT_TRUE(is_reported(outage_));
}

TEST_F(FailingWorker, IsListedAfterEveryOtherProblem) {
  const Problems all = ranked({Problem::of(ProblemCode::kWorkerFailing, "a", "a", "symptom"),
                               Problem::of(ProblemCode::kDown, "b", "b", "cause")});
  EXPECT_EQ(all.front().text, "cause");
}

}  // namespace
}  // namespace kraken::health

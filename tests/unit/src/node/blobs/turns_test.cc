// Which failures pass the turn to the next node. The errors cross the wire, as they do between nodes.

#include "src/node/blobs/backends/turns.h"

#include <gtest/gtest.h>

#include "src/api/response.h"
#include "src/net/manual_clock.h"
#include "storage/backend/backend.h"

namespace kraken::blobs {
namespace {

class TurnsTest : public testing::Test {
 protected:
  /// Returns the nodes that were asked, of "abc". The first `sick_count` fail with `error` after `delay`.
  std::string ask(const Error& error, std::size_t sick_count, Duration delay = {}, std::string backend = "hub") {
    Turns turns({"a", "b", "c"}, std::move(backend), outsiders_);
    std::string asked;
    outcome_ = {};
    while (const auto label = turns.next()) {
      asked += *label;
      Result<> result;
      if (std::string_view("abc").substr(0, sick_count).contains(*label)) {
        clock_.advance(delay);
        result = std::unexpected(api::error_of(api::answer_with_code(error), "node"));
      }
      if (turns.take(result)) return asked;
    }
    outcome_ = turns.failure();
    return asked;
  }

  const Error denied_ = backend::blamed({Code::kDenied, "HTTP 401", Refused::kPaused});
  net::ManualClock clock_;
  Outsiders outsiders_;
  Result<> outcome_;
};

TEST_F(TurnsTest, EveryFailureOfANodeIsLikeItsDeath) {
  for (const Code code : {Code::kUnavailable, Code::kDeadlineExceeded, Code::kDiskFull, Code::kIo, Code::kOverloaded,
                          Code::kInternal, Code::kOutcomeUnknown, Code::kCorrupt, Code::kClosed, Code::kProtocol,
                          Code::kUnsupported, Code::kNotLeader, Code::kDenied}) {
    SCOPED_TRACE(std::string(info(code).name));
    EXPECT_EQ(ask({code, "sick"}, 2, std::chrono::seconds(6)), "abc");
    EXPECT_TRUE(outcome_);
    EXPECT_EQ(ask({code, "sick"}, 3), "abc");
    ASSERT_FALSE(outcome_);
    EXPECT_EQ(outcome_.error().code, code);
  }
}

TEST_F(TurnsTest, WhatEveryNodeWouldRepeatIsAskedOnce) {
  for (const Error& error : {backend::blamed({Code::kOverloaded, "HTTP 429", Refused::kPaused}),
                             backend::blamed({Code::kUnavailable, "HTTP 503", Refused::kObject}),
                             backend::blamed({Code::kDigestMismatch, "other bytes"}), Error{Code::kNotFound, ""},
                             Error{Code::kPending, ""}, Error{Code::kRangeNotSatisfiable, ""}}) {
    EXPECT_EQ(ask(error, 1), "a") << error.to_string();
    ASSERT_FALSE(outcome_);
    EXPECT_EQ(outcome_.error().code, error.code);
  }
}

TEST_F(TurnsTest, ANodeWithoutAccessIsPassedAndThenAskedLastForAWhile) {
  for (const Error& error : {denied_, backend::blamed({Code::kUnavailable, "no route"})}) {
    EXPECT_EQ(ask(error, 1), "ab");
    EXPECT_TRUE(outcome_);
    EXPECT_EQ(ask(error, 1), "b");
    EXPECT_EQ(ask(error, 0, {}, "another"), "a");
    clock_.advance(Outsiders::kRememberFor);
  }
}

TEST_F(TurnsTest, WhatMostNodesCannotUseIsTheBackendsFailure) {
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(ask(denied_, 3), "ab");
    ASSERT_FALSE(outcome_);
    EXPECT_EQ(outcome_.error().blame, Blame::kBackend);
  }
}

TEST_F(TurnsTest, ASickNodeDoesNotHideThatTheOthersAreFull) {
  const Error full{Code::kDiskFull, "no room"};
  for (const Error& error : {denied_, Error{Code::kIo, "read-only"}}) {
    for (const char* sick : {"a", "b", "c"}) {
      Turns turns({"a", "b", "c"}, "hub", outsiders_);
      while (const auto label = turns.next())
        ASSERT_FALSE(turns.take(Result<>(std::unexpected(*label == sick ? error : full))));
      EXPECT_EQ(turns.failure().error().code, Code::kDiskFull) << sick << ": " << error.to_string();
    }
  }
}

TEST_F(TurnsTest, AClientWaitsForASilentBackendOnlyOnce) {
  EXPECT_EQ(ask(backend::blamed({Code::kDeadlineExceeded, "timed out"}), 3, Turns::kSilenceMax), "a");
}

TEST_F(TurnsTest, ANodeThatLacksTheBackendProvesNoAbsence) {
  const Error unknown{.code = Code::kNotFound, .detail = "", .blame = Blame::kAccess};
  EXPECT_EQ(ask(unknown, 3), "abc");
  ASSERT_FALSE(outcome_);
  EXPECT_EQ(outcome_.error().code, Code::kUnavailable);
  EXPECT_EQ(ask(unknown, 3, {}, ""), "a") << "this node has no such backend either";
  ASSERT_FALSE(outcome_);
  EXPECT_EQ(outcome_.error().code, Code::kNotFound);
}

}  // namespace
}  // namespace kraken::blobs

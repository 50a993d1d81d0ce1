#include "storage/backend/pauses.h"

#include <gtest/gtest.h>

#include "src/net/loop.h"
#include "src/net/manual_clock.h"
#include "storage/backend/http_service.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

class PausesTest : public ::testing::Test {
 protected:
  net::Task<void> respond() {
    if (++requests_ > refusals_) co_return Result<>();
    co_return std::unexpected(refusal_);
  }
  Result<> read(const Pauses& pauses, std::string object, std::string rate = "reads") {
    return clock_.run(loop_.executor(), pauses.run<void>({std::move(object), std::move(rate), "login"}, true,
                                                         [this] { return respond(); }));
  }

  net::ManualClock clock_;
  net::Loop loop_;
  Pauses pauses_;
  Error refusal_{Code::kOverloaded, "HTTP 429", Refused::kRate};
  int refusals_ = 1000;
  int requests_ = 0;
};

TEST_F(PausesTest, AShortRateLimitOnlyDelaysARead) {
  refusals_ = 2;
  EXPECT_TRUE(read(pauses_, "a"));
  EXPECT_LE(clock_.elapsed(), 900ms);
}

TEST_F(PausesTest, ALastingRateLimitGetsFewRequestsAndThenEnds) {
  EXPECT_EQ(read(pauses_, "a").error().refused, Refused::kPaused);
  EXPECT_EQ(requests_, 3);
  clock_.advance(1900ms);
  for (int i = 0; i < 100; ++i) EXPECT_FALSE(read(pauses_, std::to_string(i)));
  EXPECT_EQ(requests_, 3);
  refusals_ = 0;
  EXPECT_TRUE(read(pauses_, "a", "another kind"));
  EXPECT_TRUE(read(pauses_.of_backend("another"), "a"));
  clock_.advance(4s);
  EXPECT_TRUE(read(pauses_, "a"));
}

TEST_F(PausesTest, AnotherNodeWaitsAsLongAsTheBackendAsked) {
  const Pauses other;
  pauses_.set_publisher(std::bind_front(&Pauses::adopt, other));
  refusal_.retry_after_s = 200;
  refusals_ = 1;
  EXPECT_FALSE(read(pauses_, "a"));
  clock_.advance(190s);
  EXPECT_EQ(read(other, "b").error().retry_after_s, 10U);
  clock_.advance(10s);
  EXPECT_TRUE(read(pauses_, "a"));
  EXPECT_TRUE(read(other, "b"));
  EXPECT_EQ(clock_.elapsed(), 200s);
}

TEST_F(PausesTest, AForbiddenObjectAffectsNoOtherButARefusedLoginDoes) {
  refusal_ = {Code::kDenied, "HTTP 403", Refused::kObject};
  for (const char* object : {"a", "a", "b", "b"}) EXPECT_EQ(read(pauses_, object).error().code, Code::kDenied);
  EXPECT_EQ(requests_, 2);
  refusal_.refused = Refused::kLogin;
  for (const char* object : {"c", "d", "e"}) EXPECT_FALSE(read(pauses_, object, object));
  EXPECT_EQ(requests_, 3);
}

TEST_F(PausesTest, WhatOneNodeIsDeniedPausesNoOther) {
  const Pauses other;
  pauses_.set_publisher(std::bind_front(&Pauses::adopt, other));
  const Pauses::Keys keys{.object = "a", .rate = "reads", .login = "login", .shares_denials = false};
  for (const Refused kind : {Refused::kObject, Refused::kLogin}) {
    Error denied{Code::kDenied, "HTTP 403", kind};
    pauses_.record(keys, &denied);
    EXPECT_FALSE(clock_.run(loop_.executor(), pauses_.admit(keys)));
    EXPECT_TRUE(clock_.run(loop_.executor(), other.admit(keys)));
  }
}

TEST(Refusal, LastsAsTheHeadersSay) {
  const auto seconds = [](http::Headers headers) {
    http::ClientResponse response;
    response.status = 429;
    response.headers = std::move(headers);
    return as_refusal({Code::kOverloaded, ""}, response).retry_after_s;
  };
  EXPECT_EQ(seconds({}), 0U);
  EXPECT_EQ(seconds({{"Retry-After", "soon"}}), 0U);
  EXPECT_EQ(seconds({{"Retry-After", "7"}, {"RateLimit", R"("api";r=0;t=200)"}}), 7U);
  EXPECT_EQ(seconds({{"RateLimit", R"("api";r=0;t=200)"}}), 200U);
  EXPECT_EQ(seconds({{"RateLimit", R"("day";r=9;t=5000, "minute"; t=30; r=0)"}}), 30U);
  EXPECT_EQ(seconds({{"RateLimit", "limit=10, remaining=0, reset=12"}}), 12U);
  EXPECT_EQ(seconds({{"RateLimit-Reset", "9"}}), 9U);
}

}  // namespace
}  // namespace kraken::backend

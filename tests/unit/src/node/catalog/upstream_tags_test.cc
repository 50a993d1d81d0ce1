// How lookups of a tag at an upstream are shared and paced, on a manual clock.

#include "src/node/catalog/backends/upstream_tags.h"

#include <gtest/gtest.h>

#include <deque>

#include "src/net/loop.h"
#include "src/net/manual_clock.h"

namespace kraken::catalog {
namespace {

using namespace std::chrono_literals;

class UpstreamTagsTest : public ::testing::Test {
 protected:
  struct Caller {
    Result<UpstreamTags::Answer> answer;
    Duration took = Duration::max();
  };

  /// Arrives now.
  const Caller& pull(bool is_cached = true, std::string name = "app:latest") {
    Caller& added = pulls_.emplace_back();
    scope_.spawn("test.pull", run(added, std::move(name), is_cached));
    clock_.advance(1ms);
    return added;
  }

  net::Task<> run(Caller& one, std::string name, bool is_cached) {
    const Duration began = clock_.elapsed();
    UpstreamTags::Request request = [this](const auto&) { return head(); };
    one.answer = co_await tags_.ask(std::move(name), is_cached, std::move(request));
    one.took = clock_.elapsed() - began;
    co_return Result<>();
  }

  /// Answers with the value at its start.
  net::Task<UpstreamTags::Answer> head() {
    requests_.push_back(clock_.elapsed());
    const Result<Digest> value = value_;
    KR_CO_CHECK(co_await net::sleep_for(latency_));
    KR_CO_CHECK(value);
    co_return UpstreamTags::Answer{*value, true};
  }

  void TearDown() override { EXPECT_TRUE(clock_.run(loops_.at(0).executor(), scope_.stop())); }

  const Digest old_ = Digest::of("old");
  const Digest new_ = Digest::of("new");
  Result<Digest> value_ = old_;
  Duration latency_ = 50ms;
  std::vector<Duration> requests_;
  std::deque<Caller> pulls_;
  net::ManualClock clock_;
  net::Loops loops_{1};
  UpstreamTags tags_{scope_};
  net::Scope scope_{loops_.at(0).executor()};
};

TEST_F(UpstreamTagsTest, APullDoesNotTakeTheAnswerToAnEarlierRequest) {
  const Caller& first = pull();
  value_ = new_;
  const Caller& second = pull();
  clock_.advance(5s);
  EXPECT_EQ(first.answer.value().digest, old_);
  EXPECT_EQ(first.took, latency_);
  EXPECT_EQ(second.answer.value().digest, new_);
  EXPECT_TRUE(second.answer.value().is_current);
}

TEST_F(UpstreamTagsTest, ACrowdCostsOneRequestASecondAndEachPullWaitsOnce) {
  for (int i = 0; i < 100; ++i) {
    pull();
    clock_.advance(49ms);
  }
  clock_.advance(5s);
  EXPECT_LE(requests_.size(), 6U);
  for (std::size_t i = 1; i < requests_.size(); ++i) EXPECT_GE(requests_[i] - requests_[i - 1], 1s);
  for (const Caller& one : pulls_) EXPECT_LE(one.took, 1s + 2 * latency_);
}

TEST_F(UpstreamTagsTest, OtherTagsAndPullsAfterASecondDoNotWait) {
  pull();
  const Caller& other = pull(true, "app:other");
  clock_.advance(1100ms);
  const Caller& later = pull();
  clock_.advance(1s);
  EXPECT_EQ(other.took, latency_);
  EXPECT_EQ(later.took, latency_);
}

TEST_F(UpstreamTagsTest, AFailureIsNotRemembered) {
  value_ = fail(Code::kUnavailable, "down");
  const Caller& failed = pull();
  value_ = new_;
  const Caller& next = pull();
  clock_.advance(5s);
  EXPECT_EQ(failed.answer.error().code, Code::kUnavailable);
  EXPECT_EQ(next.answer.value().digest, new_);
}

TEST_F(UpstreamTagsTest, OnlyPullsWithoutACachedValueWaitForALateRequest) {
  latency_ = 4s;
  const Caller& first = pull();
  clock_.advance(3s);
  const Caller& cached = pull();
  const Caller& cold = pull(false);
  clock_.advance(5s);
  EXPECT_EQ(first.answer.error().code, Code::kDeadlineExceeded);
  EXPECT_EQ(first.took, 2s);
  EXPECT_EQ(cached.answer.error().code, Code::kDeadlineExceeded);
  EXPECT_EQ(cached.took, 0s);
  EXPECT_EQ(cold.answer.value().digest, old_);
  EXPECT_FALSE(cold.answer.value().is_current);
  EXPECT_EQ(requests_.size(), 1U);
}

}  // namespace
}  // namespace kraken::catalog

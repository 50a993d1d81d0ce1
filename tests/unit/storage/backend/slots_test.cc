// How many blobs go to one service and come from it at once.

#include "storage/backend/slots.h"

#include <gmock/gmock.h>

#include <atomic>
#include <thread>

#include "src/net/deadline.h"
#include "src/net/loop.h"
#include "src/net/scope.h"
#include "storage/backend/circuit_breaker.h"
#include "storage/backend/text_download.h"
#include "tests/unit/clocks.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

class SlotsTest : public ::testing::Test {
 protected:
  ~SlotsTest() override { loops_.stop(); }

  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }

  kraken::test::SteppedClock clock_;
  net::Loops loops_{2};
};

TEST_F(SlotsTest, WhoeverFindsNoneFreeWaitsAndGivesUpAsItsCallerDoes) {
  Slots slots(2, clock_);
  auto one = run(slots.take());
  const auto two = run(slots.take());
  ASSERT_TRUE(one && two);
  EXPECT_FALSE(slots.try_take());
  EXPECT_EQ(run(net::with_deadline(50ms, slots.take())).error().code, Code::kDeadlineExceeded);
  *one = Slots::Slot();
  EXPECT_TRUE(slots.try_take()) << "whoever gave up left the line";
}

net::Task<void> wait(Slots* slots, std::vector<std::size_t>* served, std::size_t number) {
  KR_CO_TRY(const Slots::Slot slot, co_await slots->take());
  served->push_back(number);
  co_return Result<>();
}

TEST_F(SlotsTest, ALoneRepositoryGetsAllSlotsAndKeepsNoOtherWaiting) {
  Slots slots(8, clock_);
  std::vector<Slots::Slot> held;
  while (auto slot = slots.try_take("hub/team-a/app")) held.push_back(*std::move(slot));
  EXPECT_EQ(held.size(), 8U);
  while (auto slot = slots.try_take(fmt::format("hub/team-a/{}", held.size()))) held.push_back(*std::move(slot));
  EXPECT_EQ(held.size(), 10U);
  const auto other = slots.try_take("hub/team-b/app");
  EXPECT_TRUE(other);
  EXPECT_FALSE(slots.try_take("hub/team-b/app"));
}

net::Task<void> wait_as(Slots* slots, std::string repository, std::string* served) {
  KR_CO_TRY(const Slots::Slot slot, co_await slots->take(repository));
  *served += repository;
  co_return Result<>();
}

TEST_F(SlotsTest, AFreeSlotGoesToTheRepositoryWithTheFewest) {
  Slots slots(4, clock_);
  std::vector<Slots::Slot> held;
  for (const char* repository : {"b", "a", "a", "a"}) held.push_back(run(slots.take(repository)).value());
  std::string served;
  net::Scope scope(loops_.at(0).executor());
  for (const char* repository : {"a", "a", "b"}) scope.spawn("waits", wait_as(&slots, repository, &served));
  ASSERT_TRUE(run(net::yield()));
  held.pop_back();
  scope.stop_and_wait(1min);
  EXPECT_EQ(served, "baa");
}

TEST_F(SlotsTest, TheLineIsServedInItsOrderAndHasAnEnd) {
  Slots slots(1, clock_);
  auto first = run(slots.take()).value();
  std::vector<std::size_t> served;
  net::Scope scope(loops_.at(0).executor());
  for (std::size_t i = 0; i < Slots::kWaitingMax; ++i) scope.spawn("waits", wait(&slots, &served, i));
  EXPECT_EQ(run(slots.take()).error().code, Code::kOverloaded);
  first = Slots::Slot();
  while (scope.size() > 0) std::this_thread::sleep_for(1ms);
  EXPECT_EQ(served.size(), Slots::kWaitingMax);
  EXPECT_TRUE(std::ranges::is_sorted(served));
  scope.stop_and_wait();
}

TEST_F(SlotsTest, AServiceThatIsAskedForTooMuchHalvesThemAndOneMoreComesWithEachSecond) {
  Slots slots(8, clock_);
  slots.slow_down();
  slots.slow_down();  // of a request that was on its way with the first
  EXPECT_EQ(slots.width(), 4U);
  clock_.advance(2s);
  EXPECT_EQ(slots.width(), 6U);
  for (int i = 0; i < 5; ++i) {
    clock_.advance(1s);
    slots.slow_down();
  }
  EXPECT_EQ(slots.width(), 1U) << "never none";
  const Slots::Slot only = run(slots.take()).value();
  EXPECT_FALSE(slots.try_take());
  clock_.advance(1h);
  EXPECT_EQ(slots.width(), 8U);
  EXPECT_TRUE(slots.try_take());
}

/// Notes how many of its blobs are under way at once.
class Counting final : public Backend {
 public:
  explicit Counting(std::atomic<int>& most) : most_(most) {}
  net::Task<Object> stat(std::string) override { co_return Object(); }
  net::Task<std::unique_ptr<Download>> open(std::string, std::uint64_t) override {
    note(++running_);
    KR_CO_CHECK(co_await net::sleep_for(5ms));
    --running_;
    co_return std::make_unique<TextDownload>("content");
  }
  net::Task<std::vector<std::string>> list(std::string, std::size_t) override { co_return std::vector<std::string>(); }
  net::Task<void> write(std::string, File) override {
    note(++running_);
    KR_CO_CHECK(co_await net::sleep_for(5ms));
    --running_;
    co_return Result<>();
  }
  net::Task<void> put(std::string, std::string) override { co_return Result<>(); }
  net::Task<void> remove(std::string) override { co_return Result<>(); }

 private:
  void note(int running) {
    for (int most = most_; running > most && !most_.compare_exchange_weak(most, running);) {
    }
  }
  std::atomic<int>& most_;
  std::atomic<int> running_ = 0;
};

net::Task<void> read(CircuitBreaker* watched) {
  KR_CO_TRY(const auto download, co_await watched->open("key", 0));
  std::string content(100, '\0');
  KR_CO_CHECK(co_await download->read(content));
  KR_CO_CHECK(co_await download->read(content));
  co_return Result<>();
}

TEST_F(SlotsTest, NoMoreBlobsGoAndComeThanTheEntryAllowsAndNothingSmallWaitsForThem) {
  std::atomic<int> most = 0;
  CircuitBreaker watched(std::make_unique<Counting>(most), std::make_shared<Slots>(3), nullptr);
  net::Scope one(loops_.at(0).executor());
  net::Scope other(loops_.at(1).executor());
  for (int i = 0; i < 20; ++i) {
    one.spawn("reads", read(&watched));
    other.spawn("writes", watched.write("key", File()));
  }
  while (one.size() + other.size() > 0) std::this_thread::sleep_for(1ms);
  EXPECT_EQ(most, 3);

  auto held = std::vector<std::unique_ptr<Download>>();
  for (int i = 0; i < 3; ++i) held.push_back(run(watched.open("key", 0)).value());
  EXPECT_EQ(run(net::with_deadline(50ms, watched.open("key", 0))).error().code, Code::kDeadlineExceeded);
  EXPECT_TRUE(run(watched.stat("key")));
  EXPECT_TRUE(run(watched.put("key", "x")));
  EXPECT_EQ(run(watched.read_small("key", 100)).value(), "content");
  one.stop_and_wait();
  other.stop_and_wait();
}

}  // namespace
}  // namespace kraken::backend

#include "http/work_queue.h"

#include <gtest/gtest.h>

#include "http/body_budget.h"
#include "src/net/loop.h"
#include "src/net/parallel.h"

namespace kraken::http {
namespace {

/// Work that uses up a turn's slice, and then has a second step.
net::Task<void> long_work(char user, std::string& order) {
  KR_CO_CHECK(co_await WorkQueue::of(co_await boost::asio::this_coro::executor).wait({user}));
  order += user;
  std::this_thread::sleep_for(std::chrono::milliseconds(50));
  KR_CO_CHECK(co_await net::yield());
  order += '.';
  co_return Result<>();
}

net::Task<std::string> order_of(std::string users) {
  std::string order;
  std::vector<net::Task<void>> work;
  for (const char user : users) work.push_back(long_work(user, order));
  co_await net::parallel(std::move(work), users.size());
  co_return order;
}

TEST(WorkQueue, RunningWorkGoesFirstAndUsersTakeTurns) {
  net::Loop loop;
  EXPECT_EQ(net::block_on(loop.executor(), order_of("aaaabbc")).value(), "a.b.c.a.b.a.a.");
}

/// For how many of 400 ticks the first of `busy` is held, while they queue requests and alice sends one per tick.
int held_ticks(std::string_view busy, bool stalls, bool has_alice) {
  FloodGuard guard;
  int held = 0;
  for (int tick = 0; tick < 400; ++tick) {
    const MonotonicTime now = std::chrono::hours(1) + tick * std::chrono::milliseconds(100);
    if (stalls) guard.stalled(now);
    for (std::size_t i = 0; i < 30; ++i) guard.arrived({busy[i % busy.size()]}, true, now);
    guard.arrived(has_alice ? "alice" : "", true, now);
    EXPECT_FALSE(guard.holds("alice", now));
    held += guard.holds({busy.front()}, now) ? 1 : 0;
  }
  return held;
}

TEST(FloodGuard, AFloodYieldsHalfTheTimeAndOnlyToOthersWhoLackCpuTime) {
  EXPECT_EQ(held_ticks("b", true, true), 200);
  EXPECT_EQ(held_ticks("b", true, false), 0);
  EXPECT_EQ(held_ticks("b", false, true), 0);
  EXPECT_EQ(held_ticks("bcd", true, true), 0);
}

TEST(BodyBudget, AUserGetsHalfAndAClusterWithoutUsersAll) {
  BodyBudget budget(64 << 20);
  std::deque<BodyBudget::Lease> leases;
  const auto megabytes_for = [&](const std::string& user) {
    int count = 0;
    while (leases.emplace_back(budget).grow_to(1 << 20, user)) ++count;
    return count;
  };
  EXPECT_EQ(megabytes_for("bob"), 32);
  EXPECT_EQ(megabytes_for("carol"), 16);
  EXPECT_EQ(megabytes_for("alice"), 8);
  leases.clear();
  EXPECT_EQ(megabytes_for(""), 64);
}

}  // namespace
}  // namespace kraken::http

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

#include "http/seats.h"

#include <gtest/gtest.h>

#include <deque>

#include "http/errors.h"
#include "http/request_info.h"
#include "http/seat_tuning.h"
#include "src/base/human.h"
#include "src/net/manual_clock.h"
#include "tests/unit/http/http_fixture.h"

namespace kraken::http {
namespace {

using namespace std::chrono_literals;
using Kind = Seats::Kind;

constexpr CpuLimit kSmallQuota{.cores = 0.25, .is_quota = true};  // one seat for writes, four for reads
constexpr CpuLimit kTinyQuota{.cores = 0.05, .is_quota = true};

struct Claimant {
  Claimant(Seats& seats, Kind kind) : seat(seats, head, kind) {}
  bool runs() { return seat.try_take(); }

  RequestHead head;
  Seat seat;
};

class SeatsTest : public ::testing::Test {
 protected:
  using Claim = std::unique_ptr<Claimant>;

  /// The first window passes with that load.
  void start(CpuLimit limit, double load = 1) {
    limit_ = limit;
    seats_.emplace(Seats::Deps{.cpu_used = [this] { return used_.load(); },
                               .cpu_limit = [this] { return limit_; },
                               .on_held = [this](MonotonicTime) { ++held_; }});
    pass(seating::kWindow, load);
  }
  void use(Duration cpu, Duration within) {
    used_ = used_.load() + cpu;
    clock_.advance(within);
  }
  void pass(Duration time, double load) { use(std::chrono::duration_cast<Duration>(time * load * limit_.cores), time); }

  Claim arrive(const std::string& user, Kind kind = Kind::kWrite) {
    auto claim = std::make_unique<Claimant>(*seats_, kind);
    claim->head.subject = {Subject::Kind::kUser, user};
    claim->runs();
    return claim;
  }
  Claim copy_for(const std::string& user) {
    auto claim = std::make_unique<Claimant>(*seats_, Kind::kWrite);
    claim->head.is_from_node = true;
    claim->head.headers.set(kUserHeader, user);
    claim->runs();
    return claim;
  }
  std::deque<Claim> flood(const std::string& user, Kind kind, int count) {
    std::deque<Claim> claims;
    for (int i = 0; i < count; ++i) claims.push_back(arrive(user, kind));
    return claims;
  }
  static int running(const std::deque<Claim>& claims) {
    int count = 0;
    for (const Claim& claim : claims) count += claim->runs() ? 1 : 0;
    return count;
  }

  /// The part of kTinyQuota that bob's flood gets. Alice reads ten times a second, unless that costs nothing.
  double share_of_flood(Kind kind, Duration alices_cost) {
    start(kTinyQuota);
    std::deque<Claim> bobs = flood("bob", kind, 16);
    Duration his{};
    for (int tick = -2000; tick < 10'000; ++tick) {
      if (tick % 100 == 0 && alices_cost > 0s) {
        const Claim alice = arrive("alice", Kind::kRead);
        EXPECT_TRUE(alice->runs());
        use(alices_cost, 1ms);
      } else if (bobs.front()->runs()) {
        use(1ms, 1ms);
        if (tick >= 0) his += 1ms;
        bobs.pop_front();
        bobs.push_back(arrive("bob", kind));
      } else {
        use(0s, 1ms);
      }
    }
    return in_seconds(his) / (10 * kTinyQuota.cores);
  }

  net::ManualClock clock_;
  std::atomic<Duration> used_{};
  std::atomic<int> held_ = 0;
  CpuLimit limit_;
  std::optional<Seats> seats_;
};

TEST_F(SeatsTest, NothingIsLimitedWhileCpuIsSpare) {
  start(kSmallQuota, 0.9);
  EXPECT_EQ(running(flood("bob", Kind::kWrite, 100)), 100);
  EXPECT_EQ(running(flood("carol", Kind::kRead, 100)), 100);
  EXPECT_EQ(held_.load(), 0);
}

TEST_F(SeatsTest, WithoutAQuotaOnlyCompetingUsersAreLimited) {
  start({.cores = 1, .is_quota = false});
  EXPECT_EQ(running(flood("bob", Kind::kWrite, 20)), 20);
  EXPECT_FALSE(arrive("bob")->seat.is_limited());
  const Claim alice = arrive("alice", Kind::kRead);
  EXPECT_TRUE(alice->seat.is_limited());
  EXPECT_EQ(running(flood("bob", Kind::kWrite, 20)), 4);
}

TEST_F(SeatsTest, ANewcomerGoesBeforeAFloodWhichKeepsItsOrder) {
  start(kSmallQuota);
  auto bobs = flood("bob", Kind::kWrite, 3);
  Claim alice = arrive("alice");
  EXPECT_FALSE(alice->runs());
  bobs.pop_front();
  EXPECT_TRUE(alice->runs());
  EXPECT_EQ(running(bobs), 0);
  alice.reset();
  EXPECT_TRUE(bobs[0]->runs());
  EXPECT_FALSE(bobs[1]->runs());
  EXPECT_EQ(held_.load(), 2);
}

TEST_F(SeatsTest, ACopyNeverWaitsAndCountsForItsUser) {
  start(kSmallQuota);
  const Claim copy = copy_for("alice");
  Claim first = arrive("bob");
  EXPECT_TRUE(first->runs());
  EXPECT_TRUE(copy_for("bob")->runs());
  const Claim alice = arrive("alice");
  const Claim bob = arrive("bob");
  first.reset();
  EXPECT_TRUE(bob->runs());
  EXPECT_FALSE(alice->runs());
}

TEST_F(SeatsTest, AClientCannotPassForANodeOrAnotherUser) {
  RequestHead head;
  head.subject = {Subject::Kind::kUser, "bob"};
  head.headers.set(kUserHeader, "alice");
  EXPECT_FALSE(is_sent_by_node(head));
  EXPECT_EQ(user_of(head), "bob");
}

TEST_F(SeatsTest, APullWaitsForNoFlood) {
  start(kSmallQuota);
  const auto writes = flood("carol", Kind::kWrite, 10);
  const auto reads = flood("bob", Kind::kRead, 20);
  EXPECT_EQ(running(reads), 4);
  EXPECT_EQ(running(flood("alice", Kind::kRead, 5)), 3);
}

TEST_F(SeatsTest, ATransferKeepsItsPlaceForOneTurn) {
  start(kSmallQuota);
  auto bobs = flood("bob", Kind::kWrite, 3);
  bobs[0]->seat.give_up();
  EXPECT_TRUE(bobs[1]->runs());
  EXPECT_FALSE(bobs[0]->seat.try_take(1));
  EXPECT_TRUE(bobs[1]->seat.try_take(seating::kTurnBytes - 1));
  EXPECT_FALSE(bobs[1]->seat.try_take(1));
  EXPECT_TRUE(bobs[0]->runs());
  bobs.pop_front();
  EXPECT_TRUE(bobs[1]->runs());
}

TEST_F(SeatsTest, ATransferThatCausesAShortageIsLimitedToo) {
  start(kSmallQuota, 0);
  const auto bobs = flood("bob", Kind::kWrite, 5);
  pass(seating::kWindow, 1);
  EXPECT_EQ(running(bobs), 1);
}

TEST_F(SeatsTest, WritesLeavePartOfAQuotaUnused) {
  EXPECT_NEAR(share_of_flood(Kind::kWrite, 0s), seating::kUsualShare, 0.03);
}

TEST_F(SeatsTest, AFloodLeavesMoreToAUserWhoNeedsIt) {
  EXPECT_NEAR(share_of_flood(Kind::kWrite, 2500us), seating::kContestedShare, 0.1);
  EXPECT_NEAR(share_of_flood(Kind::kRead, 2500us), seating::kContestedShare, 0.1);
}

TEST_F(SeatsTest, OtherWorkCannotStarveWrites) {
  start(kSmallQuota);
  arrive("bob").reset();
  pass(100ms, 1);
  const Claim bob = arrive("bob");
  EXPECT_FALSE(bob->runs());
  pass(seating::kRestMax, 1);
  EXPECT_TRUE(bob->runs());
}

TEST_F(SeatsTest, ARequestThatHangsLosesItsSeat) {
  start({.cores = 0.25, .is_quota = false});
  const Claim hanging = arrive("bob");
  const Claim alice = arrive("alice");
  pass(seating::kLease - 1ms, 1);
  EXPECT_FALSE(alice->runs());
  pass(1ms, 1);
  EXPECT_TRUE(alice->runs());
}

TEST_F(SeatsTest, SeatsDoubleWhileTheCpuIdlesUntilTheShortageEnds) {
  start(kSmallQuota);
  const auto bobs = flood("bob", Kind::kWrite, 100);
  for (const int expected : {2, 4, 8}) {
    pass(seating::kWindow, 0);
    EXPECT_EQ(running(bobs), expected);
  }
  pass(seating::kShortageLasts, 0);
  EXPECT_EQ(running(bobs), 100);
}

TEST_F(SeatsTest, AWaitEndsAtItsTimeoutOrWhenTimeMakesRoom) {
  start(kSmallQuota);
  net::Loop loop;
  net::FilePool pool(1, 4);
  net::Workers workers;
  net::WorkerScope scope(workers, loop.executor());
  scope.add(seats_->worker(pool));
  workers.start();
  const auto bobs = flood("bob", Kind::kWrite, 3);
  EXPECT_EQ(clock_.run(loop.executor(), bobs[1]->seat.wait(10ms)).error().code, Code::kDeadlineExceeded);
  EXPECT_TRUE(clock_.run(loop.executor(), bobs[2]->seat.wait(seating::kWindow + seating::kTick)));
}

net::Task<> count_and_echo(std::atomic<int>& begun, Exchange& exchange) {
  ++begun;
  KR_CO_TRY(std::string body, co_await exchange.read_all(100));
  co_return co_await exchange.reply(200, {}, std::move(body));
}

// Time stands still, so only the requests themselves can free the seat.
TEST_F(SeatsTest, AServerWaitsForASeatAndGivesItUpForASlowClient) {
  start(kSmallQuota);
  std::atomic<int> begun = 0;
  net::Loops loops(1);
  net::FilePool pool(1, 4);
  Router router;
  router.add(Route{Method::kPut, "/tag", Port::kRegistryPort, Need::a_login(), Action::kSetTag, Api::kUber},
             [&begun](Exchange& exchange) { return count_and_echo(begun, exchange); });
  Server server(loops, pool, std::move(router), {.seats = &*seats_}, nullptr, "test");
  ASSERT_TRUE(server.listen("127.0.0.1", 0));
  const std::string head = "PUT /tag HTTP/1.1\r\nHost: test\r\nContent-Length: 2\r\n\r\n";

  Claim bob = arrive("bob");
  RawClient slow(server.port());
  slow.send(head + "a");
  clock_.advance(0s);
  EXPECT_EQ(begun.load(), 0);
  bob.reset();
  clock_.advance(0s);
  EXPECT_EQ(begun.load(), 1);

  RawClient quick(server.port());
  quick.send(head + "cd");
  EXPECT_EQ(quick.read_reply().body, "cd");
  slow.send("b");
  EXPECT_EQ(slow.read_reply().body, "ab");
  clock_.advance(0s);
}

// Agents keep retrying a busy node, but give up on one that merely fails.
TEST_F(SeatsTest, AFailureAfterALongWaitForASeatSaysThatTheNodeIsBusy) {
  start(kSmallQuota);
  net::Loops loops(1);
  net::FilePool pool(1, 4);
  Router router;
  router.add(Route{Method::kPut, "/tag", Port::kRegistryPort, Need::a_login(), Action::kSetTag, Api::kUber},
             answering(503, "no quorum"));
  Server server(loops, pool, std::move(router), {.seats = &*seats_}, nullptr, "test");
  ASSERT_TRUE(server.listen("127.0.0.1", 0));
  const std::string request = "PUT /tag HTTP/1.1\r\nHost: test\r\nContent-Length: 0\r\n\r\n";
  RawClient client(server.port());
  client.send(request);
  EXPECT_EQ(client.read_reply().header(kBusyHeader), "");
  clock_.advance(0s);

  Claim bob = arrive("bob");
  client.send(request);
  clock_.advance(0s);
  pass(600ms, 1);
  bob.reset();
  EXPECT_EQ(client.read_reply().header(kBusyHeader), "1");
  clock_.advance(0s);
}

}  // namespace
}  // namespace kraken::http

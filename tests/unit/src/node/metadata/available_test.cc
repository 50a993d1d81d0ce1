// Reads with or without a quorum, on a port that is one state machine in memory and may be "down": then only its own
// word is left.

#include "src/node/metadata/available.h"

#include <gtest/gtest.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>

#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::metadata::test {
namespace {

using namespace std::chrono_literals;

class AvailableTest : public testing::Test {
 protected:
  struct Seen {
    Result<TagFound> found;
    std::optional<Staleness> stale;
    std::chrono::steady_clock::duration took;
  };
  Seen read() { return read(client_); }
  Seen read(const Client& client) {
    const auto began = std::chrono::steady_clock::now();
    Available now(client);
    Result<TagFound> found;
    boost::asio::co_spawn(loop_,
                          now.client().tags.get(Repository::parse("library/app").value(), TagName::parse("v1").value()),
                          [&found](std::exception_ptr exception, Result<TagFound> result) {
                            ASSERT_FALSE(exception);
                            found = std::move(result);
                          });
    loop_.restart();
    loop_.run();
    return {std::move(found), now.stale(), std::chrono::steady_clock::now() - began};
  }

  boost::asio::io_context loop_;
  FakePort port_;
  Client client_{port_, port_.shards(), port_.blocks, {.read_deadline = 1s, .election_max = 200ms}};
};

TEST_F(AvailableTest, WithAQuorumAReadIsLinearizable) {
  port_.set_stale(7, 5s);
  const Seen seen = read();
  ASSERT_TRUE(seen.found) << seen.found.error().to_string();
  EXPECT_FALSE(seen.stale);
}

TEST_F(AvailableTest, WithoutAQuorumAReplicaAnswersAndOnlyTheFirstReadWaits) {
  port_.set_down(true);
  port_.set_stale(7, 4s);
  const Seen first = read();
  ASSERT_TRUE(first.found) << first.found.error().to_string();
  ASSERT_TRUE(first.stale);
  EXPECT_EQ(first.stale->index, 7U);
  EXPECT_EQ(first.stale->age, 4s);
  EXPECT_GE(first.took, 600ms);
  port_.set_stale(7, 5s);
  const Seen next = read();
  ASSERT_TRUE(next.stale);
  EXPECT_EQ(next.stale->age, 5s);
  EXPECT_LT(next.took, 300ms) << "the quorum was lacking a moment ago, and no leader was heard since";
}

TEST_F(AvailableTest, AReplicaIsNotBelievedDuringAnElectionEvenAfterARecentOutage) {
  port_.set_down(true);
  port_.set_stale(7, 5s);
  ASSERT_TRUE(read().stale);
  port_.set_stale(8, 400ms);
  const Seen seen = read();
  ASSERT_FALSE(seen.found);
  EXPECT_FALSE(seen.stale);
}

TEST_F(AvailableTest, AReplicaThatHearsItsLeaderIsNotBelieved) {
  port_.set_down(true);  // as while this replica catches up, and a linearizable read of it takes too long
  port_.set_stale(7, 20ms);
  ClientOptions options;
  options.read_deadline = 1s;
  const Seen seen = read(Client(port_, port_.shards(), port_.blocks, options));
  ASSERT_FALSE(seen.found);
  EXPECT_EQ(seen.found.error().code, Code::kUnavailable);
  EXPECT_FALSE(seen.stale);
}

/// A linearizable read takes a second. The replica hears its leader, or is unreachable.
struct SlowPort final : Port {
  net::Task<std::string> propose(ShardId shard, std::string command, Duration deadline) override {
    return inner.propose(shard, std::move(command), deadline);
  }
  net::Task<std::string> query(ShardId shard, std::string query, Read read, Duration deadline) override {
    if (deadline < 1s) co_return fail(Code::kDeadlineExceeded, "timed out");
    co_return co_await inner.query(shard, std::move(query), read, deadline);
  }
  net::Task<StaleAnswer> query_stale(ShardId shard, std::string query, Duration deadline) override {
    if (!has_replica) co_return fail(Code::kUnavailable, "no replica");
    co_return co_await inner.query_stale(shard, std::move(query), deadline);
  }
  FakePort inner;
  bool has_replica = false;
};

TEST_F(AvailableTest, ASlowQuorumAnswersIfNoReplicaCan) {
  SlowPort slow;
  slow.inner.set_stale(7, 20ms);
  for (const bool has_replica : {false, true}) {
    slow.has_replica = has_replica;
    const Seen seen = read(Client(slow, slow.inner.shards(), slow.inner.blocks));
    ASSERT_TRUE(seen.found) << seen.found.error().to_string();
    EXPECT_FALSE(seen.stale);
  }
}

/// The process is paused during its first read, and finds its leader when it wakes.
struct PausedPort final : Port {
  net::Task<std::string> propose(ShardId shard, std::string command, Duration deadline) override {
    return inner.propose(shard, std::move(command), deadline);
  }
  net::Task<std::string> query(ShardId shard, std::string query, Read read, Duration deadline) override {
    if (std::exchange(was_paused, true)) co_return co_await inner.query(shard, std::move(query), read, deadline);
    KR_CO_CHECK(co_await net::sleep_for(1s));
    co_return fail(Code::kDeadlineExceeded, "timed out");
  }
  net::Task<StaleAnswer> query_stale(ShardId shard, std::string query, Duration deadline) override {
    return inner.query_stale(shard, std::move(query), deadline);
  }
  FakePort inner;
  bool was_paused = false;
};

TEST_F(AvailableTest, APauseOfThisProcessIsNoLackOfAQuorum) {
  PausedPort paused;
  paused.inner.set_stale(7, 1s);
  const Seen seen = read(Client(paused, paused.inner.shards(), paused.inner.blocks, {.election_max = 300ms}));
  ASSERT_TRUE(seen.found) << seen.found.error().to_string();
  EXPECT_FALSE(seen.stale);
}

TEST_F(AvailableTest, OnceALeaderIsHeardAgainReadsAreLinearizableAtOnce) {
  port_.set_down(true);
  port_.set_stale(7, Duration::max());
  EXPECT_TRUE(read().stale);
  port_.set_down(false);
  port_.set_stale(8, 50ms);
  EXPECT_FALSE(read().stale);
}

}  // namespace
}  // namespace kraken::metadata::test

#include "src/net/resolver.h"

#include <gtest/gtest.h>

#include <boost/asio/co_spawn.hpp>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>

#include "src/net/deadline.h"
#include "src/net/loop.h"
#include "src/net/scope.h"

namespace kraken::net {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// A name server that answers, keeps silent until it is told to speak, or fails.
class Dns {
 public:
  struct Record {
    Result<Resolver::Addresses> answer;
    bool silent = false;
    int asked = 0;
  };

  static Resolver::Addresses address(const std::string& text) { return {boost::asio::ip::make_address(text)}; }

  void set(const std::string& name, Result<Resolver::Addresses> answer, bool silent = false) {
    const std::scoped_lock lock(state_->mutex);
    state_->records[name].answer = std::move(answer);
    state_->records[name].silent = silent;
    state_->changed.notify_all();
  }
  int asked(const std::string& name) {
    const std::scoped_lock lock(state_->mutex);
    return state_->records[name].asked;
  }
  void wait_until_asked(const std::string& name, int times = 1) {
    std::unique_lock lock(state_->mutex);
    state_->changed.wait(lock, [&] { return state_->records[name].asked >= times; });
  }
  /// Its state lives as long as a thread may look at it.
  Resolver::Lookup lookup() {
    return [state = state_](const std::string& name) {
      std::unique_lock lock(state->mutex);
      ++state->records[name].asked;
      state->changed.notify_all();
      state->changed.wait(lock, [&] { return !state->records[name].silent; });
      return state->records[name].answer;
    };
  }

 private:
  struct State {
    std::mutex mutex;
    std::condition_variable changed;
    std::map<std::string, Record> records;
  };
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

class ResolverTest : public ::testing::Test {
 protected:
  ~ResolverTest() override {
    for (const char* name : {"silent", "silent2", "db"}) dns.set(name, Dns::address("10.0.0.99"));  // every thread ends
  }
  Result<Resolver::Addresses> ask(Resolver& names, const std::string& name, Duration timeout = seconds(60),
                                  Duration fresh = Duration::zero()) {
    return block_on(loop.executor(), names.addresses(name, timeout, fresh));
  }

  Dns dns;
  Loop loop;
};

TEST_F(ResolverTest, ANameThatNobodyAnswersDelaysNoOther) {
  Resolver names(dns.lookup());
  dns.set("silent", Dns::address("10.0.0.1"), true);
  dns.set("db", Dns::address("10.0.0.2"));
  Scope scope(loop.executor());
  scope.spawn("silent", [](Resolver& all) -> Task<void> {
    (void)co_await all.addresses("silent", seconds(600));
    co_return Result<>{};
  }(names));
  dns.wait_until_asked("silent");
  EXPECT_EQ(ask(names, "db"), Dns::address("10.0.0.2"));
  EXPECT_EQ(ask(names, "192.0.2.7"), Dns::address("192.0.2.7")) << "an address gives itself";
  const auto late = ask(names, "silent", milliseconds(20));
  ASSERT_FALSE(late);
  EXPECT_EQ(late.error().code, Code::kUnavailable);
  EXPECT_EQ(late.error().detail, "resolving silent: timed out");
  // Neither the end of who waits nor that of the loop waits for DNS.
  scope.stop_and_wait();
}

TEST_F(ResolverTest, APatientOneOutlastsTheTimeoutAndAsksOnce) {
  Resolver names(dns.lookup());
  names.be_patient();
  dns.set("silent", Dns::address("10.0.0.1"), true);
  const std::jthread second_server([this] {
    dns.wait_until_asked("silent");
    std::this_thread::sleep_for(milliseconds(50));
    dns.set("silent", Dns::address("10.0.0.1"));
  });
  for (int i = 0; i < 2; ++i) EXPECT_EQ(ask(names, "silent", milliseconds(1)), Dns::address("10.0.0.1"));
  EXPECT_EQ(dns.asked("silent"), 1);
}

TEST_F(ResolverTest, ALoopThatGoesWithSomebodyWaitingOnItWaitsForNobody) {
  Resolver names(dns.lookup());
  dns.set("silent", Dns::address("10.0.0.1"), true);
  {
    Loop other;
    boost::asio::co_spawn(
        other.executor(),
        [](Resolver& all) -> boost::asio::awaitable<void> {
          (void)co_await all.addresses("silent", seconds(600));
        }(names),
        [](std::exception_ptr) {});
    dns.wait_until_asked("silent");
  }
  dns.set("silent", Dns::address("10.0.0.1"));  // finds nobody
  EXPECT_EQ(ask(names, "silent"), Dns::address("10.0.0.1"));
}

TEST_F(ResolverTest, LookupsOfOneNameAtATimeAreOne) {
  Resolver names(dns.lookup());
  dns.set("db", Dns::address("10.0.0.2"), true);
  Scope scope(loop.executor());
  std::atomic<int> answered = 0;
  for (int i = 0; i < 10; ++i) {
    scope.spawn("ask", [](Resolver& all, std::atomic<int>& count) -> Task<void> {
      const auto found = co_await all.addresses("db", seconds(60));
      if (found == Dns::address("10.0.0.2")) ++count;
      co_return Result<>{};
    }(names, answered));
  }
  while (scope.size() < 10) std::this_thread::yield();
  block_on(loop.executor(), yield()).value();  // all ten have begun to wait
  dns.set("db", Dns::address("10.0.0.2"));
  scope.stop_and_wait(seconds(60));
  EXPECT_EQ(answered, 10);
  EXPECT_EQ(dns.asked("db"), 1);
}

TEST_F(ResolverTest, TheLastAnswerStaysInUseUntilAFreshOneComes) {
  Resolver names(dns.lookup(), {.patience = milliseconds(20), .retry_after = Duration::zero()});
  dns.set("db", Dns::address("10.0.0.2"));
  EXPECT_EQ(ask(names, "db"), Dns::address("10.0.0.2"));
  dns.set("db", Dns::address("10.0.0.3"), true);
  EXPECT_EQ(ask(names, "db"), Dns::address("10.0.0.2")) << "silence";
  EXPECT_EQ(ask(names, "db", Duration::zero()), Dns::address("10.0.0.2")) << "without waiting";
  EXPECT_EQ(dns.asked("db"), 2) << "one lookup is enough to wait for";
  dns.set("db", fail(Code::kUnavailable, "Temporary failure in name resolution"));
  EXPECT_EQ(ask(names, "db"), Dns::address("10.0.0.2")) << "a failure is no answer";
  dns.set("db", Dns::address("10.0.0.3"));
  while (ask(names, "db") != Dns::address("10.0.0.3")) std::this_thread::yield();
  // An answer is: the name has gone.
  dns.set("db", fail(Code::kNotFound, "Name or service not known"));
  Result<Resolver::Addresses> gone = ask(names, "db");
  while (gone) gone = ask(names, "db");
  EXPECT_EQ(gone.error().code, Code::kUnavailable);
  EXPECT_EQ(gone.error().detail, "resolving db: Name or service not known");
}

TEST_F(ResolverTest, AnAnswerThatIsFreshEnoughNeedsNoLookup) {
  Resolver names(dns.lookup(), {.retry_after = seconds(600)});
  dns.set("db", Dns::address("10.0.0.2"));
  for (int i = 0; i < 5; ++i) EXPECT_EQ(ask(names, "db", seconds(60), seconds(600)), Dns::address("10.0.0.2"));
  EXPECT_EQ(dns.asked("db"), 1);
  EXPECT_EQ(ask(names, "db"), Dns::address("10.0.0.2"));
  EXPECT_EQ(dns.asked("db"), 2) << "who wants it fresh gets it fresh";
  dns.set("silent", fail(Code::kUnavailable, "Temporary failure in name resolution"));
  for (int i = 0; i < 5; ++i) EXPECT_FALSE(ask(names, "silent", seconds(60), seconds(600)));
  EXPECT_EQ(dns.asked("silent"), 1) << "nor is a failure repeated at once";
}

TEST_F(ResolverTest, AFullHouseSaysSoAndAStuckLookupGetsOneMore) {
  Resolver names(dns.lookup(), {.lookups_max = 2, .patience = milliseconds(20), .stuck_after = Duration::zero()});
  dns.set("db", Dns::address("10.0.0.2"));
  EXPECT_EQ(ask(names, "db"), Dns::address("10.0.0.2"));
  dns.set("silent", Dns::address("10.0.0.1"), true);
  for (int i = 0; i < 4; ++i) EXPECT_FALSE(ask(names, "silent", milliseconds(5)));
  dns.wait_until_asked("silent", 2);
  EXPECT_EQ(dns.asked("silent"), 2);
  const auto refused = ask(names, "silent2");
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kUnavailable);
  EXPECT_EQ(refused.error().detail, "resolving silent2: too many DNS lookups in progress (2)");
  EXPECT_EQ(ask(names, "db"), Dns::address("10.0.0.2")) << "what was known is known";
}

TEST(InTurn, BothFamiliesHaveTheirTurnTheResolversFirstBeginning) {
  const auto of = [](const std::vector<std::string>& texts) {
    Resolver::Addresses out;
    for (const std::string& text : texts) out.push_back(boost::asio::ip::make_address(text));
    return out;
  };
  EXPECT_EQ(in_turn(of({"::1", "::2", "::3", "10.0.0.1", "10.0.0.2"})),
            of({"::1", "10.0.0.1", "::2", "10.0.0.2", "::3"}));
  EXPECT_EQ(in_turn(of({"10.0.0.1", "10.0.0.2", "::1"})), of({"10.0.0.1", "::1", "10.0.0.2"}));
  EXPECT_EQ(in_turn(of({"10.0.0.1"})), of({"10.0.0.1"}));
}

}  // namespace
}  // namespace kraken::net

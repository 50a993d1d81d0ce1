#include "src/node/metadata/settings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <mutex>

#include "src/net/loop.h"
#include "src/node/metadata/settings_follower.h"
#include "tests/unit/src/node/metadata/meddling_port.h"

namespace kraken::metadata {
namespace {

using testing::ElementsAre;

class ClusterSettings : public testing::Test, protected state::Observer {
 protected:
  ClusterSettings() { workers_.start(); }
  ~ClusterSettings() override { workers_.stop(); }

  template <class T>
  Result<T> wait(net::Task<T> task) {
    return net::block_on(loop_.executor(), std::move(task));
  }

  void settings_changed(const std::vector<std::string>& names) override {
    if (is_observed_) follower_.changed(names);
  }

  /// Records each call as "name=text" or "-name", joined by spaces.
  SettingsFollower::Listener listener() {
    return [this](const std::vector<Setting>& changes) {
      std::vector<std::string> words;
      for (const Setting& one : changes) words.push_back(one.exists() ? one.name + "=" + one.text : "-" + one.name);
      const std::scoped_lock lock(mutex_);
      heard_.push_back(fmt::format("{}", fmt::join(words, " ")));
      called_.notify();
    };
  }

  /// Returns after the listener's first call.
  void follow_policy() {
    const std::uint64_t seen = called_.version();
    scope_.add(follower_.follow(settings_, kPolicyPrefix, listener()));
    ASSERT_TRUE(wait(called_.wait(seen, std::chrono::seconds(10))));
  }

  std::vector<std::string> heard() {
    EXPECT_TRUE(wait(follower_.catch_up(settings_, std::string(kPolicyPrefix))));
    const std::scoped_lock lock(mutex_);
    return std::exchange(heard_, {});
  }

  static Result<> add_one(std::optional<std::uint64_t>& bytes) {
    bytes = bytes.value_or(0) + 1;
    return {};
  }

  const SettingName<std::uint64_t> quota_ = kQuotas.of("a");
  std::atomic<bool> is_observed_{true};
  SettingsFollower follower_;
  test::MeddlingPort port_{this};
  Client client_{port_, {}, {}};
  const Settings settings_{client_};
  std::mutex mutex_;
  std::vector<std::string> heard_;
  net::Event called_;
  net::Loop loop_;
  net::Workers workers_;
  net::WorkerScope scope_{workers_, loop_.executor()};
};

TEST_F(ClusterSettings, GetDoesNotTakeALongerName) {
  ASSERT_TRUE(wait(settings_.put(kQuotas.of("ab"), 7)).value());
  EXPECT_FALSE(wait(settings_.get(quota_))->exists());
  EXPECT_EQ(kQuotas.value_of(wait(settings_.get(kQuotas.of("ab"))).value()).value(), 7U);
}

TEST_F(ClusterSettings, AnUpdateStartsAgainAfterAnotherWrite) {
  port_.meddle(quota_, "40");
  ASSERT_TRUE(wait(settings_.update(quota_, add_one)));
  EXPECT_EQ(wait(settings_.get(quota_))->text, "41");
}

TEST_F(ClusterSettings, AnUpdateGivesUpWithTheCallersCode) {
  port_.meddle(quota_, "40", 1000);
  EXPECT_EQ(wait(settings_.update(quota_, add_one, Code::kOverloaded)).error().code, Code::kOverloaded);
  EXPECT_EQ(wait(settings_.get(quota_))->text, "40");
}

TEST_F(ClusterSettings, AnUpdateThatChangesNothingKeepsTheStoredText) {
  ASSERT_TRUE(wait(settings_.put_text(quota_, "007")));
  const Setting before = wait(settings_.get(quota_)).value();
  ASSERT_TRUE(wait(settings_.update(quota_, [](auto&) { return Result<>(); })));
  EXPECT_EQ(wait(settings_.get(quota_)).value(), before);
}

TEST_F(ClusterSettings, AnUpdateDoesNotOverwriteWhatItCannotRead) {
  ASSERT_TRUE(wait(settings_.put_text(quota_, "many")));
  EXPECT_EQ(wait(settings_.update(quota_, add_one)).error().code, Code::kCorrupt);
}

TEST_F(ClusterSettings, AKindThatIsNotListedCannotBeWritten) {
  constexpr SettingKind<> kUnlisted{.prefix = "policy/new/", .about = "", .backup = kSaved, .ends = ""};
  EXPECT_EQ(wait(settings_.put(kUnlisted.of("a"), "")).error().code, Code::kInternal);
}

TEST(SettingKinds, BackupsKeepWhatOperatorsWrote) {
  for (const char* name :
       {"access/user/a", "access/group/g user:a", "access/rule/user:a **", "access/only-rules", "access/revoked-key/k",
        "access/revoked-name/agent/a", "agent/a/", "cache/pins/a:v1", "expiry/revoked-agent/a/", "policy/robot/r",
        "policy/disabled/user:a", "policy/quota/a", "policy/block/d/d", "cluster/closed"})
    EXPECT_TRUE(is_saved_setting(name)) << name;
  for (const char* name : {"join/a", "backup/state", "jobs/runs/a", "gc/paused", "other"})
    EXPECT_FALSE(is_saved_setting(name)) << name;
}

TEST_F(ClusterSettings, AFollowerHearsOfAnEmptyStartAndThenOnlyOfItsChanges) {
  follow_policy();
  EXPECT_THAT(heard(), ElementsAre(""));
  ASSERT_TRUE(wait(settings_.put(kPins.of("a:v1"), "")));
  ASSERT_TRUE(wait(settings_.put(kQuotas.of("ab"), 2)));
  EXPECT_THAT(heard(), ElementsAre("policy/quota/ab=2"));
  ASSERT_TRUE(wait(settings_.put(quota_, 1)));
  EXPECT_THAT(heard(), ElementsAre("policy/quota/a=1"));
  ASSERT_TRUE(wait(settings_.erase(quota_)));
  EXPECT_THAT(heard(), ElementsAre("-policy/quota/a"));
  EXPECT_EQ(follower_.below("").size(), 1U);
}

TEST_F(ClusterSettings, AFollowerStartsFromTheStoreAndReadsAllAfterASnapshot) {
  ASSERT_TRUE(wait(settings_.put(quota_, 1)));
  ASSERT_TRUE(follower_.load(port_.fake.rows(), kPolicyPrefix, listener()));
  follow_policy();
  EXPECT_THAT(heard(), ElementsAre("policy/quota/a=1", ""));

  is_observed_ = false;
  ASSERT_TRUE(wait(settings_.erase(quota_)));
  ASSERT_TRUE(wait(settings_.put(kQuotas.of("b"), 2)));
  follower_.changed({""});
  EXPECT_THAT(heard(), ElementsAre("-policy/quota/a policy/quota/b=2"));
}

TEST_F(ClusterSettings, AFollowerWhoseReplicaStandsStillReadsFromTheQuorum) {
  follow_policy();
  EXPECT_THAT(heard(), ElementsAre(""));
  port_.fake.lag();
  is_observed_ = false;
  ASSERT_TRUE(wait(settings_.put(quota_, 1)));
  follower_.read_from_quorum();
  EXPECT_THAT(heard(), ElementsAre("policy/quota/a=1"));
}

TEST_F(ClusterSettings, AFailedReadIsNotAnEmptyOne) {
  ASSERT_TRUE(wait(settings_.put(quota_, 1)));
  port_.fake.set_down(true);
  scope_.add(follower_.follow(settings_, kPolicyPrefix, listener()));
  while (workers_.status().at(0).failures == 0) ASSERT_TRUE(wait(net::yield()));
  EXPECT_EQ(wait(follower_.catch_up(settings_, quota_)).error().code, Code::kUnavailable);
  port_.fake.set_down(false);
  EXPECT_THAT(heard(), ElementsAre("policy/quota/a=1"));
}

}  // namespace
}  // namespace kraken::metadata

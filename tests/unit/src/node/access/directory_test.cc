#include "src/node/access/directory.h"

#include <gmock/gmock.h>

#include "src/net/loop.h"
#include "src/node/policy/rights_rows.h"
#include "tests/unit/src/node/metadata/meddling_port.h"
#include "tests/unit/src/node/policy/snapshots.h"

namespace kraken::access {
namespace {

using ::testing::ElementsAre;

const std::string kAnyHash = "$2b$04$" + std::string(53, 'a');

TEST(Directory, ReadsWhatItNamed) {
  const std::string rule = policy::rule_row({{"team-a/**"}, {"group:team-a"}, {"pull", "push"}}).value();
  const Directory found =
      Directory::of(policy::test::snapshot_of({{policy::user_row("alice").value(), kAnyHash},
                                               {policy::member_row("team-a", "user:alice").value(), ""},
                                               {policy::member_row("team-b", "user:alice").value(), ""},
                                               {rule, policy::text_of({"pull", "push"})}}));
  EXPECT_EQ(found.users().hash_of("alice"), kAnyHash);
  EXPECT_THAT(found.groups().at("user:alice"), ElementsAre("group:team-a", "group:team-b"));
  EXPECT_THAT(found.rules(), ElementsAre(config::AccessRule{{"team-a/**"}, {"group:team-a"}, {"pull", "push"}}));
  EXPECT_FALSE(found.has_only_rules());
  EXPECT_NE(found.state(), Directory::of(policy::test::snapshot_of({})).state());
}

TEST(Directory, LeavesOutWhatItCannotRead) {
  const Directory found = Directory::of(policy::test::snapshot_of({{"access/user/alice", "geheim"},
                                                                   {"access/user/bob", kAnyHash},
                                                                   {"access/group/users user:bob", ""},
                                                                   {"access/rule/user:bob **", "fly"},
                                                                   {"access/rule/user:bob", "pull"},
                                                                   {"access/later/x", "1"},
                                                                   {"access/only-rules", ""}}));
  EXPECT_THAT(found.users().names(), ElementsAre("bob"));
  EXPECT_TRUE(found.groups().empty());
  EXPECT_TRUE(found.rules().empty());
  EXPECT_TRUE(found.has_only_rules());
}

class StoreFirstRules : public ::testing::Test {
 protected:
  template <class T>
  T wait(net::Task<T> task) {
    return net::block_on(loop_.executor(), std::move(task)).value();
  }
  bool store() { return net::block_on(loop_.executor(), store_first_rules(settings_, {rule_})).has_value(); }
  Directory stored() { return Directory::of(policy::test::snapshot_of(wait(settings_.list(metadata::kRightsPrefix)))); }

  const config::AccessRule rule_{{"**"}, {"group:users"}, {"push", "overwrite"}};
  metadata::test::MeddlingPort port_;
  metadata::Client client_{port_, {}, {}};
  const metadata::Settings settings_{client_};
  net::Loop loop_;
};

TEST_F(StoreFirstRules, StoresThemOnlyOnce) {
  ASSERT_TRUE(store());
  EXPECT_THAT(stored().rules(), ElementsAre(rule_));
  ASSERT_TRUE(wait(settings_.erase(policy::rule_row(rule_).value())));
  ASSERT_TRUE(store());
  EXPECT_TRUE(stored().rules().empty());
}

TEST_F(StoreFirstRules, ASlowNodeDoesNotUndoARevocation) {
  port_.meddle(metadata::kOnlyRules.of(), "");  // another node has finished, and the rule is gone already
  ASSERT_TRUE(store());
  EXPECT_TRUE(stored().rules().empty());
}

TEST(Directory, NamesNothingThatIsNone) {
  EXPECT_FALSE(policy::user_row("a b"));
  EXPECT_FALSE(policy::user_row("a:b"));
  EXPECT_FALSE(policy::member_row("agents", "user:alice")) << "every agent is in it already";
  EXPECT_FALSE(policy::member_row("a b", "user:alice"));
  EXPECT_FALSE(policy::member_row("team-a", "alice"));
  EXPECT_FALSE(policy::member_row("team-a", "user:a b"));
  EXPECT_FALSE(policy::rule_row({{"team-a/**"}, {"alice"}, {"pull"}}));
  EXPECT_FALSE(policy::rule_row({{"team-a/**"}, {"user:alice"}, {}}));
}

}  // namespace
}  // namespace kraken::access

#include "src/registry/auth/rules.h"

#include <gmock/gmock.h>

#include "src/registry/auth/explain.h"

namespace kraken::access {
namespace {

using http::Verb;

Rules rules_of(std::vector<config::AccessRule> rules) { return Rules::make(std::move(rules)).value(); }

TEST(Rules, AddUpAndNoneTakesAway) {
  const Rules rules = rules_of({{{"team-a/**"}, {"user:alice", "user:bob"}, {"pull"}},
                                {{"team-a/app"}, {"user:alice"}, {"push"}},
                                {{"public/*"}, {"anyone"}, {"pull"}}});
  EXPECT_TRUE(rules.allow("user:alice", Verb::kPush, "team-a/app"));
  EXPECT_FALSE(rules.allow("user:alice", Verb::kPush, "team-a/other"));
  EXPECT_TRUE(rules.allow("user:alice", Verb::kPull, "team-a/other/deep"));
  EXPECT_FALSE(rules.allow("user:bob", Verb::kPush, "team-a/app"));
  EXPECT_FALSE(rules.allow("user:bob", Verb::kPull, "team-b/app"));
  for (const char* subject : {"anyone", "user:bob", "agent:a1"}) {
    EXPECT_TRUE(rules.allow(subject, Verb::kPull, "public/app")) << subject;
    EXPECT_FALSE(rules.allow(subject, Verb::kPull, "public/app/deep")) << subject;
    EXPECT_FALSE(rules.allow(subject, Verb::kPull, "team-a")) << subject;
  }
}

TEST(Rules, PushBringsPullAndPullBringsListAndNothingElseBringsAnything) {
  const auto allowed = [](const char* may) {
    const Rules rules = rules_of({{{"**"}, {"user:alice"}, {may}}});
    std::string out;
    for (const Verb verb : {Verb::kList, Verb::kPull, Verb::kPush, Verb::kOverwrite, Verb::kDelete, Verb::kAdmin})
      if (rules.allow("user:alice", verb, "r")) out += std::string(name_of(verb)) + " ";
    return out;
  };
  EXPECT_EQ(allowed("list"), "list ");
  EXPECT_EQ(allowed("pull"), "list pull ");
  EXPECT_EQ(allowed("push"), "list pull push ");
  EXPECT_EQ(allowed("overwrite"), "list pull push overwrite ");
  EXPECT_EQ(allowed("delete"), "delete ");
  EXPECT_EQ(allowed("admin"), "admin ");
}

TEST(Rules, ANewClusterLetsOnlyAgentsPull) {
  const Rules rules = rules_of(rules_of_new_cluster());
  for (const Verb verb : {Verb::kList, Verb::kPull, Verb::kPush, Verb::kOverwrite, Verb::kDelete, Verb::kAdmin})
    EXPECT_FALSE(rules.allow_somewhere("user:alice", verb));
  EXPECT_TRUE(rules.allow("agent:a1", Verb::kPull, "a/b"));
  EXPECT_FALSE(rules.allow("agent:a1", Verb::kPush, "a/b"));
  EXPECT_FALSE(rules.allow_somewhere("anyone", Verb::kList));
}

TEST(Rules, AnAdministratorOfSomeRepositoriesIsNoneOfTheCluster) {
  const Rules rules = rules_of({{{"team-a/**", "*"}, {"user:alice"}, {"admin"}}, {{"**"}, {"user:root"}, {"admin"}}});
  EXPECT_TRUE(rules.allow_somewhere("user:alice", Verb::kAdmin));
  EXPECT_FALSE(rules.allow_everywhere("user:alice", Verb::kAdmin));
  EXPECT_TRUE(rules.allow_everywhere("user:root", Verb::kAdmin));
}

TEST(Rules, AreExplained) {
  const Rules rules = rules_of({{{"team-b/**"}, {"user:bob"}, {"pull"}}, {{"team-a/**"}, {"user:alice"}, {"pull"}}});
  const Explanation yes = explain(rules, "user:alice", Verb::kPull, "team-a/app");
  EXPECT_TRUE(yes.is_allowed);
  EXPECT_THAT(yes.lines,
              ::testing::ElementsAre("yes: user:alice pull team-a/app",
                                     "allowed by rule {repositories: [team-a/**], to: [user:alice], may: [pull]}"));
  const Explanation no = explain(rules, "user:alice", Verb::kPush, "team-a/app");
  EXPECT_FALSE(no.is_allowed);
  EXPECT_THAT(no.lines,
              ::testing::ElementsAre("no: user:alice push team-a/app",
                                     "the closest rule is {repositories: [team-a/**], to: [user:alice], may: [pull]}",
                                     "but it does not allow push"));
}

TEST(Rules, AUserCannotTakeAGroupsName) {
  const Rules rules = rules_of({{{"**"}, {"group:agents"}, {"pull"}}});
  EXPECT_FALSE(rules.allow("user:group:agents", Verb::kPull, "r"));
  EXPECT_FALSE(rules.allow("user:agent:a1", Verb::kPull, "r"));
}

}  // namespace
}  // namespace kraken::access

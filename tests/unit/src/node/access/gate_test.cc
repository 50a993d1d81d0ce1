#include "src/node/access/gate.h"

#include <gmock/gmock.h>

#include "http/request_info.h"
#include "src/core/base64.h"
#include "src/net/loop.h"
#include "tests/unit/src/net/authority.h"
#include "tests/unit/src/node/policy/snapshots.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::access {
namespace {

using http::Need;
using http::RequestHead;
using http::Verb;
using http::Way;
using ::testing::HasSubstr;
using ::testing::Not;

constexpr const char* kHash = "$2b$04$abcdefghijklmnopqrstuuPWRtT5yx7FBi4dcf6ROhboeNunUrLQ.";  // "geheim"

class GateTest : public ::testing::Test {
 protected:
  GateTest() {
    authority_.write("users", fmt::format("alice:{0}\nroot:{0}\n", kHash));
    access_.htpasswd = authority_.folder() / "users";
    access_.rules = {{{"team-a/**"}, {"user:alice"}, {"push"}},
                     {{"public/**"}, {"anyone"}, {"pull"}},
                     {{"**"}, {"group:agents"}, {"pull"}},
                     {{"**"}, {"user:root"}, {"admin"}}};
    gate_ = Gate::open(access_, node_, pool_).value();
    file_.access = access_;
    share({});
  }

  /// The rules of the configuration reach the gate through the policy, as in a node.
  void share(std::vector<metadata::Setting> rows) {
    rows_ = std::move(rows);
    gate_->share(Directory::of(policy::test::snapshot_of(rows_, file_)));
  }
  Result<> take(const config::Access& access) {
    file_.access = access;
    share(rows_);
    return gate_->take(access);
  }

  static RequestHead ask(const std::string& repository, const std::string& authorization = "") {
    RequestHead head;
    head.path = "/v2/" + repository + "/x";
    head.repository = repository;
    head.route = {{}, "", {}, Need::nothing(), http::Action::kShow, http::Api::kOci};
    head.headers.set("Host", "10.0.0.1:15000");
    if (!authorization.empty()) head.headers.set("Authorization", authorization);
    return head;
  }
  static std::string basic(const std::string& login) { return "Basic " + base64(login); }
  std::string bearer(const std::string& login, const std::vector<std::string>& scopes) {
    const Token token =
        net::block_on(loop_.executor(), gate_->log_in(ask("-"), login, parse_scopes(scopes).value())).value().token;
    return "Bearer " + gate_->tokens().sign(token, system_clock().wall()).value();
  }
  http::Answer answer(RequestHead& head, Need need, const Way& way = {}) {
    head.route.need = need;
    head.way = way;
    auto refusal = net::block_on(loop_.executor(), gate_->rule().decide(head)).value();
    return refusal ? *std::move(refusal) : http::Answer{};
  }
  int status(RequestHead head, Need need, const Way& way = {}) { return answer(head, need, way).status; }
  static Way shown(const std::string& identity) {
    return {.is_secure = true, .is_certified = true, .identity = identity};
  }

  const kraken::test::TemporaryFolder folder_;
  net::test::Authority authority_{folder_.path()};
  const std::shared_ptr<const net::Certificates> node_ = authority_.certify("a");
  config::NodeConfig file_;
  std::vector<metadata::Setting> rows_;
  config::Access access_;
  net::Loop loop_;
  net::FilePool pool_{1, 16};
  std::shared_ptr<Gate> gate_;
};

// Rows: who asks. Columns: what the route needs.
TEST_F(GateTest, EveryIdentityGetsWhatItsRulesGive) {
  const std::vector<std::pair<std::string, Need>> needs = {{"r", Need::nothing()},
                                                           {"r", Need::a_login()},
                                                           {"r", Need::a_name()},
                                                           {"r", Need::a_node()},
                                                           {"public/x", Need::right(Verb::kPull)},
                                                           {"team-a/x", Need::right(Verb::kPull)},
                                                           {"team-a/x", Need::right(Verb::kPush)},
                                                           {"team-a/x", Need::right(Verb::kDelete)},
                                                           {"team-b/x", Need::right(Verb::kPull)}};
  struct Row {
    const char* who;
    std::string authorization;
    Way way;
    std::vector<int> expected;
  };
  const std::vector<Row> rows = {
      {"nobody", "", {}, {200, 401, 401, 401, 200, 401, 401, 401, 401}},
      {"alice", basic("alice:geheim"), {}, {200, 200, 200, 403, 200, 200, 200, 403, 403}},
      {"wrong password", basic("alice:x"), {}, {200, 401, 401, 401, 401, 401, 401, 401, 401}},
      {"unknown user", basic("bob:geheim"), {}, {200, 401, 401, 401, 401, 401, 401, 401, 401}},
      {"administrator", basic("root:geheim"), {}, {200, 200, 200, 200, 200, 403, 403, 403, 403}},
      {"agent", "", shown("kraken://test/agent/a1"), {200, 200, 200, 403, 200, 200, 403, 403, 200}},
      {"alice's certificate", "", shown("kraken://test/client/alice"), {200, 200, 200, 403, 200, 200, 200, 403, 403}},
      {"node", "", shown("kraken://test/node/b"), {200, 200, 200, 200, 200, 200, 200, 200, 200}},
      {"another cluster's node", "", shown("kraken://other/node/b"), {200, 401, 401, 401, 200, 401, 401, 401, 401}},
      {"certificate that is not good",
       "",
       {.is_secure = true, .identity = "kraken://test/node/b"},
       {200, 401, 401, 401, 200, 401, 401, 401, 401}}};
  for (const Row& row : rows)
    for (std::size_t i = 0; i < needs.size(); ++i) {
      RequestHead head = ask(needs[i].first, row.authorization);
      head.remote_address = fmt::format("10.0.0.{}", i);  // who guesses from one is told to wait
      EXPECT_EQ(answer(head, needs[i].second, row.way).status, row.expected[i]) << row.who << ", need " << i;
    }
}

TEST_F(GateTest, ATokenGivesNoRightAndNoMoreThanItSays) {
  const std::string all = bearer("alice:geheim", {"repository:team-a/x:pull,push repository:team-b/x:pull"});
  EXPECT_EQ(status(ask("team-a/x", all), Need::right(Verb::kPush)), 200);
  EXPECT_EQ(status(ask("team-b/x", all), Need::right(Verb::kPull)), 403);
  const std::string one = bearer("alice:geheim", {"repository:team-a/x:pull"});
  EXPECT_EQ(status(ask("team-a/x", one), Need::right(Verb::kPull)), 200);
  RequestHead head = ask("team-a/x", one);
  const http::Answer refusal = answer(head, Need::right(Verb::kPush));
  EXPECT_EQ(refusal.status, 401);
  EXPECT_EQ(
      refusal.headers.first("WWW-Authenticate"),
      R"(Bearer realm="http://10.0.0.1:15000/token",service="test",scope="repository:team-a/x:pull,push",error="insufficient_scope")");
  // A token for nobody is a login all the same: clients then pull what everybody may.
  const std::string nobody = bearer("", {"repository:public/x:pull"});
  EXPECT_EQ(status(ask("r", nobody), Need::a_login()), 200);
  EXPECT_EQ(status(ask("public/x", nobody), Need::right(Verb::kPull)), 200);
  EXPECT_EQ(status(ask("r", nobody), Need::a_name()), 401);
}

TEST_F(GateTest, WhatIsTakenAwayEndsAtOnce) {
  const std::string token = bearer("alice:geheim", {"repository:team-a/x:pull"});
  access_.rules.erase(access_.rules.begin());
  ASSERT_TRUE(take(access_));
  EXPECT_EQ(status(ask("team-a/x", token), Need::right(Verb::kPull)), 403);
  authority_.write("users", "# nobody\n");
  gate_->refresh();
  EXPECT_EQ(status(ask("public/x", token), Need::right(Verb::kPull)), 401);
  EXPECT_EQ(status(ask("public/x", basic("alice:geheim")), Need::right(Verb::kPull)), 401);
  // What cannot be read changes nothing, and nobody is let in by switching all off.
  authority_.write("users", "alice:geheim");
  gate_->refresh();
  ASSERT_TRUE(take({}));
  EXPECT_EQ(status(ask("team-a/x"), Need::right(Verb::kPull)), 401);
}

TEST_F(GateTest, TheClustersOwnUsersAndRightsCountToo) {
  EXPECT_EQ(status(ask("team-b/x", basic("bob:geheim")), Need::right(Verb::kPull)), 401);
  share({{"access/group/team-b user:bob", ""},
         {"access/rule/group:team-b team-b/**", "pull"},
         {"access/user/alice", "$2b$04$" + std::string(53, 'a')},
         {"access/user/bob", kHash}});
  EXPECT_EQ(status(ask("team-b/x", basic("bob:geheim")), Need::right(Verb::kPull)), 200);
  EXPECT_EQ(status(ask("team-b/x", basic("bob:geheim")), Need::right(Verb::kPush)), 403);
  EXPECT_EQ(status(ask("team-a/x", basic("alice:geheim")), Need::right(Verb::kPull)), 200)
      << "the file's password counts";
  const std::string token = bearer("bob:geheim", {"repository:team-b/x:pull"});
  ASSERT_TRUE(take(access_)) << "the configuration again";
  EXPECT_EQ(status(ask("team-b/x", token), Need::right(Verb::kPull)), 200);
  share({});
  EXPECT_EQ(status(ask("team-b/x", token), Need::right(Verb::kPull)), 401);
}

class FirstRulesTest : public GateTest {
 protected:
  FirstRulesTest() {
    without_rules_.rules.clear();
    file_.access = without_rules_;
    gate_ = Gate::open(without_rules_, node_, pool_).value();
    gate_->set_first_rules({{{"**"}, {"group:users"}, {"push"}}});
    share({});
  }
  int push() { return status(ask("a/x", basic("alice:geheim")), Need::right(Verb::kPush)); }

  config::Access without_rules_ = access_;
};

TEST_F(FirstRulesTest, ApplyUntilTheyAreStored) {
  EXPECT_EQ(push(), 200);
  share({{"access/rule/group:agents **", "pull"}});
  EXPECT_EQ(push(), 200) << "only some of them are stored";
  share({{"access/only-rules", ""}});
  EXPECT_EQ(push(), 403);
}

TEST_F(FirstRulesTest, DoNotReturnWithAConfigurationThatHasLostItsRules) {
  ASSERT_TRUE(take(access_));
  EXPECT_EQ(push(), 403);
  ASSERT_TRUE(take(without_rules_));
  EXPECT_EQ(push(), 403);
  EXPECT_TRUE(gate_->first_rules().empty());
}

TEST_F(GateTest, WithoutAnyRuleNobodyHasAPermission) {
  access_.rules.clear();
  ASSERT_TRUE(take(access_));
  EXPECT_EQ(status(ask("team-a/x", basic("alice:geheim")), Need::right(Verb::kPull)), 403);
}

TEST_F(GateTest, WhoGuessesIsToldToWaitAndTheUserIsNot) {
  EXPECT_EQ(status(ask("team-a/x", basic("alice:geheim")), Need::right(Verb::kPull)), 200);
  for (int i = 0; i < 5; ++i) EXPECT_EQ(status(ask("team-a/x", basic("alice:guess")), Need::right(Verb::kPull)), 401);
  RequestHead head = ask("team-a/x", basic("alice:guess"));
  const http::Answer refusal = answer(head, Need::right(Verb::kPull));
  EXPECT_EQ(refusal.status, 429);
  EXPECT_EQ(refusal.headers.first("Retry-After"), "1");
  head = ask("team-a/x", basic("alice:geheim"));
  EXPECT_EQ(status(head, Need::right(Verb::kPull)), 429) << "the cache must not confirm a guess";
  head.remote_address = "10.0.0.2";
  EXPECT_EQ(status(head, Need::right(Verb::kPull)), 200);
  RequestHead elsewhere = ask("team-a/x", basic("root:geheim"));
  EXPECT_EQ(answer(elsewhere, Need::a_node()).status, 200);
}

TEST_F(GateTest, OnlyANodeSaysForWhomItAsks) {
  RequestHead head = ask("public/x");
  head.headers.set("Kraken-Subject", "node");
  EXPECT_EQ(answer(head, Need::right(Verb::kPull)).status, 200);
  EXPECT_FALSE(http::may(head, Verb::kPull, "team-a/x"));
  head = ask("team-a/x");
  head.headers.set("Kraken-Subject", "user:alice");
  EXPECT_EQ(answer(head, Need::right(Verb::kPush), shown("kraken://test/node/b")).status, 200);
  EXPECT_TRUE(http::may(head, Verb::kPull, "team-a/y"));
  EXPECT_FALSE(http::may(head, Verb::kPull, "team-b/y"));
}

TEST_F(GateTest, ARefusalSaysTheSameOfWhatIsThereAndWhatIsNot) {
  RequestHead head = ask("team-b/x", basic("alice:geheim"));
  const http::Answer refusal = answer(head, Need::right(Verb::kPull));
  EXPECT_EQ(refusal.status, 403);
  EXPECT_THAT(refusal.body, HasSubstr("user:alice does not have pull permission on team-b/x"));
  EXPECT_THAT(refusal.body, Not(HasSubstr("geheim")));
  RequestHead odd = ask("x");
  odd.headers.set("Host", "a\",realm=\"b");
  EXPECT_THAT(std::string(answer(odd, Need::a_login()).headers.first("WWW-Authenticate")),
              HasSubstr("realm=\"http://arealmb/token\""));
}

TEST_F(GateTest, IsUnavailableUntilTheClustersUsersAreLoaded) {
  gate_ = Gate::open(access_, node_, pool_).value();
  RequestHead head = ask("team-a/x", basic("alice:geheim"));
  head.route.need = Need::a_login();
  const auto verdict = net::block_on(loop_.executor(), gate_->rule().decide(head));
  ASSERT_FALSE(verdict);
  EXPECT_EQ(verdict.error().code, Code::kUnavailable);
  EXPECT_EQ(status(ask("r"), Need::nothing()), 200);
  EXPECT_EQ(status(ask("r"), Need::a_node(), shown("kraken://test/node/a")), 200);
}

TEST_F(GateTest, CachedTokensEndWithTheirSigner) {
  const std::string token = bearer("alice:geheim", {"repository:team-a/x:pull"});
  const auto pull = [&] { return status(ask("team-a/x", token), Need::right(Verb::kPull)); };
  EXPECT_EQ(pull(), 200);
  node_->trust().set_nodes({"b"});
  EXPECT_EQ(pull(), 401);
  EXPECT_EQ(status(ask("r"), Need::a_node(), shown("kraken://test/node/a")), 401);
  node_->trust().set_nodes({"a", "b"});
  EXPECT_EQ(pull(), 200);
  share({{"access/revoked-name/node/a", "9000000000"}});
  EXPECT_EQ(pull(), 401);
}

TEST_F(GateTest, AForwardedRequestKeepsItsTokensScope) {
  RequestHead head = ask("team-a/x", bearer("alice:geheim", {"repository:team-a/x:pull,push"}));
  head.method = http::Method::kPost;
  head.headers.set("Kraken-Scope", "repository:team-a/y:pull");
  ASSERT_EQ(answer(head, Need::right(Verb::kPush)).status, 200);
  head.headers.remove("Authorization");
  head.permits = nullptr;
  ASSERT_EQ(answer(head, Need::right(Verb::kPush), shown("kraken://test/node/b")).status, 200);
  EXPECT_TRUE(http::may(head, Verb::kPull, "team-a/x"));
  EXPECT_FALSE(http::may(head, Verb::kPull, "team-a/y"));
}

TEST_F(GateTest, NeedsANodesCertificate) {
  config::Tls none;
  const auto refused = Gate::open(access_, net::Certificates::open(none, "node").value(), pool_);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().detail, HasSubstr("kraken cert issue node"));
}

TEST_F(GateTest, AdminOnAPatternMakesATeamAdministrator) {
  EXPECT_FALSE(config::has_pattern_admin(access_.rules));
  EXPECT_EQ(status(ask("r", basic("alice:geheim")), Need::a_team_admin()), 403);
  access_.rules.push_back({{"team-a/**"}, {"user:alice"}, {"admin"}});
  EXPECT_TRUE(config::has_pattern_admin(access_.rules));
  ASSERT_TRUE(take(access_));
  EXPECT_EQ(status(ask("r", basic("alice:geheim")), Need::a_team_admin()), 200);
  EXPECT_TRUE(gate_->explain("user:alice", Verb::kPreheat, "team-a/app").is_allowed);
  EXPECT_EQ(status(ask("r", basic("root:geheim")), Need::a_node()), 200);
}

TEST_F(GateTest, ARobotGetsNoAdminThroughAGroup) {
  share({{"access/group/ops robot:ci", "", 1}, {"access/rule/group:ops **", "admin,pull", 1}});
  EXPECT_TRUE(gate_->explain("robot:ci", Verb::kPull, "base/debian").is_allowed);
  EXPECT_FALSE(gate_->explain("robot:ci", Verb::kAdmin, "base/debian").is_allowed);
}

}  // namespace
}  // namespace kraken::access

#include "src/node/access/claims.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "src/registry/auth/rules.h"

namespace kraken::access {
namespace {

class ClaimsTest : public ::testing::Test {
 protected:
  ClaimsTest() {
    issuer_.issuer = "https://gitlab.com";
    issuer_.groups = "owner";
  }
  std::string subject(const char* claims) const {
    return subject_of_claims(issuer_, nlohmann::json::parse(claims)).value_or("denied");
  }
  bool is_granted(const std::string& to, const char* claims) const {
    return Rules::make({{{"**"}, {to}, {"pull"}}}, {}, {issuer_})->allow(subject(claims), http::Verb::kPull, "app");
  }

  config::Issuer issuer_;
};

TEST_F(ClaimsTest, ASharedIssuerGivesNothingByDefaultUntilClaimsAreRequired) {
  const char* const job = R"({"sub": "job", "owner": "acme"})";
  EXPECT_FALSE(is_granted("group:users", job));
  EXPECT_FALSE(is_granted("group:acme", job));
  EXPECT_FALSE(is_granted("user:*", job));
  EXPECT_TRUE(is_granted("group:https://gitlab.com/acme", job));
  EXPECT_TRUE(Rules::make({{{"**"}, {"group:users"}, {"push"}}}, {}, {issuer_})->is_stranger(subject(job)));
  issuer_.claims = {{"owner", {"acme"}}};
  EXPECT_TRUE(is_granted("group:users", job));
  EXPECT_EQ(subject(R"({"sub": "job", "owner": "acme2"})"), "denied");
  EXPECT_EQ(subject(R"({"sub": "job"})"), "denied");
}

TEST_F(ClaimsTest, AllRequiredClaimsMustMatch) {
  issuer_.claims = {{"/kubernetes.io/namespace", {"prod", "ci-*"}}, {"protected", {"true"}}};
  EXPECT_NE(subject(R"({"sub": "a", "kubernetes.io": {"namespace": "ci-7"}, "protected": true})"), "denied");
  EXPECT_EQ(subject(R"({"sub": "a", "kubernetes.io": {"namespace": "ci-7"}, "protected": false})"), "denied");
  EXPECT_EQ(subject(R"({"sub": "a", "kubernetes.io": ["prod"], "protected": true})"), "denied");
}

TEST_F(ClaimsTest, OnlyMappedGroupsCount) {
  issuer_.group_map = {{"acme", {"builders", "readers"}}};
  EXPECT_EQ(subject(R"({"sub": "a", "owner": ["acme", "admins"]})"),
            "user:https://gitlab.com/a group:builders group:readers");
}

TEST_F(ClaimsTest, SubjectsAreEscapedAndMatchPatterns) {
  EXPECT_TRUE(is_granted("user:https://gitlab.com/repo:acme/*", R"({"sub": "repo:acme/app:ref:refs/heads/main"})"));
  EXPECT_FALSE(is_granted("user:https://gitlab.com/repo:acme/*", R"({"sub": "repo:acme2/app"})"));
  EXPECT_TRUE(is_granted("user:https://gitlab.com/Prod EU", R"({"sub": "Prod EU"})"));
  EXPECT_FALSE(is_granted("user:https://gitlab.com/Prod EU", R"({"sub": "Prod%20EU"})"));
  EXPECT_TRUE(is_granted("user:https://gitlab.com/a%3Ab", R"({"sub": "a%3Ab"})"));
  EXPECT_FALSE(is_granted("group:admins", R"({"sub": "x group:admins"})"));
}

}  // namespace

}  // namespace kraken::access

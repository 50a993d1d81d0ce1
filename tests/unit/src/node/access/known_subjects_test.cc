#include "src/node/access/known_subjects.h"

#include <gtest/gtest.h>

namespace kraken::access {
namespace {

std::vector<config::Issuer> sso_issuers(const std::string& groups = "") {
  std::vector<config::Issuer> issuers(1);
  issuers.front().issuer = "https://sso";
  issuers.front().groups = groups;
  return issuers;
}

TEST(Subjects, ARuleNamesOnlyThoseWhoCanExist) {
  for (const char* good :
       {"anyone", "user:carol@example.com", "user:ci:7", "user:https://sso/Carol Smith", "user:https://sso/repo:acme/*",
        "robot:ci", "agent:web-1.eu", "group:users", "group:team-a/devs"})
    EXPECT_TRUE(check_subject(good, sso_issuers())) << good;
  for (const char* bad :
       {"", "carol", "user:", "user:a b", "user:*", "user:a\nb", "user:https://sso/", "user:https://sso/\x1b",
        "user:https://other/carol", "robot:a/b", "agent:*", "node:origin0", "group:Domain Users"})
    EXPECT_FALSE(check_subject(bad, sso_issuers())) << bad;
  EXPECT_TRUE(check_subject("group:Domain Users", sso_issuers("groups")));
}

TEST(Subjects, AUsersNameMayBeThatOfAnyIssuer) {
  using api::Names;
  const auto named = [](const char* name) { return subjects_named(name, sso_issuers()).value_or(Names()); };
  EXPECT_EQ(named("carol"), (Names{"user:carol", "user:https://sso/carol"}));
  EXPECT_EQ(named("user:carol"), named("carol"));
  EXPECT_EQ(named("Carol Smith"), Names(1, "user:https://sso/Carol%20Smith"));
  EXPECT_EQ(named("https://sso/carol"), Names(1, "user:https://sso/carol"));
  EXPECT_EQ(named("robot:ci"), Names(1, "robot:ci"));
  for (const char* bad : {"", "anyone", "group:users", "user:https://sso/*", "user:https://other/carol"})
    EXPECT_TRUE(named(bad).empty()) << bad;

  EXPECT_FALSE(only_subject("carol", named("carol")));
  EXPECT_EQ(only_subject("user:carol", named("carol")).value(), "user:carol");
}

}  // namespace
}  // namespace kraken::access

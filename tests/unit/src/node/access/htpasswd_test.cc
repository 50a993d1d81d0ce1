#include "src/registry/auth/htpasswd.h"

#include <gmock/gmock.h>

namespace kraken::access {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

constexpr const char* kFileHash = "$2b$04$abcdefghijklmnopqrstuuPWRtT5yx7FBi4dcf6ROhboeNunUrLQ.";  // of "geheim"

std::string refusal_of(const std::string& text) {
  const auto parsed = Htpasswd::parse(text, "users");
  return parsed ? "taken" : parsed.error().detail;
}

TEST(Htpasswd, AByteOrderMarkIsNoPartOfTheFirstName) {
  const auto users = Htpasswd::parse(std::string("\xEF\xBB\xBF") + "alice:" + kFileHash, "users");
  ASSERT_TRUE(users) << users.error().detail;
  EXPECT_EQ(users->hash_of("alice"), kFileHash);
}

TEST(Htpasswd, TakesUsersCommentsAndEmptyLines) {
  const auto users =
      Htpasswd::parse(std::string("# people\r\n\nalice:") + kFileHash + "\r\nci-1:" + kFileHash, "users");
  ASSERT_TRUE(users) << users.error().detail;
  EXPECT_EQ(users->size(), 2U);
  EXPECT_EQ(users->hash_of("alice"), kFileHash);
  EXPECT_EQ(users->hash_of("bob"), "");
}

TEST(Htpasswd, RefusesAllButBcryptWithTheLineAndWithoutTheHash) {
  const std::string cost_15 = "$2y$15$" + std::string(kFileHash).substr(7);
  EXPECT_THAT(refusal_of("\nalice:{SHA}secret="),
              AllOf(HasSubstr("users:2"), HasSubstr("htpasswd -B"), Not(HasSubstr("secret"))));
  EXPECT_THAT(refusal_of("alice:$apr1$secret$"), HasSubstr("no bcrypt hash"));
  EXPECT_THAT(refusal_of("alice:*0"), HasSubstr("no bcrypt hash"));
  EXPECT_THAT(refusal_of("alice:" + cost_15), AllOf(HasSubstr("cost of 15"), Not(HasSubstr("abcdefgh"))));
  EXPECT_THAT(refusal_of("alice"), HasSubstr("users:1 is not in the format USER:HASH"));
  EXPECT_THAT(refusal_of(std::string("alice :") + kFileHash), HasSubstr("whitespace"));
  EXPECT_THAT(refusal_of(std::string(":") + kFileHash), HasSubstr("must have a name"));
  EXPECT_THAT(refusal_of(std::string("a:") + kFileHash + "\na:" + kFileHash),
              HasSubstr("users:2 has a duplicate username"));
}

TEST(Htpasswd, MakesLinesThatItTakes) {
  const auto line = line_of("alice", "geheim");
  ASSERT_TRUE(line) << line.error().detail;
  const auto users = Htpasswd::parse(*line, "users");
  ASSERT_TRUE(users) << users.error().detail;
  EXPECT_TRUE(is_password_of(users->hash_of("alice"), "geheim"));
  EXPECT_NE(*line, line_of("alice", "geheim").value());
  for (const auto& [user, password] : std::vector<std::pair<std::string, std::string>>{
           {"a:b", "x"}, {"", "x"}, {"a b", "x"}, {"a", ""}, {"a", std::string(73, 'x')}})
    EXPECT_FALSE(line_of(user, password)) << user;
}

TEST(Htpasswd, KnowsThePasswordOfAHash) {
  EXPECT_TRUE(is_password_of(kFileHash, "geheim"));
  for (const std::string& wrong : {std::string("geheiM"), std::string(), std::string("geheim\0x", 8)})
    EXPECT_FALSE(is_password_of(kFileHash, wrong));
  EXPECT_FALSE(is_password_of("*0", "geheim"));
  EXPECT_FALSE(is_password_of("", ""));
}

}  // namespace
}  // namespace kraken::access

#include "config/shared_secret.h"

#include <gmock/gmock.h>

#include <map>

namespace kraken::config {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using Variables = std::map<std::string, std::string>;

std::function<std::optional<std::string>(const std::string&)> environment(Variables variables) {
  return [variables = std::move(variables)](const std::string& name) -> std::optional<std::string> {
    const auto found = variables.find(name);
    return found == variables.end() ? std::nullopt : std::optional(found->second);
  };
}

TEST(SharedSecret, CountsWhereItIsSwitchedOn) {
  const std::string secret = "0123456789abcdef";
  EXPECT_EQ(shared_secret(environment({{"ENABLE_AUTH", "true"}, {"AUTH_SECRET", secret}})).value(), secret);
  EXPECT_EQ(shared_secret(environment({{"ENABLE_AUTH", "True"}, {"AUTH_SECRET", secret}})).value(), secret);
  for (const Variables& off :
       {Variables{}, Variables{{"AUTH_SECRET", secret}}, Variables{{"AUTH_SECRET", "x"}},
        Variables{{"ENABLE_AUTH", "false"}, {"AUTH_SECRET", "x"}}, Variables{{"ENABLE_AUTH", ""}}})
    EXPECT_EQ(shared_secret(environment(off)).value(), "");
}

TEST(SharedSecret, OneThatCanBeGuessedIsRefusedWithTheReason) {
  const auto why = [](const Variables& variables) { return shared_secret(environment(variables)).error().detail; };
  EXPECT_THAT(why({{"ENABLE_AUTH", "true"}}), HasSubstr("AUTH_SECRET has 0 characters"));
  const std::string short_one = why({{"ENABLE_AUTH", "true"}, {"AUTH_SECRET", "fifteen-letters"}});
  EXPECT_THAT(short_one, HasSubstr("has 15 characters, but ENABLE_AUTH requires at least 16"));
  EXPECT_THAT(short_one, Not(HasSubstr("fifteen")));
  EXPECT_THAT(why({{"ENABLE_AUTH", "true"}, {"AUTH_SECRET", "your-secret-key"}}), HasSubstr("publicly documented"));
  EXPECT_THAT(why({{"ENABLE_AUTH", "ture"}, {"AUTH_SECRET", "0123456789abcdef"}}), HasSubstr("must be true or false"));
}

}  // namespace
}  // namespace kraken::config

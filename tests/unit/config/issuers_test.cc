#include "config/issuers.h"

#include <gmock/gmock.h>

#include "config/fields.h"

namespace kraken::config {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

Result<std::vector<Issuer>> issuers_of(const Tree& tree) {
  std::vector<Issuer> issuers;
  KR_CHECK(read_setting(binding_of(issuers), tree));
  return issuers;
}

Result<std::vector<Issuer>> read(const std::string& entries) {
  const auto nothing = [](const std::string&) { return std::nullopt; };
  return issuers_of(parse_tree(entries, "node.yaml", nothing).value());
}

std::string why_not(const std::string& entries) {
  const auto issuers = read(entries);
  return issuers ? "taken" : issuers.error().detail;
}

TEST(Issuers, HaveWhatIsUsual) {
  auto issuers = read("[{issuer: https://ci, audience: registry, jwks: https://ci/keys}]");
  ASSERT_TRUE(issuers) << issuers.error().detail;
  EXPECT_EQ(issuers->at(0).user, "sub");
  EXPECT_THAT(issuers->at(0).algorithms, ElementsAre("RS256", "ES256"));
  EXPECT_EQ(issuers_of(binding_of(*issuers).printed).value(), *issuers);
}

TEST(Issuers, GiveTheirKeysOnlyToWhoeverCanKnowThem) {
  const auto from = [](const std::string& jwks) {
    return why_not("[{issuer: i, audience: a, jwks: \"" + jwks + "\"}]");
  };
  for (const char* jwks : {"/etc/keys", "https://ci/keys", "http://127.0.0.1:80/keys", "http://localhost/keys"})
    EXPECT_EQ(from(jwks), "taken") << jwks;
  for (const char* jwks : {"http://ci/keys", "http://127.example.com/keys", "keys", "ftp://127.0.0.1/keys"})
    EXPECT_THAT(from(jwks), HasSubstr("use a file path or an https:// URL")) << jwks;
}

TEST(Issuers, SayWhereAndWhatIsWrong) {
  EXPECT_THAT(why_not("{}"), HasSubstr("must be a list"));
  EXPECT_THAT(why_not("[1]"), HasSubstr("node.yaml:1"));
  EXPECT_THAT(why_not("[{issuer: i, audience: a}]"), HasSubstr("needs issuer, audience, and jwks or certificates"));
  EXPECT_THAT(why_not("[{issuer: i, audience: a, jwks: /k, key: x}]"), HasSubstr("\"key\""));
  EXPECT_THAT(why_not("[{issuer: i, audience: a, jwks: /k, algorithms: [none]}]"), HasSubstr("\"none\""));
  EXPECT_THAT(why_not("[{issuer: a b, audience: a, jwks: /k}]"), HasSubstr("whitespace"));
  EXPECT_THAT(why_not("[{issuer: i, audience: a, jwks: /k}, {issuer: i, audience: b, jwks: /k}]"), HasSubstr("twice"));
}

}  // namespace
}  // namespace kraken::config

// Tokens of outside issuers: which count, and for whom. The issuer's keys are in a file, as it would publish them.

#include "src/node/access/issuers.h"

#include <gmock/gmock.h>

#include <nlohmann/json.hpp>

#include "src/core/base64.h"
#include "src/core/digest.h"
#include "src/net/loop.h"
#include "src/net/signature.h"
#include "src/registry/auth/rules.h"
#include "tests/unit/src/net/authority.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::access {
namespace {

using http::Verb;
using nlohmann::json;
using std::chrono::hours;
using std::chrono::minutes;
using std::chrono::seconds;
using ::testing::HasSubstr;

class IssuersTest : public ::testing::Test {
 protected:
  IssuersTest() {
    publish(json::array({jwk("one")}));
    take({issuer_});
  }

  void take(std::vector<config::Issuer> issuers) { ASSERT_TRUE(issuers_.take(issuers)); }
  void publish(const json& keys) const { ASSERT_TRUE(file::replace(issuer_.jwks, json{{"keys", keys}}.dump())); }

  /// Of `signer_`: a certificate's key ends with its two numbers.
  json jwk(const std::string& name) const {
    const std::string der =
        net::PublicKey::of_chain({net::certificate_of(signer_).value()}, authority_.files.certificate, now_)->der();
    return {{"kty", "EC"},
            {"crv", "P-256"},
            {"kid", name},
            {"use", "sig"},
            {"x", base64url(der.substr(der.size() - 64, 32))},
            {"y", base64url(der.substr(der.size() - 32))}};
  }
  std::int64_t in(seconds later) const {
    return std::chrono::duration_cast<seconds>((now_ + later).time_since_epoch()).count();
  }
  json claims() const {
    return {{"iss", "https://ci"}, {"aud", {"other", "registry"}}, {"sub", "build-7"}, {"exp", in(minutes(5))}};
  }
  std::string token(const json& claims, const json& header_more = json::object()) const {
    json header{{"alg", "ES256"}, {"kid", "one"}};
    header.update(header_more);
    const std::string text = base64url(header.dump()) + "." + base64url(claims.dump());
    return text + "." + base64url(net::sign(signer_, text).value());
  }
  Result<Token> read(const std::string& text, seconds later = {}, seconds grace = {}) {
    return net::block_on(loops_.at(0).executor(), issuers_.read(text, now_ + later, grace));
  }
  std::string why_not(const std::string& text) {
    const auto token = read(text);
    return token ? "taken" : token.error().detail;
  }

  const WallTime now_ = system_clock().wall();
  const kraken::test::TemporaryFolder folder_;
  net::test::Authority authority_{folder_.path()};
  const net::TlsFiles signer_ = authority_.sign("client", {});
  const config::Issuer issuer_{.issuer = "https://ci",
                               .audience = "registry",
                               .jwks = folder_.path() / "keys",
                               .certificates = {},
                               .algorithms = {"RS256", "ES256"},
                               .user = "sub",
                               .groups = "teams",
                               .realm = {}};
  net::Loops loops_{1};
  net::FilePool pool_{1, 16};
  Issuers issuers_{pool_, {}};
};

TEST_F(IssuersTest, SayWhoAsksAndHisGroups) {
  json said = claims();
  said["teams"] = {"team-a", "agents", "two words", 7};
  const auto token = read(this->token(said));
  ASSERT_TRUE(token) << token.error().detail;
  EXPECT_EQ(token->subject, "user:https://ci/build-7 group:team-a group:two%20words")
      << "nobody becomes an agent by what others say";
  EXPECT_TRUE(token->covers(Verb::kPush, "any/repository"));
  const auto rules =
      Rules::make({{{"team-a/**"}, {"group:team-a"}, {"push"}}, {{"x"}, {"user:https://ci/build-7"}, {"pull"}}})
          .value();
  EXPECT_TRUE(rules.allow(token->subject, Verb::kPush, "team-a/app"));
  EXPECT_TRUE(rules.allow(token->subject, Verb::kPull, "x"));
  EXPECT_FALSE(rules.allow(token->subject, Verb::kPush, "x"));
}

TEST_F(IssuersTest, MayLimitATokenToRepositories) {
  json said = claims();
  said["access"] = {{{"type", "repository"}, {"name", "team-a/app"}, {"actions", {"pull"}}}};
  const auto token = read(this->token(said));
  ASSERT_TRUE(token);
  EXPECT_TRUE(token->covers(Verb::kPull, "team-a/app"));
  EXPECT_FALSE(token->covers(Verb::kPush, "team-a/app"));
  EXPECT_FALSE(token->covers(Verb::kPull, "team-a/other"));
}

TEST_F(IssuersTest, AreNotBelievedWithoutTheirSignature) {
  const auto unsigned_token = [&](const json& header, const std::string& signature) {
    return base64url(header.dump()) + "." + base64url(claims().dump()) + "." + base64url(signature);
  };
  EXPECT_THAT(why_not(unsigned_token({{"alg", "none"}}, "")), HasSubstr("algorithm \"none\" is not allowed"));
  EXPECT_THAT(why_not(unsigned_token({{"alg", "HS256"}, {"kid", "one"}}, "a hash made with the public key")),
              HasSubstr("\"HS256\""));
  EXPECT_THAT(why_not(unsigned_token({{"alg", "ES256"}, {"kid", "one"}}, std::string(64, 'x'))),
              HasSubstr("does not match any of the issuer's keys"));
  EXPECT_THAT(why_not(unsigned_token({{"alg", "RS256"}, {"kid", "one"}}, std::string(256, 'x'))),
              HasSubstr("does not match any of the issuer's keys"));
  for (const char* brought : {"jwk", "jku", "x5u", "crit"})
    EXPECT_THAT(why_not(token(claims(), {{brought, "https://elsewhere"}})), HasSubstr(brought));
  EXPECT_EQ(why_not(token(claims(), {{"x5c", {"AAAA"}}})), "taken") << "it is not looked at where no certificates are";
}

TEST_F(IssuersTest, AreNotBelievedForOthersNorAtAnotherTime) {
  const auto changed = [&](const char* claim, const json& value) {
    json said = claims();
    said[claim] = value;
    return why_not(token(said));
  };
  EXPECT_THAT(changed("iss", "https://ci/"), HasSubstr("not from a trusted issuer"));
  EXPECT_THAT(changed("aud", "other"), HasSubstr("wrong audience"));
  EXPECT_THAT(changed("aud", json{{"registry", 1}}), HasSubstr("wrong audience"));
  EXPECT_THAT(changed("exp", in(-minutes(5))), HasSubstr("has expired"));
  EXPECT_THAT(changed("exp", "tomorrow"), HasSubstr("has no expiration time"));
  EXPECT_THAT(changed("exp", 1e300), HasSubstr("has no expiration time"));
  EXPECT_THAT(changed("nbf", in(minutes(5))), HasSubstr("not valid yet"));
  EXPECT_THAT(changed("sub", ""), HasSubstr("is not a valid username"));
  EXPECT_EQ(changed("exp", 9'999'999'999), "taken");

  const std::string text = token(claims());
  EXPECT_TRUE(read(text, minutes(5) + seconds(30)));
  EXPECT_FALSE(read(text, minutes(10)));
  EXPECT_TRUE(read(text, minutes(10), hours(1))) << "a push may last longer";
}

TEST_F(IssuersTest, MayBeCalledByTheirKeysThreeNames) {
  const json key = jwk("one");
  const std::string members = json{{"crv", "P-256"}, {"kty", "EC"}, {"x", key["x"]}, {"y", key["y"]}}.dump();
  EXPECT_EQ(why_not(token(claims(), {{"kid", base64url(Digest::of(members).raw())}})), "taken");
  const auto known = read_jwks(json{{"keys", {key}}}.dump()).value();
  EXPECT_EQ(known.at(0).names.at(1).size(), 59U);
  EXPECT_EQ(why_not(token(claims(), {{"kid", known.at(0).names.at(1)}})), "taken");
}

TEST_F(IssuersTest, AreAskedForAnUnknownKeyOnceAMinute) {
  ASSERT_EQ(why_not(token(claims())), "taken");
  publish(json::array({jwk("one"), jwk("two")}));
  for (int i = 0; i < 100; ++i)
    ASSERT_THAT(why_not(token(claims(), {{"kid", "two"}})), HasSubstr("not in the issuer's key set"));
}

TEST_F(IssuersTest, MayCertifyTheirKeys) {
  config::Issuer certified = issuer_;
  certified.jwks.clear();
  certified.certificates = authority_.files.certificate.path;
  take({certified});
  const std::string chain = base64(net::certificate_of(signer_).value());
  EXPECT_EQ(why_not(token(claims(), {{"x5c", {chain}}})), "taken");
  EXPECT_THAT(why_not(token(claims())), HasSubstr("not in the issuer's key set"));
  const net::test::Authority other(folder_.path(), "other");
  certified.certificates = other.files.certificate.path;
  take({certified});
  json said = claims();
  said["jti"] = "another text";
  EXPECT_THAT(why_not(token(said, {{"x5c", {chain}}})), HasSubstr("not trusted"));
}

TEST(Jwks, HasTheKeysThatWeCanUse) {
  const json rsa{
      {"kty", "RSA"}, {"kid", "r"}, {"e", "AQAB"}, {"n", base64url("\xc1" + std::string(254, 'a') + "\x01")}};
  json weak = rsa;
  weak["n"] = base64url("\xc1" + std::string(126, 'a') + "\x01");
  json encrypts = rsa;
  encrypts["use"] = "enc";
  const auto keys = read_jwks(json{{"keys", {weak, encrypts, {{"kty", "oct"}, {"k", "AAAA"}}, 7, rsa}}}.dump());
  ASSERT_TRUE(keys) << keys.error().detail;
  ASSERT_EQ(keys->size(), 1U);
  EXPECT_EQ(keys->at(0).key.algorithm(), "RS256");
  for (const char* text :
       {"", "[]", "{}", R"({"keys": []})", R"({"keys": [{"kty": "EC", "crv": "P-256", "x": "AA", "y": "AA"}]})"})
    EXPECT_FALSE(read_jwks(text)) << text;
}

}  // namespace
}  // namespace kraken::access

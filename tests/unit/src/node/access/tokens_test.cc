#include "src/node/access/tokens.h"

#include <gmock/gmock.h>

#include <nlohmann/json.hpp>

#include "src/core/base64.h"
#include "src/core/digest.h"
#include "src/net/signature.h"
#include "tests/unit/src/net/authority.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::access {
namespace {

using http::Verb;
using nlohmann::json;
using std::chrono::minutes;
using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class TokensTest : public ::testing::Test {
 protected:
  Token alice() const {
    return {.subject = "user:alice",
            .mark = "1f",
            .scopes = {{.repository = "team-a/app", .actions = {"pull", "push"}}},
            .until = now_ + kTokenLasts};
  }
  std::string why_not(const std::string& text) const {
    const auto read = tokens_.read(text, now_);
    return read ? "taken" : read.error().detail;
  }
  /// As a node writes it, but for what `change` does.
  static std::string forged(const net::TlsFiles& signer, const json& header_more, const json& claims) {
    json header{{"alg", "ES256"}, {"x5c", {base64(net::certificate_of(signer).value())}}};
    if (header_more.is_object()) header.update(header_more);
    const std::string text = base64url(header.dump()) + "." + base64url(claims.dump());
    return text + "." + base64url(net::sign(signer, text).value());
  }
  json claims() const {
    const auto at = std::chrono::duration_cast<seconds>(now_.time_since_epoch()).count();
    return {{"iss", "kraken://test/node/a"}, {"aud", "test"}, {"sub", "user:alice"}, {"iat", at}, {"exp", at + 600}};
  }

  const WallTime now_ = system_clock().wall();
  const kraken::test::TemporaryFolder folder_;
  net::test::Authority authority_{folder_.path()};
  const Tokens tokens_{authority_.certify("a")};
};

TEST_F(TokensTest, AreTakenByEveryNodeOfTheCluster) {
  const std::string text = tokens_.sign(alice(), now_).value();
  const Tokens other(authority_.certify("b"));
  for (const Tokens* node : {&tokens_, &other}) {
    const auto token = node->read(text, now_);
    ASSERT_TRUE(token) << token.error().detail;
    EXPECT_EQ(token->subject, "user:alice");
    EXPECT_EQ(token->mark, "1f");
    EXPECT_TRUE(token->covers(Verb::kPush, "team-a/app"));
    EXPECT_FALSE(token->covers(Verb::kDelete, "team-a/app"));
    EXPECT_FALSE(token->covers(Verb::kPull, "team-a/other"));
  }
}

TEST_F(TokensTest, EndAndSomeMayGoOnWithThem) {
  const std::string text = tokens_.sign(alice(), now_).value();
  EXPECT_TRUE(tokens_.read(text, now_ + kTokenLasts + seconds(30)));
  EXPECT_FALSE(tokens_.read(text, now_ + kTokenLasts + minutes(2)));
  EXPECT_TRUE(tokens_.read(text, now_ + kTokenLasts + minutes(2), minutes(30)));
  EXPECT_FALSE(tokens_.read(text, now_ + kTokenLasts + minutes(32), minutes(30)));
}

TEST_F(TokensTest, OfAnybodyElseAreNone) {
  EXPECT_EQ(why_not(forged(authority_.sign("node", {}), {}, claims())), "taken");
  EXPECT_THAT(why_not(forged(authority_.sign("agent", {}), {}, claims())), HasSubstr("not issued by this cluster"));
  EXPECT_THAT(why_not(forged(authority_.sign("client", {}), {}, claims())), HasSubstr("not issued by this cluster"));
  net::test::Authority other(folder_.path(), "other");
  EXPECT_THAT(why_not(forged(other.sign("node", {}), {}, claims())), HasSubstr("not trusted"));
  EXPECT_THAT(why_not(forged(authority_.sign("node", {}, now_ - std::chrono::hours(20)), {}, claims())),
              HasSubstr("expired"));
}

TEST_F(TokensTest, WithAnotherAlgorithmKeyOrAudienceAreNone) {
  const net::TlsFiles node = authority_.sign("node", {});
  for (const json& header : {json{{"alg", "none"}}, json{{"alg", "HS256"}}, json{{"crit", {"b64"}}},
                             json{{"x5c", json::array()}}, json{{"x5c", {"%%"}}}})
    EXPECT_THAT(why_not(forged(node, header, claims())), HasSubstr("not issued by a node")) << header;
  for (const char* claim : {"aud", "iss"}) {
    json changed = claims();
    changed[claim] = "other";
    EXPECT_THAT(why_not(forged(node, {}, changed)), HasSubstr("not issued by this cluster")) << claim;
  }
  for (const char* claim : {"iat", "exp"}) {
    json changed = claims();
    changed.erase(claim);
    EXPECT_THAT(why_not(forged(node, {}, changed)), HasSubstr("validity period is missing")) << claim;
  }
  // What the certificate's owner did not sign, and a signature by no key at all.
  const std::string good = forged(node, {}, claims());
  const std::string signed_part = good.substr(0, good.rfind('.'));
  EXPECT_THAT(why_not(signed_part + "." + base64url(std::string(64, '\0'))), HasSubstr("signature"));
  EXPECT_THAT(why_not(signed_part + "." + base64url(hmac_sha256(net::certificate_of(node).value(), signed_part))),
              HasSubstr("signature"));
  for (const char* text : {"", ".", "..", "a.b", "a.b.c", "...."}) EXPECT_NE(why_not(text), "taken") << text;
}

TEST(Scopes, AreTakenAsClientsWriteThem) {
  const auto scopes =
      parse_scopes({"repository:a/b:push,pull,pull", "repository:c:* registry:catalog:* repository:d:fly", "nonsense",
                    "repository:A\xff:pull"});
  ASSERT_TRUE(scopes);
  ASSERT_EQ(scopes->size(), 3U);
  EXPECT_EQ(scopes->at(0).repository, "a/b");
  EXPECT_THAT(scopes->at(0).actions, ElementsAre("push", "pull"));
  EXPECT_THAT(scopes->at(1).actions, ElementsAre("pull", "push", "delete"));
  EXPECT_TRUE(scopes->at(2).actions.empty());
  EXPECT_FALSE(parse_scopes(std::vector<std::string>(33, "repository:a:pull")));
  EXPECT_FALSE(parse_scopes({std::string(5000, 'a')}));
}

}  // namespace
}  // namespace kraken::access

// Certificates that agents ask for, and what the authority for agents may not sign.

#include "src/net/issue.h"

#include <gmock/gmock.h>

#include "src/net/signature.h"
#include "src/net/x509.h"
#include "tests/unit/src/net/agents_authority.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::net {
namespace {

using std::chrono::hours;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class IssueTest : public ::testing::Test {
 protected:
  std::string why_not(const std::string& chain) const {
    return why_not_trusted({.path = "it", .text = chain}, {authority_.files.certificate}, false, now_);
  }

  const WallTime now_ = system_clock().wall();
  const kraken::test::TemporaryFolder folder_;
  test::Authority authority_{folder_.path()};
  test::AgentsAuthority agents_{authority_};
};

TEST_F(IssueTest, AnAgentGetsACertificateForItsOwnKeyHostAndAddress) {
  const TlsFiles agent = agents_.join("app1");
  const auto chain = read_certificates(agent.certificate).value();
  ASSERT_EQ(chain.size(), 2U);
  EXPECT_EQ(chain[0].identity, "kraken://test/agent/app1");
  EXPECT_THAT(chain[0].hosts, ElementsAre("kraken-agent", "10.0.0.11"));
  EXPECT_FALSE(chain[0].is_authority);
  EXPECT_EQ(chain[1].identity, "kraken://test/agents-ca");
  EXPECT_TRUE(is_key_of(agent.key, {}, agent.certificate).value());
  EXPECT_EQ(why_not(agent.certificate.text), "");
  const std::string signature = sign(agent, "text").value();
  EXPECT_EQ(signer_of("text", signature, agent.certificate, {authority_.files.certificate}, now_).value(),
            "kraken://test/agent/app1");
}

TEST_F(IssueTest, WhatTheAuthorityForAgentsSignsForOthersIsOfNobody) {
  EXPECT_EQ(why_not(agents_.sign_instead(authority_.sign("agent", {}).certificate)), "");
  for (const char* role : {"node", "client"}) {
    const TlsFiles other = authority_.sign(role, {"10.0.0.1"});
    EXPECT_EQ(why_not(other.certificate.text), "") << role;
    EXPECT_EQ(why_not(agents_.sign_instead(other.certificate)), "permitted subtree violation") << role;
  }
  test::Authority elsewhere(folder_.path(), "elsewhere");
  EXPECT_EQ(why_not(agents_.sign_instead(elsewhere.sign("agent", {}).certificate)), "permitted subtree violation");
}

TEST_F(IssueTest, ItSignsForNobodyWhoHasNoKeyOrNoProperName) {
  const std::string request = ask_for_certificate({.path = "k", .text = make_key().value()}).value();
  const auto refused = [&](const AgentCertificate& wanted) {
    const auto made = issue_agent(agents_.files, wanted, now_);
    return made ? "signed" : made.error().detail;
  };
  const Duration lifetime = hours(1);
  EXPECT_EQ(refused({.request = request, .label = "a", .addresses = {"::1"}, .lifetime = lifetime}), "signed");
  EXPECT_THAT(refused({.request = request, .label = "a/b", .addresses = {"::1"}, .lifetime = lifetime}),
              HasSubstr("invalid hostname \"a/b\""));
  EXPECT_THAT(refused({.request = request, .label = "a,URI:kraken", .addresses = {"::1"}, .lifetime = lifetime}),
              HasSubstr("use up to 64 letters"));
  std::string changed = request;
  changed[changed.size() / 2] = changed[changed.size() / 2] == 'A' ? 'B' : 'A';
  for (const std::string& bad : {std::string(), std::string("nothing of the kind"), changed})
    EXPECT_THAT(refused({.request = bad, .label = "a", .addresses = {"::1"}, .lifetime = lifetime}),
                HasSubstr("must be signed by its own P-256 key"));
  const auto by_root = issue_agent(
      authority_.files, {.request = request, .label = "a", .addresses = {"::1"}, .lifetime = lifetime}, now_);
  EXPECT_THAT(by_root.error().detail, HasSubstr("is not an agent CA certificate"));
}

TEST_F(IssueTest, ARequestIsKnownByItsKey) {
  const PemFile key{.path = "k", .text = make_key().value()};
  const std::string first = ask_for_certificate(key).value();
  const std::string second = ask_for_certificate(key).value();
  EXPECT_NE(first, second);
  EXPECT_EQ(key_of_request(first).value(), key_of_request(second).value());
  EXPECT_NE(key_of_request(first).value(),
            key_of_request(ask_for_certificate({.path = "o", .text = make_key().value()}).value()).value());
}

}  // namespace
}  // namespace kraken::net

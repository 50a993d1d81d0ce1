#include "src/node/access/joining.h"

#include <gmock/gmock.h>

#include <map>

#include "src/core/base64.h"
#include "src/core/digest.h"
#include "src/net/file_pool.h"
#include "src/net/issue.h"
#include "src/net/loop.h"
#include "src/net/signature.h"
#include "src/net/x509.h"
#include "tests/unit/src/net/agents_authority.h"
#include "tests/unit/src/node/metadata/meddling_port.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::access {
namespace {

using std::chrono::hours;
using ::testing::HasSubstr;
using ::testing::Not;

const std::string kId = "0123456789abcdef";
const std::string kSecret(64, '5');
const std::string kShared = "what all of them know";

class JoiningTest : public ::testing::Test {
 protected:
  template <class T>
  Result<T> wait(net::Task<T> task) {
    return net::block_on(loop_.executor(), std::move(task));
  }
  void add_token(std::uint32_t uses, Duration lasts = hours(1), bool replaces = false) {
    ASSERT_TRUE(wait(
        joining_.tokens().add({.id = kId,
                               .hash = Digest::of(kSecret).hex(),
                               .uses = uses,
                               .until = system_clock().wall() + std::chrono::duration_cast<WallTime::duration>(lasts),
                               .replaces = replaces})));
  }
  static net::PemFile new_key() { return {.path = "key", .text = net::make_key().value()}; }
  static api::AgentJoin ask(const net::PemFile& key, const std::string& label) {
    return {.request = net::ask_for_certificate(key).value(),
            .label = label,
            .token = kId,
            .secret = kSecret,
            .proof = {},
            .certificate = {},
            .signature = {}};
  }
  Result<api::AgentCertificate> join(api::AgentJoin asked, const std::string& address = "10.0.0.11") {
    return wait(joining_.join(std::move(asked), address));
  }
  /// "" or why not.
  std::string outcome(api::AgentJoin asked, const std::string& address = "10.0.0.11") {
    const auto joined = join(std::move(asked), address);
    return joined ? "" : joined.error().to_string();
  }
  std::uint32_t uses_left() { return wait(joining_.tokens().list()).value().at(0).uses; }
  static net::CertificateFacts facts_of(const api::AgentCertificate& joined) {
    return net::read_certificates({.path = "it", .text = joined.certificate}).value().front();
  }
  static api::AgentJoin renewal(const net::TlsFiles& own) {
    const std::string request = net::ask_for_certificate(own.key).value();
    return {.request = request,
            .label = "not looked at",
            .token = {},
            .secret = {},
            .proof = {},
            .certificate = own.certificate.text,
            .signature = base64(net::sign(own, request).value())};
  }

  const kraken::test::TemporaryFolder folder_;
  net::test::Authority authority_{folder_.path(), "test", hours(24 * 365)};  // nothing outlives it
  net::test::AgentsAuthority agents_{authority_};
  net::Loop loop_;
  net::FilePool pool_{1, 16};
  metadata::test::MeddlingPort port_;
  metadata::Client client_{port_, {}, {}};
  metadata::Settings settings_{client_};
  Joining joining_{{.folder = authority_.folder(), .shared_secret = kShared},
                   authority_.certify("a"),
                   settings_,
                   pool_,
                   loop_.executor()};
};

TEST_F(JoiningTest, ATokenGivesACertificateForTheHostAndWhereItComesFrom) {
  add_token(2);
  const net::PemFile key = new_key();
  const auto joined = join(ask(key, "app1"), "fe80::1%eth0");
  ASSERT_TRUE(joined) << joined.error().detail;
  const net::CertificateFacts facts = facts_of(*joined);
  EXPECT_EQ(facts.identity, "kraken://test/agent/app1");
  EXPECT_EQ(facts.hosts, (std::vector<std::string>{"kraken-agent", "fe80::1"}));
  EXPECT_GT(facts.until, system_clock().wall() + hours(24 * 7 - 1));
  EXPECT_LE(facts.until, system_clock().wall() + hours(24 * 7));
  EXPECT_EQ(joined->authorities, authority_.files.certificate.text);
  EXPECT_EQ(joined->proof, "") << "only who knows the shared secret is shown that we do";
  EXPECT_EQ(uses_left(), 1U);
  // The answer was lost: the same key gets another certificate for nothing.
  EXPECT_EQ(outcome(ask(key, "app1")), "");
  EXPECT_EQ(uses_left(), 1U);
  EXPECT_EQ(outcome(ask(new_key(), "app2")), "");
  EXPECT_THAT(outcome(ask(new_key(), "app3")), HasSubstr("the token has no uses left"));
  EXPECT_EQ(outcome(ask(key, "app1")), "") << "also once the token is used up";
}

TEST_F(JoiningTest, ACertificateNeverHasANodesNameOrAddress) {
  add_token(1);
  api::AgentJoin asked = ask(new_key(), "kraken");
  asked.addresses = {"192.0.2.7", "::ffff:127.0.0.1", "kraken", "0.0.0.0", "192.0.2.8,DNS:kraken"};
  const auto joined = join(asked, "127.0.0.1").value();
  EXPECT_THAT(facts_of(joined).hosts, ::testing::ElementsAre("kraken-agent", "192.0.2.7"));
  EXPECT_FALSE(net::names_host({"it", joined.certificate}, "kraken"));
}

TEST_F(JoiningTest, OnlyTheHashOfASecretIsKnown) {
  add_token(1);
  ASSERT_EQ(outcome(ask(new_key(), "app1")), "");
  const auto stored = wait(settings_.list("")).value();
  ASSERT_EQ(stored.size(), 2U);
  for (const auto& [name, text, revision] : stored) {
    EXPECT_THAT(text, Not(HasSubstr(kSecret))) << name;
    EXPECT_THAT(text, Not(HasSubstr(kShared))) << name;
  }
}

TEST_F(JoiningTest, TwoNodesNeverTakeTheSameUse) {
  add_token(1);
  std::string used_up = wait(settings_.get("join/" + kId))->text;
  used_up.replace(used_up.find("\"uses\":1"), 8, "\"uses\":0");
  port_.meddle("join/" + kId, used_up);
  EXPECT_THAT(outcome(ask(new_key(), "app1")), HasSubstr("the token has no uses left"));
}

TEST_F(JoiningTest, ANameBelongsToOneHostWhileItsCertificateLives) {
  add_token(5);
  ASSERT_EQ(outcome(ask(new_key(), "app10")), "");
  EXPECT_EQ(outcome(ask(new_key(), "app1")), "");
  EXPECT_THAT(outcome(ask(new_key(), "app1")), HasSubstr("another host is enrolled as agent app1"));
  EXPECT_EQ(uses_left(), 3U) << "who is refused takes no use";
  ASSERT_TRUE(wait(joining_.tokens().revoke(kId)));
  add_token(5, hours(1), true);
  EXPECT_EQ(outcome(ask(new_key(), "app1")), "");
}

TEST_F(JoiningTest, WrongSecretsAreSlowed) {
  add_token(5);
  api::AgentJoin wrong = ask(new_key(), "app1");
  wrong.secret.back() = '6';
  const api::AgentJoin right = ask(new_key(), "app1");
  for (int i = 0; i < 5; ++i) EXPECT_THAT(outcome(wrong), HasSubstr("denied: unknown join token"));
  EXPECT_THAT(outcome(wrong), HasSubstr("too many failed enrollment attempts"));
  EXPECT_THAT(outcome(right), HasSubstr("too many failed enrollment attempts"));
  EXPECT_EQ(outcome(right, "10.0.0.12"), "") << "others do not wait";
}

TEST_F(JoiningTest, ATokenThatHasEndedOrWasRevokedIsNone) {
  add_token(5, -hours(1));
  EXPECT_THAT(outcome(ask(new_key(), "app1")), HasSubstr("the token has expired"));
  ASSERT_TRUE(wait(joining_.tokens().forget(system_clock().wall())));
  EXPECT_TRUE(wait(settings_.list(""))->empty());
  add_token(5);
  ASSERT_TRUE(wait(joining_.tokens().forget(system_clock().wall())));
  ASSERT_TRUE(wait(joining_.tokens().revoke(kId)));
  EXPECT_THAT(outcome(ask(new_key(), "app1")), HasSubstr("unknown join token"));
  EXPECT_EQ(wait(joining_.tokens().revoke(kId)).error().code, Code::kNotFound);
}

TEST_F(JoiningTest, AnAgentGoesOnByTheCertificateThatItHas) {
  const net::TlsFiles own = agents_.join("app1");
  const auto renewed = join(renewal(own));
  ASSERT_TRUE(renewed) << renewed.error().detail;
  EXPECT_EQ(facts_of(*renewed).identity, "kraken://test/agent/app1");
  EXPECT_GT(facts_of(*renewed).until, system_clock().wall() + hours(24 * 6));

  EXPECT_THAT(outcome(renewal(agents_.join("app2", system_clock().wall() - hours(2)))), HasSubstr("expired"));
  EXPECT_THAT(outcome(renewal(authority_.sign("client", {}))), HasSubstr("is not an agent of this cluster"));
  net::test::Authority elsewhere(folder_.path(), "elsewhere");
  EXPECT_THAT(outcome(renewal(elsewhere.sign("agent", {}))), HasSubstr("not trusted"));
  api::AgentJoin stolen = renewal(own);
  stolen.request = net::ask_for_certificate(new_key()).value();
  EXPECT_THAT(outcome(stolen), HasSubstr("the signature does not match the attached certificate"));
  // Somebody else has been given the name since.
  add_token(1, hours(1), true);
  ASSERT_EQ(outcome(ask(new_key(), "app1")), "");
  EXPECT_THAT(outcome(renewal(own)), HasSubstr("another host is enrolled as agent app1"));
}

TEST_F(JoiningTest, TheSharedSecretIsShownByBothSidesAndToldByNone) {
  const SharedSecret shared(kShared);
  const std::string root = joining_.authority().value().fingerprint;
  const auto by_secret = [&](const SharedSecret& secret, const std::string& authority) {
    api::AgentJoin asked = ask(new_key(), "app1");
    asked.token = asked.secret = "";
    asked.proof = secret.proof(SharedSecret::Side::kAgent, authority, asked.request);
    return asked;
  };
  const api::AgentJoin asked = by_secret(shared, root);
  const auto joined = join(asked);
  ASSERT_TRUE(joined) << joined.error().detail;
  EXPECT_EQ(joined->proof, shared.proof(SharedSecret::Side::kNode, root, asked.request));
  EXPECT_EQ(outcome(by_secret(shared, root)), "") << "a host that is set up anew has another key";
  // What an agent showed to somebody between them is good for nothing here.
  EXPECT_THAT(outcome(by_secret(shared, std::string(64, 'a'))), HasSubstr("(AUTH_SECRET) is wrong or is not set"));
  EXPECT_THAT(outcome(by_secret(SharedSecret("another"), root)), HasSubstr("(AUTH_SECRET) is wrong or is not set"));
}

TEST_F(JoiningTest, ANodeWithoutTheAuthorityForAgentsSaysSo) {
  add_token(1);
  std::filesystem::remove(authority_.folder() / "agents-ca.key");
  EXPECT_THAT(outcome(ask(new_key(), "app1")), HasSubstr("this node cannot sign agent certificates"));
  EXPECT_EQ(uses_left(), 1U);
  Joining plain({.folder = {}, .shared_secret = {}}, net::Certificates::open({}, "node").value(), settings_, pool_,
                loop_.executor());
  EXPECT_EQ(plain.authority().error().code, Code::kUnsupported);
}

}  // namespace
}  // namespace kraken::access

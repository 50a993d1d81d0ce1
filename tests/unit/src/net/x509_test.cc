#include "src/net/x509.h"

#include <gmock/gmock.h>

#include "tests/unit/src/net/authority.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::net {
namespace {

using std::chrono::hours;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class X509Test : public ::testing::Test {
 protected:
  const WallTime now_ = system_clock().wall();
  const kraken::test::TemporaryFolder folder_;
  test::Authority authority_{folder_.path()};
};

TEST_F(X509Test, ACertificateSaysWhoseItIsAndWhereItIsDialled) {
  const TlsFiles node = authority_.sign("node", {"10.0.0.1", "one.example", "fd00::1"});
  const CertificateFacts facts = read_certificates(node.certificate)->front();
  EXPECT_EQ(facts.identity, "kraken://test/node/a");
  EXPECT_EQ(facts.issuer, "authority of test");
  EXPECT_THAT(facts.hosts, ElementsAre("kraken", "10.0.0.1", "one.example", "fd00::1"));
  EXPECT_LE(facts.from, now_ - std::chrono::minutes(4));
  EXPECT_GT(facts.until, now_ + std::chrono::minutes(50));
  EXPECT_FALSE(facts.is_authority);
  for (const char* host : {"10.0.0.1", "one.example", "fd00::1", "kraken"})
    EXPECT_TRUE(names_host(node.certificate, host)) << host;
  for (const char* host : {"10.0.0.2", "two.example"}) EXPECT_FALSE(names_host(node.certificate, host)) << host;
}

TEST_F(X509Test, ItIsTrustedThroughItsAuthorityAloneAndWhileItIsValid) {
  const PemFile node = authority_.sign("node", {"10.0.0.1"}).certificate;
  test::Authority other(folder_.path(), "other");
  EXPECT_EQ(why_not_trusted(node, {authority_.files.certificate}, false, now_), "");
  EXPECT_NE(why_not_trusted(node, {other.files.certificate}, false, now_), "");
  EXPECT_THAT(why_not_trusted(node, {authority_.files.certificate}, false, now_ + hours(2)), HasSubstr("expired"));
}

TEST_F(X509Test, NothingOutlivesItsAuthority) {
  const CertificateRequest request{.role = "node", .label = "a", .hosts = {"h"}, .lifetime = hours(1000)};
  const PemFile made{.path = "made", .text = issue(authority_.files, request, now_)->certificate};
  EXPECT_EQ(read_certificates(made)->front().until, read_certificates(authority_.files.certificate)->front().until);
  EXPECT_THAT(issue(authority_.files, request, now_ + hours(48)).error().detail, HasSubstr("has expired"));
}

TEST_F(X509Test, AKeyWithAPassphraseIsReadWithItAlone) {
  const Issued made = make_authority("locked", "open sesame", hours(24), now_).value();
  TlsFiles locked{.certificate = {.path = "ca.crt", .text = made.certificate},
                  .key = {.path = "ca.key", .text = made.key},
                  .passphrase = {.path = "word", .text = "open sesame\n"},
                  .authorities = {}};
  const CertificateRequest request{.role = "client", .label = "ci", .hosts = {}, .lifetime = hours(1)};
  EXPECT_TRUE(issue(locked, request, now_));
  locked.passphrase.text = "\xEF\xBB\xBFopen sesame\r\n";
  EXPECT_TRUE(issue(locked, request, now_));
  for (const char* wrong : {"", "other\n"}) {
    locked.passphrase.text = wrong;
    EXPECT_THAT(issue(locked, request, now_).error().detail,
                testing::ContainsRegex("cannot read a private key from [^ ]*ca.key"));
  }
}

TEST_F(X509Test, WhatWouldMeanSomethingElseIsNoNameAndNoAuthority) {
  for (const char* host : {"a,DNS:b", "a/b", "", "a b"}) {
    const CertificateRequest request{.role = "node", .label = "a", .hosts = {host}, .lifetime = hours(1)};
    EXPECT_EQ(issue(authority_.files, request, now_).error().code, Code::kInvalidArgument) << host;
  }
  const CertificateRequest request{.role = "node", .label = "a", .hosts = {"h"}, .lifetime = hours(1)};
  EXPECT_THAT(issue(authority_.sign("node", {"h"}), request, now_).error().detail,
              HasSubstr("is not a CA certificate"));
  EXPECT_FALSE(read_certificates({.path = "x", .text = "nothing of the kind"}));
}

}  // namespace
}  // namespace kraken::net

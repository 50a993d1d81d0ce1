#include "config/exposure.h"

#include <gmock/gmock.h>

#include <fstream>
#include <map>

#include "config/load.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::config {
namespace {

using ::testing::HasSubstr;

const std::string kOtherHosts = "hashstate: {10.0.0.1: {label: a}}\n";
const std::string kTlsDir = "tls: {dir: /tls}\n";
const std::string kPlainHttp = "tls: {server: {disabled: true}}\n";
const std::string kOpenKey = "access: {open: true}\n";

struct ExposureCase {
  std::string file;
  std::string expected;
  std::map<std::string, std::string> variables = {};
};

class Exposure : public ::testing::Test {
 protected:
  Result<NodeConfig> load(const std::string& text, const std::map<std::string, std::string>& variables = {}) {
    LoadOptions options;
    options.file = folder_.path() / "node.yaml";
    options.environment = [&variables](const std::string& name) {
      return variables.contains(name) ? std::optional(variables.at(name)) : std::nullopt;
    };
    std::ofstream(options.file) << text;
    KR_TRY(auto loaded, load_node(options));
    return std::move(loaded.config);
  }

  static std::string meaning_of(const Result<NodeConfig>& config) {
    if (!config) return config.error().detail;
    std::string text = config->access.is_on() ? "logins" : "no logins";
    if (config->access.open) text += ", open";
    if (config->tls.is_generated) text += ", generated";
    return serves_other_hosts(*config) ? text + ", other hosts" : text;
  }

  const kraken::test::TemporaryFolder folder_;
};

TEST_F(Exposure, OtherHostsGetLoginsUnlessTheOwnerOpensTheCluster) {
  const std::vector<ExposureCase> cases{
      {"", "no logins"},
      {"hashstate: {127.0.0.1: {label: a}, localhost: {label: b}, '::1': {label: c}}", "no logins"},
      {kTlsDir, "no logins"},
      {kPlainHttp, "no logins"},
      {kOpenKey, "no logins, open"},
      {kOtherHosts, "logins, generated, other hosts"},
      {"hashstate: {may-be-loopback.test: {label: a}}", "logins, generated, other hosts"},
      {"cluster: {static: ['10.0.0.1:15002']}", "logins, generated, other hosts"},
      {"node: {host: 0.0.0.0}\nhashstate: {127.0.0.1: {label: a}}", "logins, generated, other hosts"},
      {kOtherHosts + kTlsDir, "logins, other hosts"},
      {kOtherHosts + kOpenKey, "no logins, open, generated, other hosts"},
      {kOtherHosts + kOpenKey + kTlsDir, "no logins, open, other hosts"},
      {kOtherHosts + kOpenKey + kPlainHttp, "no logins, open, other hosts"},
      {"access: {enabled: true}", "logins, generated"},
      {"access: {open: false}", "logins, generated"},
      {"access: {rules: []}", "logins, generated"},
      {kTlsDir + "access: {audit: {file: /audit}}", "logins"},
      {kTlsDir, "logins", {{"ENABLE_AUTH", "true"}}},
      {kOtherHosts + kTlsDir, "logins, other hosts", {{"ENABLE_AUTH", "false"}}},
      {kOtherHosts + kPlainHttp, "no logins, open, other hosts", {{"KRAKEN_OPEN", "true"}}},
      {"access: {enabled: false, htpasswd: '', rules: []}", "no logins, open", {{"KRAKEN_OPEN", "true"}}},
      {kOtherHosts + kTlsDir, "logins, other hosts", {{"KRAKEN_OPEN", ""}}},
      {kTlsDir + "access: {rules: []}", "logins", {{"KRAKEN_OPEN", "true"}}},
      {kTlsDir, "logins", {{"KRAKEN_OPEN", "true"}, {"ENABLE_AUTH", "true"}}},
  };
  for (const auto& [file, expected, variables] : cases) {
    const auto config = load(file, variables);
    ASSERT_EQ(meaning_of(config), expected) << file;
    EXPECT_EQ(meaning_of(load(print(*config))), expected) << "as printed: " << file;
  }
}

TEST_F(Exposure, WhatIsUnclearIsRefusedWithTheWayOn) {
  const std::vector<ExposureCase> cases{
      {kOtherHosts + kPlainHttp, "instead, remove tls.server.disabled"},
      {kOtherHosts + kPlainHttp, "`access: {open: true}`"},
      {kOtherHosts + kPlainHttp, "set access.open: true"},
      {kOtherHosts + "tls: {dir: /tls, server: {disabled: true}}", "access.open"},
      {kOtherHosts + "tls: {dir: /tls, client: {disabled: true}}", "remove tls.client.disabled"},
      {kOtherHosts + kOpenKey + "tls: {cas: [/ca.crt]}", "names no certificate"},
      {kOtherHosts + "tls: {cas: [/ca.crt]}", "access needs tls.dir"},
      {kPlainHttp, "cannot be combined with tls.server.disabled", {{"ENABLE_AUTH", "true"}}},
      {"access:", "access is empty"},
      {"access: {}", "access is empty", {{"KRAKEN_OPEN", "true"}}},
      {"access: {htpasswd: '${USERS:-}'}", "access.htpasswd is empty"},
      {"access: {enabled: true, htpasswd: ''}", "access.htpasswd is empty"},
      {"access:\n  rules:\n", "access.rules is empty"},
      {"access:\n  enabled:\n", "access.enabled is empty", {{"KRAKEN_OPEN", "true"}}},
      {"access: {enabled: false}", "does not open a cluster"},
      {"access: {enabled: false, htpasswd: /users}", "access.htpasswd would have no effect", {{"KRAKEN_OPEN", "true"}}},
      {"access: {open: true, enabled: true}", "access.enabled would have no effect"},
      {"access: {open: true, rules: [{repositories: [a], to: [anyone], may: [pull]}]}", "access.rules would have no"},
      {"access: {open: true, audit: {file: /audit}}", "access.audit would have no effect"},
      {kOpenKey, "contradicts ENABLE_AUTH", {{"ENABLE_AUTH", "true"}}},
      {"", "it must be true or false", {{"KRAKEN_OPEN", "ture"}}},
      {kOtherHosts + "cluster: {token: same}", "same as AUTH_SECRET", {{"AUTH_SECRET", "same"}}},
  };
  for (const auto& [file, expected, variables] : cases)
    EXPECT_THAT(meaning_of(load(file, variables)), HasSubstr(expected)) << file;
}

TEST_F(Exposure, LoginsThatNoKeyAsksForAreMarked) {
  EXPECT_TRUE(load(kOtherHosts + kTlsDir).value().access.is_implied);
  EXPECT_TRUE(load(kTlsDir + "access: {rules: []}").value().access.is_implied);
  EXPECT_FALSE(load(kOtherHosts + kTlsDir + "access: {htpasswd: /users}").value().access.is_implied);
  EXPECT_FALSE(load(kOtherHosts + kOpenKey).value().access.is_implied);
}

TEST_F(Exposure, GeneratedCertificatesLieBesideTheMetadata) {
  EXPECT_EQ(load(kOtherHosts).value().tls.dir, "/var/lib/kraken/tls");
  EXPECT_EQ(load(kOtherHosts + "metadata: {path: trial/metadata/}").value().tls.dir, "trial/tls");
}

TEST_F(Exposure, SeveralNodesNeedATokenToGenerateCertificates) {
  const std::string two = "hashstate: {10.0.0.1: {label: a}, 10.0.0.2: {label: b}}\n";
  EXPECT_TRUE(check_token(load(kOtherHosts).value()));
  EXPECT_TRUE(check_token(load(two + kTlsDir).value()));
  EXPECT_TRUE(check_token(load(two + "cluster: {token: sixteen-letters.}").value()));
  EXPECT_THAT(check_token(load(two + "cluster: {token: fifteen-letters}").value()).error().detail,
              HasSubstr("too short"));
  EXPECT_THAT(check_token(load(two + kOpenKey).value()).error().detail, HasSubstr("is not set"));
  EXPECT_FALSE(check_token(load("hashstate: {10.0.0.1: {label: a/b}}").value()));
}

}  // namespace
}  // namespace kraken::config

#include "config/mirrors.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "config/load.h"
#include "config/shared.h"
#include "config/tree.h"
#include "src/core/digest.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::config {
namespace {

class MirrorsTest : public ::testing::Test {
 protected:
  Result<Loaded<NodeConfig>> load_yaml(const std::string& yaml) {
    LoadOptions options;
    options.file = folder_.path() / "node.yaml";
    std::ofstream(options.file) << yaml;
    return load_node(options);
  }
  NodeConfig with_mirrors(const std::string& list) {
    return load_yaml("registry: {mirrors: " + list + "}").value().config;
  }
  RegistryBackend server_of(const std::string& entry, bool passthrough_by_default = false) {
    const Backend backend = with_mirrors("[" + entry + "]").registry.mirrors.at(0).upstream(passthrough_by_default);
    return std::get<RegistryBackend>(backend.settings);
  }

  test::TemporaryFolder folder_;
};

TEST_F(MirrorsTest, AUrlHasAPathBeforeTheApiAndAPrefixAfterIt) {
  struct Case {
    std::string url, address, api_path;
  };
  for (const Case& one : std::vector<Case>{{"proxy.test", "proxy.test", ""},
                                           {"http://proxy.test:81/", "http://proxy.test:81", ""},
                                           {"https://proxy.test/api/quay", "https://proxy.test", "/api/quay"},
                                           {"https://proxy.test/api/v2/", "https://proxy.test/v2", "/api"},
                                           {"https://v2/v2x/v2/team/a", "https://v2/v2/team/a", "/v2x"}}) {
    const RegistryBackend server = server_of("{host: quay.io, url: '" + one.url + "'}");
    EXPECT_EQ(server.address, one.address);
    EXPECT_EQ(server.api_path, one.api_path);
    EXPECT_EQ(server.hosts(), std::vector<std::string>{"quay.io"});
  }
}

TEST_F(MirrorsTest, AnEntryOverridesTheClustersPassthrough) {
  EXPECT_TRUE(server_of("a.test", true).passthrough);
  EXPECT_TRUE(server_of("{host: a.test, username: me, password: word}", true).passthrough);
  EXPECT_FALSE(server_of("{host: a.test, passthrough: false}", true).passthrough);
  EXPECT_FALSE(server_of("{host: a.test, url: 'http://b.test'}", true).passthrough) << "it has no TLS";
}

TEST_F(MirrorsTest, AMixedListPrintsAsItIsReadButForItsSecrets) {
  NodeConfig config = with_mirrors("[a.test, {host: b.test, username: me, password: hunter2, ca: /ca}, '*']");
  const auto again = load_yaml(print(config));
  ASSERT_TRUE(again) << again.error().detail;
  config.registry.mirrors.at(1).server.password.text = "***";
  EXPECT_TRUE(again->config.registry.mirrors == config.registry.mirrors) << print(config);
}

// With another checksum, nodes would report different settings throughout a rolling upgrade.
TEST_F(MirrorsTest, HostsHaveTheChecksumOfAListOfTexts) {
  Tree texts;
  texts.at_path("registry.mirrors") = Tree::texts({"docker.io", "http://a.test:5000", "*"});
  const std::string checksum = "checksum " + Digest::of(to_yaml(texts)).hex().substr(0, 8);
  for (const char* list : {"[docker.io, {host: 'http://a.test:5000'}, '*']", "'docker.io, http://a.test:5000 *'"})
    EXPECT_EQ(shared_values(with_mirrors(list)).at("registry.mirrors"), checksum) << list;
}

TEST_F(MirrorsTest, WhatWouldBeIgnoredOrLeakIsRefused) {
  const std::vector<std::pair<std::string, std::string>> causes{
      {"{url: a.test}]}", "has no `host`"},
      {"{host: a.test/team}]}", "is not HOST"},
      {"{host: '*', timeout: 1s}]}", "can have no settings"},
      {"{host: a.test, username: me}]}", "no password"},
      {"{host: a.test, key: /key}]}", "without `cert`"},
      {"{host: a.test, url: 'b.test/?token=hunter2'}]}", "a query"},
      {"{host: a.test, url: 'me:12/hunter2@b.test'}]}", "a login"},
      {"{host: a.test, url: 'http://b.test', username: me, password: hunter2}]}", "without TLS"},
      {"{host: a.test, passthrough: true}]}", "requires authentication"},
      {"{host: docker.io, timeout: 1s}, {host: b.test, aliases: index.docker.io}]}", "repeats a host"},
      {"{host: a.test, timeout: 1s}]}\nbackends: [{namespace: .*, backend: {registry_blob: {address: a.test}}}]",
       "also a backend"}};
  for (const auto& [yaml, cause] : causes) {
    const auto loaded = load_yaml("registry: {mirrors: [" + yaml);
    ASSERT_FALSE(loaded) << yaml;
    EXPECT_THAT(loaded.error().detail, ::testing::HasSubstr(cause));
    EXPECT_FALSE(loaded.error().detail.contains("hunter2")) << loaded.error().detail;
  }
}

}  // namespace
}  // namespace kraken::config

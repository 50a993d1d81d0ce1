// `remotes` as people and stock Kraken write it.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "config/load.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::config {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class RemotesTest : public ::testing::Test {
 protected:
  Result<Loaded<NodeConfig>> try_load(const std::string& yaml) {
    const auto file = folder_.path() / "node.yaml";
    std::ofstream(file) << yaml;
    LoadOptions options;
    options.file = file;
    return load_node(options);
  }
  Loaded<NodeConfig> load(const std::string& yaml) {
    auto loaded = try_load(yaml);
    EXPECT_TRUE(loaded) << loaded.error().detail;
    return loaded.value_or(Loaded<NodeConfig>());
  }
  test::TemporaryFolder folder_;
};

TEST_F(RemotesTest, AreAMapOfNames) {
  const auto loaded = load(R"(
remotes:
  tokyo: {address: "kraken.example.com", match: ["^library/", ":v"], deletes: true}
  mirror:
    address: http://127.0.0.1:5000
    type: registry
    match: [.*]
    security: {basic: {username: me, password: "a secret"}, tls: {ca: /ca.pem}}
)");
  ASSERT_EQ(loaded.config.remotes.size(), 2U);
  const Remote& tokyo = loaded.config.remotes[0];
  EXPECT_EQ(tokyo.type, "kraken");
  EXPECT_TRUE(tokyo.deletes);
  EXPECT_THAT(tokyo.match, ElementsAre("^library/", ":v"));
  const Remote& mirror = loaded.config.remotes[1];
  EXPECT_EQ(mirror.server.password.text, "a secret");
  EXPECT_EQ(mirror.server.ca, "/ca.pem");
  const std::string printed = print(loaded.config);
  EXPECT_THAT(printed, HasSubstr("kraken.example.com"));
  EXPECT_THAT(printed, Not(HasSubstr("a secret")));
}

TEST_F(RemotesTest, OfStockAreListsUnderAnAddress) {
  const auto loaded = load(R"(build_index: {remotes: {"index.example.com:5004": ["library/*"]}})");
  ASSERT_EQ(loaded.config.build_index.remotes.size(), 1U);
  const Remote& remote = loaded.config.build_index.remotes[0];
  EXPECT_EQ(remote.type, "stock");
  EXPECT_EQ(remote.server.address, "index.example.com:5004");
  EXPECT_TRUE(remote.server.plain);
  EXPECT_THAT(remote.match, ElementsAre("library/*"));
  EXPECT_THAT(load(print(load("remotes: {'a:1': [library/.*]}").config)).config.remotes.at(0).match,
              ElementsAre(".*(?:library/.*)"));
}

TEST_F(RemotesTest, ThatCannotBeUsedAreRefused) {
  const std::pair<const char*, const char*> all[] = {
      {"remotes: {a: {match: [.*]}}", "has no `address`"},
      {"remotes: {a: {address: b}}", "has no `match`"},
      {"remotes: {a: {address: b, match: ['(']}}", "not a valid regular expression"},
      {"remotes: {a: {address: b, match: [.*], type: dragon}}", "use one of kraken, registry, stock"},
      {"remotes: {a: {address: b, match: [.*], adress: c}}", "unknown key \"adress\""},
      {"remotes: {a: {address: b, match: [.*], type: stock, deletes: true}}", "cannot have `deletes`"},
      {"remotes: {a: {address: b, match: [public/.*]}}", "write \"^public/.*\""},
      {"remotes: {a: {address: b, match: [^public/*]}}", "write \"^public/.*\""},
      {"remotes: {'a:1': [.*]}\nbuild_index: {remotes: {'a:1': [.*]}}", "both have a:1"},
      {"remotes: [a]", "must be a map keyed by name"},
  };
  for (const auto& [yaml, said] : all) {
    const auto loaded = try_load(yaml);
    ASSERT_FALSE(loaded) << yaml;
    EXPECT_THAT(loaded.error().detail, HasSubstr(said)) << yaml;
  }
}

}  // namespace
}  // namespace kraken::config

// What follows from the `fields()` of every section.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>

#include "config/load.h"
#include "config/shared.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::config {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsSupersetOf;
using ::testing::Not;
using ::testing::Pair;

class FieldsTest : public ::testing::Test {
 protected:
  static Result<Loaded<NodeConfig>> load_file(const std::filesystem::path& file) {
    LoadOptions options;
    options.file = file;
    return load_node(options);
  }
  static Result<Loaded<NodeConfig>> load_every_entry() {
    return load_file(KRAKEN_SOURCE_DIR "/tests/unit/config/every_entry.yaml");
  }
  Result<Loaded<NodeConfig>> load_text(const std::string& yaml) {
    std::ofstream(folder_.path() / "node.yaml") << yaml;
    return load_file(folder_.path() / "node.yaml");
  }
  /// Returns the printed configuration, or the error.
  std::string outcome(const std::string& yaml) {
    const auto loaded = load_text(yaml);
    return loaded ? print(loaded->config) : loaded.error().detail;
  }

  test::TemporaryFolder folder_;
};

// With other checksums, nodes would report different settings throughout a rolling upgrade.
TEST_F(FieldsTest, TheChecksumsThatNodesCompareNeverChange) {
  const auto loaded = load_every_entry();
  ASSERT_TRUE(loaded) << loaded.error().detail;
  EXPECT_THAT(shared_values(loaded->config), IsSupersetOf({
                                                 Pair("access.issuers", "checksum 91791b3c"),
                                                 Pair("access.rules", "checksum f7ab713d"),
                                                 Pair("backends", "checksum 418138b0"),
                                                 Pair("metainfogen.piece_lengths", "checksum cb42f6a7"),
                                                 Pair("notifications.endpoints", "checksum 2a26e409"),
                                                 Pair("protect", "checksum 1a6d5eb6"),
                                                 Pair("remotes", "checksum fa5d050f"),
                                                 Pair("retention", "checksum ee265c74"),
                                             }))
      << print(loaded->config);
}

TEST_F(FieldsTest, NoSecretIsPrinted) {
  const auto loaded = load_every_entry();
  ASSERT_TRUE(loaded) << loaded.error().detail;
  EXPECT_THAT(print(loaded->config), AllOf(HasSubstr("***"), Not(HasSubstr("hunter2"))));
}

TEST_F(FieldsTest, AKeyWithoutEffectOnlyWarns) {
  const auto loaded = load_every_entry();
  ASSERT_TRUE(loaded) << loaded.error().detail;
  EXPECT_THAT(loaded->warnings, ElementsAre(HasSubstr("token_size is ignored")));
}

TEST_F(FieldsTest, ASingleValueMeansAListOfOne) {
  // Each value stands between < and >, which become brackets or nothing.
  for (const std::string yaml :
       {"retention: [{repositories: <ci/**>, untagged: {keep: {pushed_within: 1d}}}]",
        "protect: [{repositories: <prod/**>, tags: v.*, from: <delete>}]",
        "notifications: {endpoints: [{name: a, url: 'http://a', repositories: <a>, ignore: {actions: <pull>}}]}",
        "remotes: {a: {address: b, match: <'^a{1,2}/'>, allow_redirect: <c>, security: {realms: <d>}}}",
        "access: {rules: [{repositories: <a>, to: <anyone>, may: <pull>}]}",
        "access: {issuers: [{issuer: 'https://a', audience: b, algorithms: <ES256>, claims: {c: <'d, e'>}}]}"}) {
    std::string list = yaml;
    std::ranges::replace(list, '<', '[');
    std::ranges::replace(list, '>', ']');
    std::string single = yaml;
    std::erase_if(single, [](char c) { return c == '<' || c == '>'; });
    ASSERT_TRUE(load_text(list)) << outcome(list);
    EXPECT_EQ(outcome(single), outcome(list));
  }
}

TEST_F(FieldsTest, OnlySomeKeysMayLackAValue) {
  const std::string entry = "backends: [{namespace: .*, backend: {testfs: {addr: 'a:1'}}, ";
  for (const std::string& yaml : std::vector<std::string>{
           entry + "name: null, bandwidth: null}]",
           "backends: [{namespace: .*, backend: {s3: {bucket: b, region: null, other: null, more: {}}}}]",
           "remotes: {a: {address: b, match: .*, type: null, deletes: {}, security.tls.ca: /ca}}",
           "retention: [{repositories: a, tags: null, untagged: {keep: {pushed_within: 1d}}}]"})
    EXPECT_TRUE(load_text(yaml)) << outcome(yaml);
  for (const std::string& yaml : std::vector<std::string>{
           entry + "durable: null}]", entry + "other: null}]", entry + "bandwidth.enable: true}]",
           "backends: [{namespace: .*, backend: {s3: {bucket: b, region: {}}}}]", "remotes: {a: b}",
           "notifications: {endpoints: [{name: a, url: 'http://a', repositories: null}]}",
           "notifications: {endpoints: [{name: a, url: 'http://a', repositories: ''}]}",
           "access: {issuers: [{issuer: 'https://a', audience: b, claims: {c: []}}]}",
           "access: {rules: [{repositories: [], to: anyone, may: pull}]}"})
    EXPECT_FALSE(load_text(yaml)) << yaml;
}

TEST_F(FieldsTest, AnUnknownKeyIsAnsweredWithItsNeighbours) {
  EXPECT_THAT(outcome("remotes:\n  a:\n    security:\n      basic: {user: me}\n"),
              HasSubstr("node.yaml:4: the remote a has the unknown key \"security.basic.user\"; valid keys are "
                        "identitytoken, password, password_file, username"));
}

TEST_F(FieldsTest, AValueOfTheWrongFormIsAnsweredWithTheRightOne) {
  EXPECT_THAT(outcome("remotes: {a: {security: {basic: 'me:hunter2'}}}"),
              AllOf(HasSubstr("invalid `security.basic`; expected a map of identitytoken"), Not(HasSubstr("hunter2"))));
  EXPECT_THAT(outcome("remotes: {a: b}"), HasSubstr("must be a map or a list of regular expressions"));
  EXPECT_THAT(outcome("access: {rules: [{repositories: a, to: 'user:a, user:b', may: pull}]}"),
              HasSubstr("as in [user:a, user:b]"));
}

TEST_F(FieldsTest, TheReferenceListsNestedKeys) {
  EXPECT_THAT(reference_page(), AllOf(HasSubstr("| `keep.newest` | number, 1 to 1000000 |"),
                                      HasSubstr("| `upload_part_size` | size | `64MB` |")));
}

}  // namespace
}  // namespace kraken::config

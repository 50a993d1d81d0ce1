// `notifications`: docker's keys, and ours.

#include "config/notifications.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "config/load.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::config {
namespace {

using ::testing::HasSubstr;

class NotificationsTest : public ::testing::Test {
 protected:
  Result<Loaded<NodeConfig>> load(const std::string& yaml) {
    const auto file = folder_.path() / "node.yaml";
    std::ofstream(file) << yaml;
    LoadOptions options;
    options.file = file;
    return load_node(options);
  }
  test::TemporaryFolder folder_;
};

TEST_F(NotificationsTest, AreReadAndPrintedTheSame) {
  const auto loaded = load(R"(
notifications:
  endpoints:
    - name: scanner
      url: https://scanner.internal/events
      timeout: 2s
      threshold: 3
      backoff: 1m
      pulls: true
      repositories: ["team/**"]
      ignore: {actions: [delete], mediatypes: [index]}
    - {name: ci, url: "http://ci/"}
)");
  ASSERT_TRUE(loaded) << loaded.error().detail;
  const NotifiedEndpoint scanner{.name = "scanner",
                                 .url = "https://scanner.internal/events",
                                 .headers = {},
                                 .timeout = std::chrono::seconds(2),
                                 .threshold = 3,
                                 .backoff = std::chrono::minutes(1),
                                 .pulls = true,
                                 .repositories = {"team/**"},
                                 .ignored_media_types = {"index"},
                                 .ignored_actions = {"delete"}};
  const auto& endpoints = loaded->config.notifications.endpoints;
  ASSERT_EQ(endpoints.size(), 2U);
  EXPECT_EQ(endpoints[0], scanner);
  EXPECT_FALSE(endpoints[1].pulls) << "there are many";
  const auto again = load(print(loaded->config));
  ASSERT_TRUE(again) << again.error().detail;
  auto hidden = endpoints;
  hidden[0].url = "https://scanner.internal/***";
  EXPECT_EQ(again->config.notifications.endpoints, hidden);
}

TEST_F(NotificationsTest, SecretsAreNotPrinted) {
  for (const std::string url : {"https://ci/hooks/hunter2", "https://ci?token=hunter2", "https://ci:80/hunter2@b"}) {
    const auto loaded = load("notifications: {endpoints: [{name: a, headers: {Key: hunter2}, url: '" + url + "'}]}");
    EXPECT_FALSE(print(loaded.value().config).contains("hunter2")) << url;
  }
}

TEST_F(NotificationsTest, AWrongOneKeepsTheNodeFromStarting) {
  const std::pair<std::string, std::string> cases[]{
      {"{name: a}", "needs a name and a url"},
      {"{name: a, url: 'ftp://b'}", "must start with http://"},
      {"{name: a, url: 'http://b', pulls: often}", "pulls"},
      {"{name: a, url: 'http://b', ignore: {actions: [delet]}}", "unknown action"},
      {"{name: a, url: 'http://b', pull: true}",
       "valid keys are backoff, headers, ignore, name, plaintext, pulls, repositories, threshold, timeout, tls, url"},
  };
  for (const auto& [endpoint, sentence] : cases) {
    const auto loaded = load("notifications: {endpoints: [" + endpoint + "]}");
    ASSERT_FALSE(loaded) << endpoint;
    EXPECT_THAT(loaded.error().detail, HasSubstr(sentence)) << endpoint;
  }
}

}  // namespace
}  // namespace kraken::config

// Which remotes and webhooks are told of a change.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/node/replication/endpoints.h"
#include "src/node/replication/remotes.h"
#include "tests/unit/src/node/policy/snapshots.h"

namespace kraken::replication {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

Repository repository_named(std::string_view text) { return Repository::parse(text).value(); }

/// "team" takes the repositories of one team, and their deletes. "releases" takes pushes of some tags.
Remotes two_remotes() {
  config::NodeConfig node;
  node.remotes.push_back({.name = "team", .match = {"^team/"}, .deletes = true});
  node.build_index.remotes.push_back({.name = "releases", .match = {":v[0-9]+$", "^base:"}});
  return Remotes().changed_to(policy::test::snapshot_of({}, node));
}

Endpoints endpoints_of(std::vector<config::NotifiedEndpoint> settings) {
  config::NodeConfig node;
  node.notifications.endpoints = std::move(settings);
  return Endpoints::from(policy::test::snapshot_of({}, node));
}

TEST(RemoteRouting, SearchesEachExpressionInRepositoryAndTag) {
  const Remotes all = two_remotes();
  EXPECT_THAT(all.of({.repository = repository_named("team/app"), .reference = "v1"}), ElementsAre("team", "releases"));
  EXPECT_THAT(all.of({.repository = repository_named("team/app"), .reference = "v1-rc"}), ElementsAre("team"));
  EXPECT_THAT(all.of({.repository = repository_named("base"), .reference = "latest"}), ElementsAre("releases"));
  EXPECT_THAT(all.of({.repository = repository_named("other/team/app"), .reference = "latest"}), IsEmpty());
}

TEST(RemoteRouting, SendsADeleteOnlyWhereDeletesAreWanted) {
  const Remotes all = two_remotes();
  EXPECT_THAT(all.of({.repository = repository_named("team/app"), .reference = "v1", .is_delete = true}),
              ElementsAre("team"));
  EXPECT_THAT(all.of({.repository = repository_named("base"), .reference = "v1", .is_delete = true}), IsEmpty());
}

TEST(RemoteRouting, OffersASignatureToAllBecauseItFollowsItsSubject) {
  const Remotes all = two_remotes();
  EXPECT_THAT(all.of({.repository = repository_named("other"), .reference = "sig", .has_subject = true}),
              ElementsAre("team", "releases"));
}

TEST(RemoteRouting, DoesNotSendAChangeBackToTheClusterThatSentIt) {
  const Remotes all = two_remotes();
  const auto sent_by = [&all](const std::string& cluster) {
    return all.of({.repository = repository_named("team/app"), .reference = "v1", .from = cluster});
  };
  EXPECT_THAT(sent_by("tokyo"), ElementsAre("team", "releases")) << "no remote has told its ID yet";
  all.find("team")->learn_cluster("tokyo");
  EXPECT_THAT(sent_by("tokyo"), ElementsAre("releases"));
  EXPECT_THAT(sent_by("paris"), ElementsAre("team", "releases"));
}

TEST(WebhookRouting, FiltersByRepositoryAndAction) {
  std::vector<config::NotifiedEndpoint> settings(2);
  settings[0].name = "team";
  settings[0].repositories = {"team/*"};
  settings[1].name = "pushes";
  settings[1].ignored_actions = {"delete"};
  const Endpoints all = endpoints_of(settings);
  EXPECT_THAT(all.of({.repository = repository_named("team/app"), .reference = "v1"}),
              ElementsAre("notify/team", "notify/pushes"));
  EXPECT_THAT(all.of({.repository = repository_named("team/app/cache"), .reference = "v1"}),
              ElementsAre("notify/pushes"));
  EXPECT_THAT(all.of({.repository = repository_named("team/app"), .reference = "v1", .is_delete = true}),
              ElementsAre("notify/team"));
}

TEST(WebhookRouting, ATeamsWebhookHearsOnlyWhileItsHostIsListed) {
  const metadata::Setting hook{
      "policy/webhook/a ci",
      "document a team\nwebhooks: [{name: ci, url: 'https://ci.example', repositories: [a/**]}]"};
  const auto told = [&](const std::string& host, const char* repository) {
    return Endpoints::from(policy::test::snapshot_of({hook, {"policy/webhook-host/" + host, "document site\n"}}))
        .of({.repository = repository_named(repository), .reference = "v1"});
  };
  EXPECT_THAT(told("ci.example", "a/app"), ElementsAre("notify/a:ci"));
  EXPECT_THAT(told("ci.example", "b/app"), IsEmpty());
  EXPECT_THAT(told("ci.example:8443", "a/app"), IsEmpty());
}

TEST(WebhookRouting, KeepsTheRequestInTheTaskWhateverTheClientSent) {
  std::vector<config::NotifiedEndpoint> settings(1);
  settings[0].name = "ci";
  const RequestInfo request{.address = "127.0.0.2", .user_agent = "docker/27 &actor=admin\n%41+", .actor = "alice"};
  const auto targets =
      endpoints_of(settings).of({.repository = repository_named("app"), .reference = "v1", .request = request});
  ASSERT_EQ(targets.size(), 1U);
  EXPECT_EQ(decode_request(targets.front()), request);
}

}  // namespace
}  // namespace kraken::replication

// Whom a subcommand asks, by what its host knows.

#include "tools/asked.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <map>

#include "tests/unit/temporary_folder.h"

namespace kraken::tools {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class AskedTest : public testing::Test {
 protected:
  void write(const char* name, const std::string& text) { std::ofstream(folder_.path() / name) << text; }

  std::vector<std::string> places(const std::string& host = "", ServerKind asked = ServerKind::kAnyNode) {
    Surroundings here{.folder = folder_.path(),
                      .environment = {},
                      .identity = {.hostname = "app1", .addresses = {"127.0.0.1", "10.0.0.11"}}};
    here.environment = [this](const std::string& name) {
      const auto found = environment_.find(name);
      return found == environment_.end() ? std::nullopt : std::optional<std::string>(found->second);
    };
    notes_.clear();
    const auto found = places_to_ask(host, asked, here, notes_);
    if (!found) return {found.error().detail};
    std::vector<std::string> out;
    for (const Target& place : *found) out.push_back(fmt::format("{}:{}", place.host, place.port));
    return out;
  }

  test::TemporaryFolder folder_;
  std::map<std::string, std::string> environment_;
  std::vector<std::string> notes_;
};

TEST_F(AskedTest, TagCommandsFallBackToThePortForClients) {
  EXPECT_THAT(places("registry", ServerKind::kCatalog), ElementsAre("registry:14002", "registry:5000"));
  EXPECT_THAT(places("registry:443", ServerKind::kCatalog), ElementsAre("registry:443"));
}

constexpr const char* kNode = R"(
node: {host: "${KRAKEN_HOST}"}
admin: {port: 24002}
hashstate: {app1.example.com: {label: a}, node2: {label: b}}
tls: {server: {disabled: true}}
)";
constexpr const char* kAgent = R"(
agent: {host: "${KRAKEN_HOST:-127.0.0.1}"}
cluster: {hosts: [node1, "node2:15003"]}
tls: {server: {disabled: true}}
)";

TEST_F(AskedTest, LoopbackWhereNothingSaysMore) {
  EXPECT_THAT(places(), ElementsAre("127.0.0.1:14002"));
  EXPECT_THAT(places("", ServerKind::kPush), ElementsAre("127.0.0.1:15000"));
  EXPECT_THAT(places("", ServerKind::kPull), ElementsAre("127.0.0.1:16000", "127.0.0.1:15000"));
}

TEST_F(AskedTest, TheWordGoesBeforeTheEnvironmentAndThatBeforeTheFile) {
  write("node.yaml", kNode);
  environment_["KRAKEN_HOST"] = "node9:1234";
  EXPECT_THAT(places("node7"), ElementsAre("node7:14002"));
  EXPECT_THAT(places("http://[::1]:7/"), ElementsAre("::1:7"));
  EXPECT_THAT(places(), ElementsAre("node9:1234"));
  environment_["KRAKEN_HOST"] = "node9:x";
  EXPECT_THAT(places(), ElementsAre(HasSubstr("KRAKEN_HOST")));
}

TEST_F(AskedTest, ANodesOwnFile) {
  write("node.yaml", kNode);
  // The unit has KRAKEN_HOST, the shell has not: loopback, and what the hashstate calls this host.
  EXPECT_THAT(places("", ServerKind::kOwnNode), ElementsAre("127.0.0.1:24002", "app1.example.com:24002"));
  EXPECT_THAT(places(), ElementsAre("127.0.0.1:24002", "app1.example.com:24002", "node2:24002"));
  EXPECT_THAT(places("", ServerKind::kPush), ElementsAre("127.0.0.1:15000", "app1.example.com:15000", "node2:15000"));
  // What binds every address is no address to dial.
  environment_["KRAKEN_HOST"] = "0.0.0.0";
  EXPECT_THAT(places("", ServerKind::kOwnNode), ElementsAre("127.0.0.1:24002", "app1.example.com:24002"));
}

TEST_F(AskedTest, AnAgentsOwnFileTellsItsCluster) {
  write("agent.yaml", kAgent);
  EXPECT_THAT(places(), ElementsAre("node1:14002", "node2:14002"));
  EXPECT_THAT(places("", ServerKind::kPull), ElementsAre("127.0.0.1:16000", "node1:15000", "node2:15000"));
  // The address that the agent binds is no node.
  environment_["KRAKEN_HOST"] = "10.0.0.11";
  EXPECT_THAT(places(), ElementsAre("node1:14002", "node2:14002"));
  EXPECT_THAT(places("", ServerKind::kPull), ElementsAre("10.0.0.11:16000", "node1:15000", "node2:15000"));
  // That of another host is.
  environment_["KRAKEN_HOST"] = "node2";
  EXPECT_THAT(places(), ElementsAre("node2:14002"));
}

TEST_F(AskedTest, AFileThatCannotBeReadIsNamed) {
  write("node.yaml", "node: {hots: x}\n");
  EXPECT_THAT(places(), ElementsAre("127.0.0.1:14002"));
  EXPECT_THAT(notes_, ElementsAre(HasSubstr("node.yaml")));
}

}  // namespace
}  // namespace kraken::tools

#include "config/load.h"

#include <fstream>

#include <sys/stat.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/temporary_folder.h"

namespace kraken::config {
namespace {

using testing::HasSubstr;

class Load : public testing::Test {
 protected:
  std::filesystem::path write(const std::string& name, const std::string& text) {
    const std::filesystem::path path = folder_ / name;
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << text;
    return path;
  }
  LoadOptions options(const std::string& text) {
    LoadOptions out;
    out.file = write("node.yaml", text);
    out.environment = [this](const std::string& name) -> std::optional<std::string> {
      const auto it = environment_.find(name);
      if (it == environment_.end()) return std::nullopt;
      return it->second;
    };
    return out;
  }
  NodeConfig node(const std::string& text) {
    auto loaded = load_node(options(text));
    EXPECT_TRUE(loaded) << loaded.error().detail;
    return loaded ? loaded->config : NodeConfig{};
  }
  std::string node_error(const std::string& text) {
    auto loaded = load_node(options(text));
    EXPECT_FALSE(loaded) << text;
    return loaded ? "" : loaded.error().detail;
  }

  const kraken::test::TemporaryFolder temporary_;
  const std::filesystem::path folder_ = temporary_.path();
  std::map<std::string, std::string> environment_;
};

TEST_F(Load, AnEmptyFileIsTheDefaults) {
  const NodeConfig config = node("");
  EXPECT_EQ(config.node.host, "127.0.0.1");
  EXPECT_EQ(config.raft.shards, 128u);
  EXPECT_EQ(config.hashring.max_replica, 3u);
  EXPECT_EQ(config.metainfogen.piece_lengths, (std::map<std::uint64_t, std::uint64_t>{{0, 4 * kMiB}, {64 * kKiB, 32 * kKiB}, {4 * kMiB, 64 * kKiB}, {8 * kMiB, 128 * kKiB}, {16 * kMiB, 256 * kKiB}, {64 * kMiB, 512 * kKiB}, {128 * kMiB, kMiB}, {4 * kGiB, 4 * kMiB}, {20 * kGiB, 32 * kMiB}}));
  EXPECT_EQ(config.uploads_path(), "/var/lib/kraken/uploads");
}

TEST_F(Load, EveryKindOfValueIsRead) {
  const NodeConfig config = node(R"(
node: {host: 127.0.0.2, label: origin1}
hashstate:
  127.0.0.1: {label: origin0, weight: 30000}
  127.0.0.2: {label: origin1}
cluster: {hosts: [a, b]}
metainfogen:
  piece_lengths: {0: 1MB, 4GB: 8MB}
raft: {beat: 20ms, election_min: 200ms, election_max: 1s, shards: 8}
blobs: {sync: false, reserve: 5GB}
origin: {scheduler: {conn: {bandwidth: {egress_bits_per_sec: 200Mbit}}}}
tracker: {peerhandoutpolicy: {priority: default}, balanced_port: 0}
)");
  EXPECT_EQ(config.hashstate, (std::vector<HashstateEntry>{{"127.0.0.1", "origin0", 30000}, {"127.0.0.2", "origin1", 100}}));
  EXPECT_EQ(config.cluster.hosts, (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(config.metainfogen.piece_lengths.at(4 * kGiB), 8 * kMiB);
  EXPECT_EQ(config.raft.election_min, 200ms);
  EXPECT_FALSE(config.blobs.sync);
  EXPECT_EQ(config.origin.scheduler.conn.bandwidth.egress_bits_per_sec, 200'000'000u);
  EXPECT_EQ(config.tracker.peerhandoutpolicy.priority, "default");
  EXPECT_EQ(config.tracker.balanced_port, 0);
}

TEST_F(Load, ExtendsPutsTheBaseUnderneathAndListsReplace) {
  write("base/base.yaml", "raft: {shards: 4, beat: 30ms}\ncluster: {hosts: [x, y]}\n");
  const NodeConfig config = node("extends: base/base.yaml\nraft: {shards: 16}\ncluster: {hosts: [z]}\n");
  EXPECT_EQ(config.raft.shards, 16u);
  EXPECT_EQ(config.raft.beat, 30ms);
  EXPECT_EQ(config.cluster.hosts, (std::vector<std::string>{"z"}));
}

TEST_F(Load, AFileThatExtendsItselfIsRefused) {
  write("b.yaml", "extends: node.yaml\n");
  EXPECT_THAT(node_error("extends: b.yaml\n"), HasSubstr("extends itself"));
  EXPECT_THAT(node_error("extends: missing.yaml\n"), HasSubstr("missing.yaml not found"));
}

TEST_F(Load, TheEnvironmentIsSubstitutedInKeysAndValues) {
  environment_["NODE_1"] = "127.0.0.1";
  environment_["EMPTY"] = "";
  const NodeConfig config = node(R"(
hashstate: {"${NODE_1}": {label: origin0}}
metadata: {path: "${DATA:-/tmp/x}/metadata"}
blobs: {path: "/a/$${literal}/${EMPTY:-none}"}
)");
  EXPECT_EQ(config.hashstate.front().host, "127.0.0.1");
  EXPECT_EQ(config.metadata.path, "/tmp/x/metadata");
  EXPECT_EQ(config.blobs.path, "/a/${literal}/none");
  EXPECT_THAT(node_error("node:\n  label: ${NOBODY}\n"), testing::AllOf(HasSubstr("node.yaml:2"), HasSubstr("NOBODY")));
  EXPECT_THAT(node_error("tls: {dir: \"${EMPTY}\"}\n"), HasSubstr("environment variable EMPTY is empty"));
  EXPECT_EQ(node("node: {zone: \"${EMPTY:-}\"}\n").node.zone, "");
}

TEST_F(Load, AValueFromTheEnvironmentCannotAddKeys) {
  environment_["EVIL"] = "x\nblobs: {sync: false}";
  EXPECT_TRUE(node("cluster: {token: \"${EVIL}\"}\n").blobs.sync);
}

TEST_F(Load, SecretsAndTheCommandLineGoOnTop) {
  LoadOptions load = options("cluster: {token: public}\nnode: {host: 127.0.0.1}\n");
  load.secrets = write("secrets.yaml", "cluster: {token: hidden}\n");
  load.overrides = {{"node.host", "127.0.0.3"}};
  const auto loaded = load_node(load);
  ASSERT_TRUE(loaded) << loaded.error().detail;
  EXPECT_EQ(loaded->config.cluster.token, "hidden");
  EXPECT_EQ(loaded->config.node.host, "127.0.0.3");
  EXPECT_THAT(print(loaded->config), testing::Not(HasSubstr("hidden")));
}

TEST_F(Load, TheCommandLineIsLiteralText) {
  environment_["HOME"] = "/root";
  for (const char* text : {"east\"1", "${HOME}", "$HOME", "[a, b]", "a: b # c"}) {
    LoadOptions load = options("gc: {scanners: [old]}\n");
    load.overrides = {{"node.zone", text}, {"gc.scanners", text}};
    const auto loaded = load_node(load);
    ASSERT_TRUE(loaded) << loaded.error().detail;
    EXPECT_EQ(loaded->config.node.zone, text);
    EXPECT_THAT(loaded->config.gc.scanners, testing::ElementsAre(text));
  }
}

TEST_F(Load, AClientFindsAddressesInAFileThatTheNodeRefuses) {
  LoadOptions load = options("metadata: {reserve: 20}\nbackends: [{}]\nadmin: {port: 24002}\ntls: {dir: /tls}\n---\na: b\n");
  EXPECT_FALSE(load_node(load));
  load.only_addresses = true;
  const auto loaded = load_node(load);
  ASSERT_TRUE(loaded) << loaded.error().detail;
  EXPECT_EQ(loaded->config.admin.port, 24002);
  EXPECT_EQ(loaded->config.tls.dir, "/tls");
  write("node.yaml", "tls: {dri: /tls}\n");
  EXPECT_FALSE(load_node(load));
}

TEST_F(Load, AReloadChangesWhatCanAndNamesWhatWaits) {
  NodeConfig running = node("log: {level: info}\nblobs: {reserve: 5GB}\ncluster: {token: old}\n");
  const NodeConfig loaded = node("log: {level: debug}\nblobs: {reserve: 6GB}\ncluster: {token: new}\norigin: {scheduler: {conn: {bandwidth: {enable: true}}}}\n");
  const Reloaded reloaded = take_reloaded(running, loaded);
  EXPECT_EQ(reloaded.changed, (std::vector<std::string>{"log.level", "origin.scheduler.conn.bandwidth.enable"}));
  EXPECT_EQ(reloaded.at_next_start, (std::vector<std::string>{"cluster.token", "blobs.reserve"}));
  EXPECT_TRUE(reloaded.has_changed("origin.scheduler."));
  EXPECT_FALSE(reloaded.has_changed("scheduler."));
  EXPECT_EQ(running.log.level, "debug");
  EXPECT_EQ(running.blobs.reserve, 5 * kGiB);
  EXPECT_TRUE(take_reloaded(running, loaded).changed.empty());
}

TEST_F(Load, AReloadRefusesAFileThatIsBeingWrittenAndWhatCannotBeReadAgain) {
  LoadOptions load = options("");
  EXPECT_TRUE(load_node(load));
  load.again = true;
  const auto empty = load_node(load);
  ASSERT_FALSE(empty);
  EXPECT_THAT(empty.error().detail, HasSubstr("is empty"));
  load.file = folder_ / "pipe";
  ASSERT_EQ(::mkfifo(load.file.c_str(), 0600), 0);
  const auto pipe = load_node(load);
  ASSERT_FALSE(pipe);
  EXPECT_THAT(pipe.error().detail, HasSubstr("not a regular file"));
}

TEST_F(Load, AnUnknownKeyIsNamedWithFileLineAndTheNearestKnown) {
  EXPECT_THAT(node_error("raft:\n  shards: 8\n  electon_min: 1s\n"),
              testing::AllOf(HasSubstr("node.yaml:3"), HasSubstr("raft.electon_min"), HasSubstr("did you mean raft.election_min?")));
  EXPECT_THAT(node_error("hashrng: {max_replica: 2}\n"), HasSubstr("did you mean hashring?"));
  EXPECT_THAT(node_error("announce_interval: 3s\n"), HasSubstr("did you mean tracker.trackerserver.announce_interval?"));
  EXPECT_THAT(node_error("qqqqqqqqqq: 1\n"), HasSubstr("kraken config print"));
}

TEST_F(Load, AllProblemsAreToldAtOnce) {
  const std::string text = node_error("raft: {shards: many}\nblobs: {sync: perhaps}\nfoo: 1\n");
  EXPECT_THAT(text, testing::AllOf(HasSubstr("raft.shards"), HasSubstr("blobs.sync"), HasSubstr("unknown key foo")));
}

TEST_F(Load, BadValuesSayWhatWouldBeRight) {
  EXPECT_THAT(node_error("raft: {beat: soon}\n"), HasSubstr("such as 5s"));
  EXPECT_THAT(node_error("admin: {port: 99999}\n"), HasSubstr("from 1 to 65535"));
  EXPECT_THAT(node_error("admin: {port: 15000}\n"), HasSubstr("both 15000"));
  EXPECT_THAT(node_error("raft: {shards: 100}\n"), HasSubstr("power of two"));
  EXPECT_THAT(node_error("raft: {election_min: 2s}\n"), HasSubstr("election_max"));
  EXPECT_THAT(node_error("tracker: {peerhandoutpolicy: {priority: best}}\n"), HasSubstr("default, completeness"));
  EXPECT_THAT(node_error("raft: 5\n"), HasSubstr("is a section"));
  EXPECT_THAT(node_error("node: {host: [a]}\n"), HasSubstr("must be a single value"));
  EXPECT_THAT(node_error("metainfogen: {piece_lengths: {1MB: 4MB}}\n"), HasSubstr("no entry for 0"));
  EXPECT_THAT(node_error("blobs: {path: /x}\nmetadata: {path: /x/}\n"), testing::AnyOf(HasSubstr("different directories")));
  EXPECT_THAT(node_error("a: [\n"), HasSubstr("invalid YAML"));
  EXPECT_THAT(node_error("node:\n  host:127.0.0.1\n"), HasSubstr("a space after the colon"));
  EXPECT_THAT(node_error("blobs: {path: \"${X-y}\"}\n"), HasSubstr("neither ${NAME} nor ${NAME:-value}"));
  EXPECT_THAT(node_error("raft: {shards: 8}\nraft: {shards: 16}\n"), HasSubstr("given twice"));
  EXPECT_THAT(node_error("just words\n"), HasSubstr("a map of keys"));
}

TEST_F(Load, SparseIndexesAreNamesOfRepositories) {
  EXPECT_EQ(node("registry: {sparse_indexes: [\"mirror/**\", library/app]}\n").registry.sparse_indexes,
            (std::vector<std::string>{"mirror/**", "library/app"}));
  EXPECT_THAT(node_error("registry: {sparse_indexes: [\"^mirror/.+\"]}\n"), HasSubstr("registry.sparse_indexes: invalid repository pattern \"^mirror/.+\""));
}

TEST_F(Load, AHashstateMustMakeSense) {
  EXPECT_THAT(node_error("hashstate: {127.0.0.1: {label: a, weight: 0}}\n"), HasSubstr("weight \"0\""));
  EXPECT_THAT(node_error("hashstate: {127.0.0.1: {label: a}, 127.0.0.2: {label: a}}\n"),
              testing::AllOf(HasSubstr("label a"), HasSubstr("127.0.0.1"), HasSubstr("127.0.0.2")));
  EXPECT_THAT(node_error("hashstate: {127.0.0.1: {weight: 1}}\n"), HasSubstr("no label"));
  EXPECT_THAT(node_error("hashstate: {127.0.0.1: {label: a, wieght: 1}}\n"), HasSubstr("wieght"));
}

TEST_F(Load, BeyondLoopbackANodeHasLoginsOrIsOpenedExplicitly) {
  EXPECT_TRUE(node("node: {host: 10.0.0.1}\n").access.is_on());
  const std::string plain = "node: {host: 10.0.0.1}\ntls: {server: {disabled: true}}\n";
  EXPECT_THAT(node_error(plain), HasSubstr("access.open"));
  EXPECT_TRUE(node(plain + "access: {open: true}\n").access.open);
  EXPECT_TRUE(is_loopback("127.3.2.1"));
  EXPECT_FALSE(is_loopback("127.example.com"));
}

TEST_F(Load, TheOwnLabelIsFoundOrAskedFor) {
  const HostIdentity identity{.hostname = "box", .addresses = {"10.0.0.7", "127.0.0.1"}};
  const std::string three = "hashstate: {127.0.0.1: {label: a}, 127.0.0.2: {label: b}, box: {label: c}}\n";
  EXPECT_EQ(*own_label(node(three + "node: {host: 127.0.0.2}\n"), identity), "b");
  EXPECT_EQ(*own_label(node(three + "node: {host: 127.0.0.9}\n"), identity), "c");
  EXPECT_EQ(*own_label(node(three + "node: {label: a, host: 127.0.0.9}\n"), identity), "a");
  EXPECT_EQ(*own_label(node("hashstate: {10.0.0.7: {label: a}, x: {label: b}}\nnode: {host: 127.0.0.9}\n"), identity), "a");
  const auto two = own_label(node("hashstate: {10.0.0.7: {label: a}, 127.0.0.1: {label: b}}\nnode: {host: 127.0.0.9}\n"), identity);
  ASSERT_FALSE(two);
  EXPECT_THAT(two.error().detail, HasSubstr("several hashstate entries (a, b)"));
  const auto none = own_label(node("hashstate: {x: {label: a}}\n"), HostIdentity{.hostname = "y", .addresses = {}});
  ASSERT_FALSE(none);
  EXPECT_THAT(none.error().detail, testing::AllOf(HasSubstr("this machine is not in the hashstate"), HasSubstr("node.label")));
  const auto wrong = own_label(node(three + "node: {label: z}\n"), identity);
  ASSERT_FALSE(wrong);
  EXPECT_THAT(wrong.error().detail, HasSubstr("which is not in the hashstate"));
}

TEST_F(Load, AHostIsFoundInTheHashstateHoweverItIsWritten) {
  const HostIdentity identity{.hostname = "Node2.example.com", .addresses = {"fd00::2"}};
  const std::string tls = "tls: {server: {disabled: true}}\naccess: {open: true}\n";
  EXPECT_EQ(*own_label(node("hashstate: {NODE1: {label: a}, node2: {label: b}}\n"), identity), "b");
  EXPECT_EQ(*own_label(node(tls + "hashstate: {NODE1: {label: a}, node2: {label: b}}\nnode: {host: node1.example.com}\n"), identity), "a");
  // The same name goes before one that only begins so.
  EXPECT_EQ(*own_label(node("hashstate: {node2: {label: a}, node2.example.com: {label: b}}\n"), identity), "b");
  const NodeConfig bracketed = node(tls + "hashstate: {\"[FD00:0::2]\": {label: a}, x: {label: b}}\nnode: {host: \"[fd00::2]\"}\n");
  EXPECT_EQ(bracketed.node.host, "fd00::2");
  EXPECT_EQ(members(bracketed)->front().host, "FD00:0::2");
  EXPECT_EQ(*own_label(bracketed, identity), "a");
  EXPECT_EQ(node("node: {host: LOCALHOST}\n").node.host, "LOCALHOST");
}

TEST_F(Load, AHostHasNoPort) {
  for (const std::string host : {"127.0.0.2:15002", "http://x", "[::1]:15002"}) {
    EXPECT_THAT(node_error("hashstate: {\"" + host + "\": {label: a}}\n"), HasSubstr("a host name or IP address without scheme and port")) << host;
    EXPECT_THAT(node_error("node: {host: \"" + host + "\"}\n"), HasSubstr("a host name or IP address without scheme and port")) << host;
  }
}

TEST_F(Load, WithoutAHashstateStaticHostsAreLabelsAsInStock) {
  const auto all = members(node("cluster: {static: [\"b:15002\", \"a\"]}\n"));
  ASSERT_TRUE(all);
  EXPECT_EQ(*all, (std::vector<Member>{{"a:15002", "a", 100}, {"b:15002", "b", 100}}));
  EXPECT_EQ(members(node(""))->front().label, "127.0.0.1:15002");
  EXPECT_THAT(node_error("cluster: {static: [\"a:x\"]}\n"), HasSubstr("not host:port"));
}

TEST_F(Load, AnAgentMustKnowItsCluster) {
  LoadOptions load = options("agent: {host: 127.0.0.11}\n");
  const auto lost = load_agent(load);
  ASSERT_FALSE(lost);
  EXPECT_THAT(lost.error().detail, HasSubstr("cluster.hosts"));
  load = options("cluster: {hosts: 127.0.0.1}\nstore: {path: /x, cache_dir: /y}\n");
  const auto agent = load_agent(load);
  ASSERT_TRUE(agent) << agent.error().detail;
  EXPECT_EQ(agent->config.download_dir(), "/x/download");
  EXPECT_EQ(agent->config.cache_dir(), "/y");
}

TEST_F(Load, WhatIsPrintedLoadsToTheSame) {
  const NodeConfig config = node("hashstate: {127.0.0.1: {label: a, weight: 7}}\nblobs: {path: \"/a b/#c/$${d}\"}\nraft: {beat: 33ms}\n");
  const std::string text = print(config);
  EXPECT_EQ(print(node(text)), text);
}

TEST_F(Load, EveryExampleLoads) {
  environment_["KRAKEN_HOST"] = "127.0.0.1";
  environment_["KRAKEN_DATA"] = "/tmp/kraken";
  environment_["CLUSTER_TOKEN"] = "0123456789abcdef0123456789abcdef";
  const std::filesystem::path examples = std::filesystem::path(KRAKEN_SOURCE_DIR) / "config/examples";
  int files = 0;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(examples)) {
    if (entry.path().extension() != ".yaml") continue;
    LoadOptions load = options("");
    load.file = entry.path();
    const bool agent = entry.path().filename().string().starts_with("agent");
    std::string error;
    if (agent) {
      if (const auto loaded = load_agent(load); !loaded) error = loaded.error().detail;
    } else {
      if (const auto loaded = load_node(load); !loaded) error = loaded.error().detail;
    }
    EXPECT_EQ(error, "") << entry.path();
    ++files;
  }
  EXPECT_GE(files, 4);
}

}  // namespace
}  // namespace kraken::config

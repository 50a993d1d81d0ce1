// Configuration files of stock Kraken: one role each, with every key that its roles read.

#include "config/stock.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "config/load.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::config {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

class Stock : public testing::Test {
 protected:
  LoadOptions options(const std::string& text) {
    LoadOptions out;
    out.file = temporary_.path() / "stock.yaml";
    std::ofstream(out.file) << text;
    return out;
  }
  Loaded<NodeConfig> node(const std::string& text) {
    auto loaded = load_node(options(text));
    EXPECT_TRUE(loaded) << loaded.error().detail;
    return loaded ? *std::move(loaded) : Loaded<NodeConfig>{};
  }
  Loaded<AgentConfig> agent(const std::string& text) {
    auto loaded = load_agent(options(text));
    EXPECT_TRUE(loaded) << loaded.error().detail;
    return loaded ? *std::move(loaded) : Loaded<AgentConfig>{};
  }
  std::string node_error(const std::string& text) {
    const auto loaded = load_node(options(text));
    return loaded ? "" : loaded.error().detail;
  }
  const kraken::test::TemporaryFolder temporary_;
};

const std::string kEveryRole = R"(
zap: {level: warn, encoding: json, outputPaths: [stdout]}
metrics: {backend: statsd, statsd: {host_port: "localhost:8125"}}
nginx: {name: kraken, cache_dir: /tmp/nginx}
tls:
  name: kraken
  cas: [{path: /ca}]
  server: {disabled: true, cert: {path: /c}, key: {path: /k}, passphrase: {path: /p}}
  client: {disabled: true, cert: {path: /c}}
)";

TEST_F(Stock, AnOriginsFile) {
  const auto loaded = node(kEveryRole + R"(
cluster: {static: ["one:15002", "two:15002"], ttl: 5s}
hashring: {max_replica: 2, refresh_interval: 10s}
healthcheck: {fails: 3}
metainfogen: {piece_lengths: {0: 1MB}}
peer_id_factory: addr_hash
scheduler: {seeder_tti: 7m, log: {timeEncoder: iso8601}, torrentlog: {disable: true}, conn: {bandwidth: {enable: true, egress_bits_per_sec: 1Gbit}}, dispatch: {pipeline_limit: 3}}
blobserver: {listener: {net: unix, addr: /tmp/s}}
castore: {upload_dir: /u, cache_dir: /c}
localdb: {source: /db}
writeback: {retry_interval: 100ms}
blobrefresh: {size_limit: 10GB}
backend_manager: {log: {}}
auth: {}
backends: [{namespace: near/*, backend: {testfs: {addr: "localhost:14000"}}},
           {namespace: ^far/, backend: {s3: {bucket: b, region: r, list_max_keys: 250}}}]
access: {open: true}
)");
  EXPECT_EQ(loaded.config.log.level, "warn");
  EXPECT_EQ(loaded.config.log.format, "json");
  EXPECT_EQ(loaded.config.hashring.max_replica, 2U);
  EXPECT_EQ(members(loaded.config)->front().label, "one:15002");
  EXPECT_EQ(loaded.config.metainfogen.piece_lengths.at(0), 1 * kMiB);
  EXPECT_EQ(loaded.config.origin.scheduler.seeder_tti, 7min);
  EXPECT_EQ(loaded.config.origin.scheduler.conn.bandwidth.egress_bits_per_sec, 1'000'000'000U);
  ASSERT_EQ(loaded.config.backends.size(), 2U);
  EXPECT_EQ(std::get<TestFsBackend>(loaded.config.backends[0].settings).addr, "localhost:14000");
  EXPECT_THAT(loaded.warnings, Contains(HasSubstr("stock.yaml:25: list_max_keys of the s3 backend is ignored")));
  EXPECT_THAT(loaded.config.tls.cas, ElementsAre("/ca"));
  EXPECT_EQ(loaded.config.tls.name, "kraken");
  EXPECT_EQ(loaded.config.tls.server.passphrase.path, "/p");
  EXPECT_TRUE(loaded.config.tls.client.disabled);
  EXPECT_THAT(loaded.warnings, Not(Contains(HasSubstr("hashring.max_replica"))));
}

TEST_F(Stock, ABackendSaysWhatIsDeletedThere) {
  const std::string entry = "backends: [{namespace: .*, backend: {testfs: {addr: \"localhost:14000\"}}, delete: ";
  EXPECT_TRUE(node(entry + "tags}]").config.backends.at(0).deletes);
  EXPECT_FALSE(node(entry + "never}]").config.backends.at(0).deletes);
  EXPECT_FALSE(node(entry + "Never}]").config.backends.at(0).deletes);
  EXPECT_TRUE(node(entry + "all}]").config.backends.at(0).purges);
  for (const char* word : {"false", "none", "blobs", "''", "[never]"})
    EXPECT_THAT(node_error(entry + word + "}]"), HasSubstr("use `never`")) << word;
  EXPECT_THAT(node_error(entry + "tags, delet: never}]"), HasSubstr("unknown key \"delet\""));
}

TEST_F(Stock, OnlyItsOwnKeysTakeRoundNumbersWithoutAUnit) {
  const NodeConfig config = node(R"(
scheduler: {seeder_tti: 300000000000}
castore: {cache_cleanup: {tti: 3600000000000}}
metainfogen: {piece_lengths: {0: 4194304, 1073741824: 8388608}}
server: {prefetch_max_blob_size: 50000000}
backends: [{namespace: .*, backend: {registry_blob: {address: a, timeout: 60000000000}}}]
)")
                                .config;
  EXPECT_EQ(config.origin.scheduler.seeder_tti, 5min);
  EXPECT_EQ(config.blobs.eviction.idle, 1h);
  EXPECT_EQ(config.metainfogen.piece_lengths.at(kGiB), 8 * kMiB);
  EXPECT_EQ(config.proxy.server.prefetch_max_blob_size, 50'000'000U);
  EXPECT_EQ(std::get<RegistryBackend>(config.backends.at(0).settings).timeout, 1min);
  for (const char* text : {"scheduler: {seeder_tti: 300}", "server: {prefetch_max_blob_size: 50}",
                           "gc: {hold: 3600000000000}", "blobs: {reserve: 1048576}"})
    EXPECT_THAT(node_error(text), HasSubstr("needs a unit")) << text;
}

TEST_F(Stock, ItsKeysAreIgnoredOnlyWhereItHasThem) {
  for (const char* text : {"blobs: {backends: []}", "proxy: {remotes: {}}", "access: {auth: x}", "gc: {store: x}"})
    EXPECT_THAT(node_error(text), HasSubstr("unknown key")) << text;
  EXPECT_THAT(node_error("cluster: {hosts: {static: ['a:15002', 'b:15002']}}"), HasSubstr("would run alone"));
  EXPECT_THAT(node("tag_store: {write_through: true}").warnings, ElementsAre(HasSubstr("has no effect")));
}

TEST_F(Stock, OneValueMayNameSeveralServers) {
  const auto loaded = node(kEveryRole + R"(
backends: [{namespace: .*, backend: {hdfs: {namenodes: "first:9870, second:9870,third:9870", root_directory: /r}}}]
)");
  EXPECT_THAT(loaded.warnings, Not(Contains(HasSubstr("namenodes"))));
  ASSERT_EQ(loaded.config.backends.size(), 1U);
  EXPECT_THAT(std::get<HdfsBackend>(loaded.config.backends[0].settings).namenodes,
              ElementsAre("first:9870", "second:9870", "third:9870"));
}

TEST_F(Stock, LoginsOfBackendsStandElsewhere) {
  const auto loaded = node(kEveryRole + R"(
origin: {backends: [{namespace: .*, backend: {s3: {username: kraken, bucket: b, region: r}}}]}
auth: {s3: {kraken: {s3: {aws_access_key_id: id, aws_secret_access_key: word}}, other: {s3: {aws_access_key_id: x}}}}
)");
  ASSERT_EQ(loaded.config.origin.backends.size(), 1U);
  const auto& s3 = std::get<S3Backend>(loaded.config.origin.backends[0].settings);
  EXPECT_EQ(s3.aws_access_key_id, "id");
  EXPECT_EQ(s3.aws_secret_access_key.text, "word");
  EXPECT_EQ(s3.bucket, "b");
  EXPECT_THAT(loaded.warnings, Not(Contains(HasSubstr("auth"))));
}

// A tag's database, and both sides of a shadow: stock's example of a move from a file system to a database.
TEST_F(Stock, SoDoThoseOfDatabasesAndOfShadows) {
  const auto loaded = node(kEveryRole + R"(
build_index:
  backends:
  - namespace: ^db/
    backend: {sql: {dialect: mysql, connection_string: "tcp(db:3306)/kraken?parseTime=True", username: kraken}}
  - namespace: .*
    backend:
      shadow:
        active_backend: {sql: {dialect: mysql, connection_string: "tcp(db:3306)/kraken", username: kraken}}
        shadow_backend: {s3: {username: bucket, bucket: b, region: r, name_path: docker_tag}}
auth:
  sql: {kraken: {sql: {user: kraken_rw, password: word}}}
  s3: {bucket: {s3: {aws_access_key_id: id, aws_secret_access_key: other}}}
)");
  ASSERT_EQ(loaded.config.build_index.backends.size(), 2U);
  const auto& sql = std::get<SqlBackend>(loaded.config.build_index.backends[0].settings);
  EXPECT_EQ(sql.user, "kraken_rw");
  EXPECT_EQ(sql.password.text, "word");
  const auto& shadow = std::get<ShadowBackend>(loaded.config.build_index.backends[1].settings);
  EXPECT_EQ(std::get<SqlBackend>(shadow.sides[0].settings).password.text, "word");
  EXPECT_EQ(std::get<S3Backend>(shadow.sides[1].settings).aws_secret_access_key.text, "other");
  EXPECT_THAT(loaded.warnings, Not(Contains(HasSubstr("auth"))));
  EXPECT_THAT(print(loaded.config),
              testing::AllOf(HasSubstr("kraken_rw"), Not(HasSubstr("word\n")), Not(HasSubstr("other\n"))));
}

TEST_F(Stock, ATrackersFile) {
  const auto loaded = node(kEveryRole + R"(
logging: {level: info}
trackerserver: {announce_interval: 2s, announce_limit: 20, listener: {net: unix}}
peerhandoutpolicy: {priority: default}
peerstore: {local: {ttl: 1h}, redis: {enabled: true, addr: "localhost:6379"}}
originstore: {locations_ttl: 10s}
origin: {hosts: {static: ["one:15002"]}, healthcheck: {fails: 1}}
)");
  EXPECT_EQ(loaded.config.tracker.trackerserver.announce_interval, 2s);
  EXPECT_EQ(loaded.config.tracker.trackerserver.announce_limit, 20U);
  EXPECT_EQ(loaded.config.tracker.peerhandoutpolicy.priority, "default");
  EXPECT_EQ(loaded.config.tracker.peerstore.local.ttl, 1h);
  EXPECT_THAT(loaded.warnings, Contains(HasSubstr("without Redis")));
}

TEST_F(Stock, ABuildIndexsAndAProxysFile) {
  const auto index = node(kEveryRole + R"(
cluster: {hosts: {static: ["one:15004"]}, healthcheck: {fails: 1}}
tagserver: {listener: {net: unix}}
tag_store: {write_through: true}
tag_types: [{namespace: .*, type: docker}]
tag_replication: {retry_interval: 1s}
remotes: {}
store: {upload_dir: /u, cache_dir: /c}
)");
  EXPECT_THAT(index.config.cluster.hosts, ElementsAre("one:15004"));
  const auto proxy = node(kEveryRole + R"(
server: {listener: {net: unix}, prefetch_min_blob_size: 1MB, prefetch_max_blob_size: "50G"}
registry: {docker: {version: 0.1}}
registryoverride: {listener: {net: unix}}
build_index: {hosts: {dns: "index:80"}}
)");
  EXPECT_EQ(proxy.config.proxy.server.prefetch_min_blob_size, 1 * kMiB);
  EXPECT_THAT(proxy.warnings, Contains(HasSubstr("registry.docker is ignored: it is built in")));
}

TEST_F(Stock, AnAgentsFile) {
  const auto loaded = agent(kEveryRole + R"(
tracker: {hosts: {static: ["one:15003", "two:15003"]}, hashring: {max_replica: 1}, healthcheck: {fails: 1}}
build_index: {hosts: {dns: "index:80"}}
store: {download_dir: /d, cache_dir: /c, cache_cleanup: {ttl: 12h, tti: 1h}, read_part_size: 1MB}
registry: {docker: {version: 0.1}}
agentserver: {}
registry_backup: elsewhere
allowed_cidrs: [127.0.0.1]
docker_daemon: {docker_version: "1.40", docker_scheme: http}
scheduler: {connstate: {blacklist_duration: 5s}, preemption_interval: 1s}
network_event: {enabled: true}
)");
  EXPECT_THAT(loaded.config.tracker.hosts, ElementsAre("one:15003", "two:15003"));
  EXPECT_THAT(loaded.config.build_index.hosts, ElementsAre("index:80"));
  EXPECT_EQ(loaded.config.store.cache_cleanup.ttl, 12h);
  EXPECT_EQ(loaded.config.container_runtime.docker.docker_version, "1.40");
  EXPECT_EQ(loaded.config.scheduler.connstate.blacklist_duration, 5s);
  EXPECT_THAT(loaded.warnings, Contains(HasSubstr("store.cache_cleanup.tti is ignored")));
}

TEST_F(Stock, WhatTheFileSaysUnderTheNameOfHereWins) {
  const auto loaded = node(
      "zap: {level: fatal}\nlog: {format: json}\nserver: {prefetch_min_blob_size: 1MB, prefetch_max_blob_size: "
      "2MB}\nproxy: {server: {prefetch_min_blob_size: 3MB}}\n");
  EXPECT_EQ(loaded.config.log.level, "error");
  EXPECT_EQ(loaded.config.log.format, "json");
  EXPECT_EQ(loaded.config.proxy.server.prefetch_min_blob_size, 3 * kMiB);
  EXPECT_EQ(loaded.config.proxy.server.prefetch_max_blob_size, 2 * kMiB);
  EXPECT_THAT(loaded.warnings, IsEmpty());
  EXPECT_EQ(node("log: {level: debug}\nzap: {level: info}\n").config.log.level, "debug");
}

TEST_F(Stock, AFolderStandsForTheFilesOfTls) {
  const Tls all = node("tls: {dir: /etc/kraken/tls, server: {disabled: true}}\n").config.tls.with_files_of("node");
  EXPECT_THAT(all.cas, ElementsAre("/etc/kraken/tls/ca.crt"));
  EXPECT_EQ(all.server.cert.path, "/etc/kraken/tls/node.crt");
  EXPECT_EQ(all.server.key.path, "/etc/kraken/tls/node.key");
  EXPECT_EQ(all.client.cert.path, all.server.cert.path);
  EXPECT_EQ(all.name, "kraken");
  const Tls own = node("tls: {dir: /d, cas: [/ca], server: {cert: {path: /c}, key: {path: /k}}}\n")
                      .config.tls.with_files_of("node");
  EXPECT_THAT(own.cas, ElementsAre("/ca"));
  EXPECT_EQ(own.server.key.path, "/k");
  const auto keyless = load_node(options("tls: {server: {key: {path: /k}}}\n"));
  ASSERT_FALSE(keyless);
  EXPECT_THAT(keyless.error().detail, HasSubstr("is set without a certificate"));
}

}  // namespace
}  // namespace kraken::config

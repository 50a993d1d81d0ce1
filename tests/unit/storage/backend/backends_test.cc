// Which entry of the configuration keeps what.

#include "storage/backend/backends.h"

#include <gtest/gtest.h>

#include "config/tree.h"
#include "http/client.h"
#include "src/net/file_pool.h"
#include "tests/unit/storage/backend/entries.h"

namespace kraken::backend {
namespace {

class BackendsTest : public ::testing::Test {
 protected:
  std::vector<config::Backend> entries(const std::string& yaml) { return test::parse_entries(yaml).value(); }
  Backends make(config::NodeConfig config) { return Backends::make(config, client_, pool_); }
  static std::string name(const Place* place) { return place == nullptr ? "none" : place->name; }

  net::FilePool pool_{1, 8};
  http::Client client_{pool_};
  const Repository app_ = Repository::parse("company/app").value();
  const TagName v1_ = TagName::parse("v1").value();
};

TEST_F(BackendsTest, TheFirstPatternThatIsFoundInTheNameCounts) {
  config::NodeConfig config;
  config.backends = entries(R"(
- {namespace: library/.*, name: first, backend: {testfs: {addr: "a:1"}}}
- {namespace: ^quiet/, backend: {__noop__: {}}}
- {namespace: .*, backend: {testfs: {addr: "b:2", root: r}}}
)");
  const Backends backends = make(std::move(config));
  EXPECT_EQ(name(backends.for_blobs("my/library/x")), "~first");
  EXPECT_EQ(name(backends.for_blobs("quiet/x")), "none");
  EXPECT_EQ(name(backends.for_blobs("company/app")), "~testfs:b:2/r");
  EXPECT_EQ(backends.named("~first"), backends.for_blobs("library/x"));
  EXPECT_EQ(backends.named("gone"), nullptr);
}

TEST_F(BackendsTest, AnUpstreamGetsOnlyNamesWithItsStripPrefix) {
  config::NodeConfig config;
  config.backends = entries(R"(
- {namespace: hub/*, name: hub, backend: {registry_blob: {address: "a:1", strip_prefix: hub}}}
- {namespace: .*, name: models, backend: {huggingface: {address: "b:1", strip_prefix: hf/}}}
- {namespace: .*, name: own, backend: {testfs: {addr: "c:1"}}}
)");
  const Backends backends = make(std::move(config));
  EXPECT_EQ(name(backends.for_blobs("hub/nginx")), "~hub");
  EXPECT_EQ(name(backends.for_blobs("hf/org/model")), "~models");
  EXPECT_EQ(name(backends.for_blobs("hubris/app")), "~own");
  EXPECT_EQ(name(backends.for_tag(Repository::parse("team-a/github-runner").value(), v1_)), "~own");
}

TEST_F(BackendsTest, TheOperatorMaySayThatAServiceLosesNothing) {
  config::NodeConfig config;
  config.backends = entries("[{namespace: .*, name: store, durable: true, backend: {testfs: {addr: 'a:1'}}}]");
  EXPECT_EQ(name(make(std::move(config)).for_blobs("x")), "store");
}

TEST_F(BackendsTest, ANamePathOfTagsKeepsNoBlobsAndTheOtherWayRound) {
  config::NodeConfig config;
  config.backends = entries(R"(
- {namespace: .*, name: tags, backend: {testfs: {addr: "a:1", name_path: docker_tag}}}
- {namespace: .*, name: blobs, backend: {testfs: {addr: "a:1"}, name_path: sharded_docker_blob}}
)");
  const Backends backends = make(std::move(config));
  EXPECT_EQ(name(backends.for_tag(app_, v1_)), "~tags");
  EXPECT_EQ(name(backends.for_blobs(app_.str())), "~blobs");
}

TEST_F(BackendsTest, StocksTwoSectionsGoBeforeTheCommonOne) {
  config::NodeConfig config;
  config.origin.backends = entries("[{namespace: .*, name: blobs, backend: {testfs: {addr: 'a:1'}}}]");
  config.build_index.backends = entries("[{namespace: '.*:v1', name: tags, backend: {testfs: {addr: 'a:1'}}}]");
  config.backends = entries("[{namespace: .*, name: both, backend: {testfs: {addr: 'a:1'}}}]");
  const Backends backends = make(std::move(config));
  EXPECT_EQ(name(backends.for_blobs(app_.str())), "~blobs");
  EXPECT_EQ(name(backends.for_tag(app_, v1_)), "~tags");
  EXPECT_EQ(name(backends.for_tag(app_, TagName::parse("v2").value())), "~both");
}

TEST_F(BackendsTest, EveryEntryThatCannotBeUsedIsNamed) {
  const std::string errors = test::errors_in_entries(R"(
- {namespace: library/.*, backend: {azure: {container: images}}}
- {namespace: '*', backend: {testfs: {addr: "a:1"}}}
- {namespace: a, backend: {testfs: {addr: a}}}
- {namespace: .*, backend: {testfs: {addr: "a:1"}}}
- {namespace: ^team/, backend: {testfs: {addr: "b:1"}}}
)");
  for (const char* part :
       {":2: backend entry has the unknown backend type", ":3: backend entry has an invalid namespace",
        ":4: backend entry has an invalid address", ":6: backend entry gets no repository"})
    EXPECT_TRUE(errors.contains(part)) << errors;
}

// As the seeds have them: one cluster for both.
TEST_F(BackendsTest, RedisBlobKeepsBlobsAndRedisTagTags) {
  config::NodeConfig config;
  config.backends = entries(R"(
- {namespace: .*, backend: {redis_tag: {redis_cluster: {addrs: ["a:1", "b:2"], max_redirects: 5}}, name_path: docker_tag}}
- {namespace: .*, backend: {redis_blob: {redis_cluster: {addrs: ["a:1", "b:2"]}}, name_path: identity}}
)");
  EXPECT_EQ(std::get<config::RedisBackend>(config.backends[0].settings).redis_cluster.max_redirects, 5U);
  const Backends backends = make(std::move(config));
  EXPECT_EQ(name(backends.for_blobs("x")), "~redis:a:1/");
  EXPECT_EQ(name(backends.for_tag(app_, v1_)), "~redis:a:1/");
  EXPECT_NE(backends.for_blobs("x"), backends.for_tag(app_, v1_));
  EXPECT_EQ(backends.named("~redis:a:1/"), backends.for_blobs("x")) << "records of blobs name it";
}

config::NodeConfig::Registry mirrors_in(const std::string& yaml) {
  config::NodeConfig::Registry registry;
  EXPECT_TRUE(config::read_setting(config::binding_of(registry.mirrors), config::parse_tree(yaml, "test", {}).value()));
  return registry;
}

TEST_F(BackendsTest, AMirrorKeepsItsNamesWhateverItsSettings) {
  Backends backends = make({});
  EXPECT_FALSE(backends.is_used());
  const Repository stored = Repository::parse("ns--quay.io/company/app").value();
  for (const char* yaml : {"[quay.io]", "[{host: quay.io, url: proxy.test/api}]",
                           "[quay.io, {host: quay.io, username: me, password: word}]"}) {
    backends.set_mirrors(mirrors_in(yaml));
    EXPECT_EQ(backends.mirror_of("quay.io", app_).value(), stored) << yaml;
    EXPECT_EQ(name(backends.for_tags(stored)), "~registry:quay.io") << yaml;
    EXPECT_EQ(backends.upstream_hosts(), std::set<std::string>{"quay.io"}) << yaml;
    EXPECT_EQ(backends.for_tags(app_), nullptr) << "the cluster's own repositories do not depend on it";
  }
  EXPECT_TRUE(backends.is_used());
  EXPECT_FALSE(backends.is_public(stored)) << "the entry with the account wins over the bare host";
}

TEST_F(BackendsTest, AReloadReplacesOnlyTheMirrorsThatChanged) {
  Backends backends = make({});
  backends.set_mirrors(mirrors_in("[a.test, {host: b.test, username: me, password: old}]"));
  const Place* const same = backends.for_blobs("ns--a.test/app");
  const Place* const changed = backends.for_blobs("ns--b.test/app");
  EXPECT_FALSE(backends.has_passthrough());
  backends.set_mirrors(mirrors_in("[a.test, {host: b.test, passthrough: true, namespace: ^red/}]"));
  EXPECT_EQ(backends.for_blobs("ns--a.test/app"), same);
  EXPECT_EQ(backends.for_blobs("ns--b.test/app"), nullptr);
  EXPECT_NE(backends.passthrough_of(Repository::parse("ns--b.test/red/app").value()), nullptr);
  EXPECT_TRUE(backends.has_passthrough());
  EXPECT_EQ(changed->name, "~registry:b.test") << "a request may still use it";
}

TEST_F(BackendsTest, ARedisPrintsAsItWasWrittenAndNoPassword) {
  const auto redis =
      entries("[{namespace: .*, backend: {redis_blob: {redis: {addr: 'a:1'}, password: word, tls: true, ttl: 30d}}}]");
  config::Tree tree;
  tree.at_path("backends") = test::print_entries(redis);
  const std::string printed = config::to_yaml(tree);
  EXPECT_FALSE(printed.contains("word\n")) << printed;
  auto again = test::read_entries(*config::parse_tree(printed, "printed", {}).value().find("backends")).value();
  ASSERT_EQ(again.size(), 1U) << printed;
  auto& settings = std::get<config::RedisBackend>(again[0].settings);
  EXPECT_EQ(settings.password.text, "***");
  settings.password.text = "word";
  EXPECT_EQ(again, redis);
}

TEST_F(BackendsTest, WhatAnEntrySaysOfItsConnectionsPrintsAsItWasWritten) {
  const auto read = entries(R"(
- namespace: .*
  backend: {testfs: {addr: "a:1"}}
  concurrency: 3
  allow_redirect: [store.internal, 10.0.0.0/8]
)");
  EXPECT_TRUE(read[0].ignored.empty());
  EXPECT_EQ(read[0].concurrency, 3U);
  config::Tree tree;
  tree.at_path("backends") = test::print_entries(read);
  const auto printed = config::parse_tree(config::to_yaml(tree), "printed", {}).value();
  EXPECT_EQ(test::read_entries(*printed.find("backends")).value(), read);
  for (const char* wrong : {"concurrency: 0", "concurrency: many", "concurrency: 257", "allow_redirect: [10.0.0.0/40]",
                            "allow_redirect: ['http://a/']"}) {
    EXPECT_FALSE(
        test::parse_entries(fmt::format("[{{namespace: .*, backend: {{testfs: {{addr: 'a:1'}}}}, {}}}]", wrong)))
        << wrong;
  }
  const auto one = entries("[{namespace: .*, backend: {testfs: {addr: 'a:1'}}, allow_redirect: 10.0.0.0/8}]");
  EXPECT_EQ(one[0].allow_redirect.size(), 1U) << "a list of one needs no brackets";
}

TEST_F(BackendsTest, WhatARedisCannotDoIsSaid) {
  for (const char* redis : {"{}", "{redis: {addr: 'a:1'}, redis_cluster: {addrs: ['a:1']}}",
                            "{redis: {addr: 'a:1'}, root_directory: '{x}'}", "{redis: {addr: 'a:1'}, part_size: 1GB}",
                            "{redis: {addr: 'a:1'}, ttl: 30}", "{redis: {port: 1}}", "{redis: 'a:1'}",
                            "{redis: {addr: 'a:1'}, name_path: docker_tag}", "{redis: {addr: 'a:1'}, username: a}",
                            "{redis: {addr: 'a:1'}, password: a, password_file: b}",
                            "{redis_cluster: {addrs: ['a:1'], max_redirects: x}}"}) {
    EXPECT_FALSE(test::parse_entries(fmt::format("[{{namespace: .*, backend: {{redis_blob: {}}}}}]", redis))) << redis;
  }
}

}  // namespace
}  // namespace kraken::backend

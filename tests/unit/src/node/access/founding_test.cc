#include "src/node/access/founding/founding.h"

#include <gmock/gmock.h>

#include <nlohmann/json.hpp>

#include "http/server.h"
#include "src/api/binder.h"
#include "src/base/secret.h"
#include "src/net/file_pool.h"
#include "src/net/pki_files.h"
#include "src/net/x509.h"
#include "src/node/access/directory.h"
#include "src/node/access/founding/administrator.h"
#include "src/node/access/founding/renewal.h"
#include "src/node/policy/rights_rows.h"
#include "tests/unit/src/node/metadata/meddling_port.h"
#include "tests/unit/src/node/policy/snapshots.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::access {
namespace {

using ::testing::HasSubstr;

constexpr const char* kFoundingToken = "what only the nodes know";

/// One node's configuration and directories.
struct GeneratedNode {
  explicit GeneratedNode(const std::string& token = kFoundingToken) {
    config.hashstate = {{.host = "10.0.0.1", .label = "a"}};
    config.cluster.token = token;
    config.metadata.path = folder.path() / "metadata";
    config.tls.dir = folder.path() / "tls";
    config.tls.is_generated = true;
    std::filesystem::create_directories(config.metadata.path);
    std::filesystem::create_directories(config.tls.dir);
  }
  TlsDirectory directory() const { return TlsDirectory(config); }
  std::filesystem::path path_of(const char* name) const { return std::filesystem::path(config.tls.dir) / name; }
  ClusterKeys found() const {
    const ClusterKeys keys = ClusterKeys::create(system_clock().wall()).value();
    EXPECT_TRUE(directory().store(keys));
    return keys;
  }
  net::CertificateFacts certificate() const {
    return net::read_certificates(net::PemFile::read(path_of("node.crt")).value()).value().front();
  }

  kraken::test::TemporaryFolder folder;
  config::NodeConfig config;
};

TEST(Founding, OnlyTheFirstLabelCreatesACaAndOnlyIfNoNodeEverHadOne) {
  const Result<KeysOffer> none = KeysOffer{};
  const Result<KeysOffer> lost = KeysOffer{.had_authority = true};
  const Result<KeysOffer> silent = fail(Code::kUnavailable, "refused");
  EXPECT_EQ(awaited_after({{"a", none}, {"b", none}, {"c", none}}, "a"), "");
  EXPECT_THAT(awaited_after({{"a", none}, {"b", none}, {"c", none}}, "b"), HasSubstr("which a creates"));
  EXPECT_THAT(awaited_after({{"a", none}, {"b", none}, {"c", silent}}, "a"), HasSubstr("c: refused"));
  EXPECT_THAT(awaited_after({{"a", none}, {"b", lost}, {"c", none}}, "a"), HasSubstr("lost on b"));
  EXPECT_THAT(awaited_after({{"a", lost}, {"b", none}, {"c", none}}, "a"), HasSubstr("lost on a"));
}

Result<> obtain_alone(const GeneratedNode& node) {
  net::Loops loops(1);
  return obtain_cluster_keys(node.config, "a", {}, loops, [](const std::string&) { return false; });
}

TEST(Founding, ASingleNodeRecoversFromACrashBeforeItsLastFile) {
  const GeneratedNode node;
  const ClusterKeys abandoned = node.found();
  std::filesystem::remove(node.path_of("ca.crt"));
  ASSERT_TRUE(obtain_alone(node));
  const std::string key = node.directory().read().value().root.key;
  EXPECT_NE(key, abandoned.root.key);
  ASSERT_TRUE(obtain_alone(node));
  EXPECT_EQ(node.directory().read().value().root.key, key);
}

TEST(Founding, ALostCaIsNotReplaced) {
  const GeneratedNode node;
  const ClusterKeys keys = node.found();
  std::filesystem::remove(node.path_of("ca.key"));
  EXPECT_THAT(obtain_alone(node).error().detail, HasSubstr("ca.key"));
  EXPECT_FALSE(node.directory().store(ClusterKeys::create(system_clock().wall()).value()));

  ASSERT_TRUE(node.directory().record_authority(keys.root.certificate));
  std::filesystem::remove_all(node.config.tls.dir);
  EXPECT_THAT(obtain_alone(node).error().detail, HasSubstr("has had a CA"));
}

TEST(Founding, TwoNodesCannotShareADirectory) {
  const GeneratedNode node;
  const auto held = node.directory().lock();
  ASSERT_TRUE(held);
  EXPECT_EQ(node.directory().lock().error().code, Code::kConflict);
}

class RenewalTest : public ::testing::Test {
 protected:
  RenewalTest() { node_.found(); }
  net::CertificateFacts after(int days, const std::string& label = "a") {
    const auto done = Renewal(node_.config, label).run(start_ + std::chrono::days(days), host_);
    EXPECT_TRUE(done) << done.error().detail;
    return node_.certificate();
  }

  GeneratedNode node_;
  const WallTime start_ = system_clock().wall() + std::chrono::minutes(1);
  const config::HostIdentity host_{.hostname = "Node1", .addresses = {"10.0.0.1", "192.168.0.1", "fe80::1"}};
};

TEST_F(RenewalTest, TheCertificateFollowsTheNames) {
  using ::testing::UnorderedElementsAre;
  const std::string long_name = std::string(60, 'x') + ".example.com";
  node_.config.registry.names = {long_name + ":5000", "[fd00::1]", "kraken"};
  const net::CertificateFacts first = after(0);
  EXPECT_EQ(first.identity, "kraken://kraken/node/a");
  EXPECT_THAT(first.hosts, UnorderedElementsAre("kraken", "10.0.0.1", "node1", "localhost", "127.0.0.1", "::1",
                                                long_name, "fd00::1"));
  EXPECT_EQ(after(0).fingerprint, first.fingerprint);

  node_.config.registry.names = {};
  EXPECT_THAT(after(0).hosts, UnorderedElementsAre("kraken", "10.0.0.1", "node1", "localhost", "127.0.0.1", "::1"));
  node_.config.hashstate.front().host = "node1.example.com";
  EXPECT_THAT(after(0).hosts, UnorderedElementsAre("kraken", "node1.example.com", "10.0.0.1", "192.168.0.1", "node1",
                                                   "localhost", "127.0.0.1", "::1"));
  EXPECT_EQ(node_.certificate().key, first.key);
}

TEST_F(RenewalTest, ItIsRenewedAtTwoThirdsAndAfterALongStop) {
  const net::CertificateFacts first = after(0);
  EXPECT_EQ(after(240).fingerprint, first.fingerprint);
  EXPECT_GT(after(250).until, start_ + std::chrono::days(600));
  EXPECT_GT(after(2000).until, start_ + std::chrono::days(2300));
  const net::CertificateFacts last = after(3600);
  EXPECT_EQ(after(3610).fingerprint, last.fingerprint) << "no certificate can outlive the CA";
  EXPECT_EQ(last.key, first.key);
  EXPECT_FALSE(Renewal(node_.config, "a").run(start_ + std::chrono::days(3700), host_));
}

TEST_F(RenewalTest, AnotherNodesKeyOrHalfAPairIsReplaced) {
  const net::CertificateFacts others = after(0, "b");
  const net::CertificateFacts own = after(0);
  EXPECT_NE(own.key, others.key);
  ASSERT_TRUE(file::replace(node_.path_of("node.key"), net::make_key().value()));
  EXPECT_NE(after(0).key, own.key);
  const net::TlsFiles pair = net::read_pair(node_.path_of("node.crt")).value();
  EXPECT_TRUE(net::is_key_of(pair.key, {}, pair.certificate).value());
}

TEST_F(RenewalTest, AFailedRenewalIsAnErrorOnlyOnceTheCertificateHasExpired) {
  const net::CertificateFacts first = after(0);
  std::filesystem::create_directory(node_.path_of("node.crt.next"));  // which file::replace writes first
  EXPECT_EQ(after(300).fingerprint, first.fingerprint);
  EXPECT_FALSE(Renewal(node_.config, "a").run(start_ + std::chrono::days(400), host_));
}

class KeysExchangeTest : public ::testing::Test {
 protected:
  static std::shared_ptr<net::Certificates> certified() {
    const GeneratedNode node;
    node.found();
    EXPECT_TRUE(Renewal(node.config, "a").run());
    return net::Certificates::open(node.config.tls, "node").value();
  }

  /// `shown` are the certificates at which the seeker's TLS connection ends, as at a proxy.
  Result<KeysOffer> ask(const GeneratedNode& holder, const std::string& token, const std::string& label = "a",
                        std::shared_ptr<net::Certificates> shown = nullptr) {
    const auto own = certified();
    KeysExchange holding(holder.config, "a", own, pool_);
    http::Router router;
    holding.add_routes(router);
    if (shown) {
      const std::string body = nlohmann::json{{"authority", shown->root().value().text}}.dump();
      router.wrap([body](http::Handler handler, const http::Route& route) -> http::Handler {
        if (route.methods.has(http::Method::kPost)) return handler;
        return [body](http::Exchange& exchange) { return api::reply_json(exchange, body); };
      });
    }
    http::Server server(loops_, pool_, std::move(router), {}, nullptr, "admin", {.certificates = shown ? shown : own});
    KR_CHECK(server.listen("127.0.0.1", 0));
    const GeneratedNode seeker(token);
    const KeysExchange seeking(seeker.config, "b", own, pool_);
    return net::block_on(loops_.at(0).executor(), seeking.ask({"127.0.0.1", server.port()}, label));
  }

  net::Loops loops_{1};
  net::FilePool pool_{1, 16};
};

TEST_F(KeysExchangeTest, TheTokenGetsWhatTheNodeHas) {
  const GeneratedNode holder;
  const KeysOffer empty = ask(holder, kFoundingToken).value();
  EXPECT_FALSE(empty.keys || empty.had_authority);
  const ClusterKeys keys = holder.found();
  const ClusterKeys given = ask(holder, kFoundingToken).value().keys.value();
  EXPECT_EQ(given.root.key, keys.root.key);
  EXPECT_EQ(given.agents.certificate, keys.agents.certificate);
  std::filesystem::remove(holder.path_of("ca.key"));
  const KeysOffer lost = ask(holder, kFoundingToken).value();
  EXPECT_TRUE(!lost.keys && lost.had_authority);
}

TEST_F(KeysExchangeTest, NothingElseDoes) {
  GeneratedNode holder;
  holder.found();
  EXPECT_THAT(ask(holder, "another one that is long").error().detail, HasSubstr("cluster.token differs"));
  EXPECT_THAT(ask(holder, kFoundingToken, "c").error().detail, HasSubstr("is a; check the addresses"));
  EXPECT_EQ(ask(holder, kFoundingToken, "a", certified()).error().code, Code::kDenied) << "a proof holds for one CA";
  holder.config.cluster.token = "short";
  EXPECT_THAT(ask(holder, kFoundingToken).error().detail, HasSubstr("a was started without a cluster.token"));
  holder.config.cluster.token = kFoundingToken;
  holder.config.tls.is_generated = false;
  EXPECT_THAT(ask(holder, kFoundingToken).error().detail, HasSubstr("a does not generate its certificates"));
}

TEST_F(KeysExchangeTest, NodesWithoutACaMustAgreeOnWhoCreatesIt) {
  GeneratedNode holder;
  holder.config.hashstate.push_back({.host = "10.0.0.2", .label = "0"});
  EXPECT_THAT(ask(holder, kFoundingToken).error().detail, HasSubstr("its first label is 0, not a"));
  holder.found();
  EXPECT_TRUE(ask(holder, kFoundingToken).value().keys) << "a cluster grows by a label that sorts first";
}

TEST_F(KeysExchangeTest, AnAgentWithTheNodesNameGetsNoProof) {
  const GeneratedNode holder;
  const ClusterKeys keys = holder.found();
  const net::CertificateRequest request{
      .role = "agent", .label = "app1", .hosts = {config::kNodesName}, .lifetime = net::kLeafLifetime};
  const net::Issued issued = net::issue(keys.signer(), request, system_clock().wall()).value();
  const auto agent = net::Certificates::in_memory({.certificate = {.path = "agent.crt", .text = issued.certificate},
                                                   .key = {.path = "agent.key", .text = issued.key},
                                                   .passphrase = {},
                                                   .authorities = {keys.signer().certificate}});
  EXPECT_THAT(ask(holder, kFoundingToken, "a", agent.value()).error().detail, HasSubstr("certificate"));
}

class AdministratorTest : public ::testing::Test {
 protected:
  template <class T>
  T wait(net::Task<T> task) {
    return net::block_on(loop_.executor(), std::move(task)).value();
  }
  void create() { ASSERT_TRUE(net::block_on(loop_.executor(), create_administrator(settings_, file_, pool_))); }
  Directory stored() { return Directory::of(policy::test::snapshot_of(wait(settings_.list(metadata::kRightsPrefix)))); }

  const kraken::test::TemporaryFolder folder_;
  const std::filesystem::path file_ = folder_.path() / "admin.password";
  net::Loop loop_;
  net::FilePool pool_{1, 16};
  metadata::test::MeddlingPort port_;
  metadata::Client client_{port_, {}, {}};
  metadata::Settings settings_{client_};
};

TEST_F(AdministratorTest, AnInterruptedAttemptKeepsItsPassword) {
  ASSERT_TRUE(file::replace(file_, "of the first attempt\n"));
  create();
  EXPECT_TRUE(is_password_of(stored().users().hash_of("admin"), "of the first attempt"));
}

TEST_F(AdministratorTest, WhatAnOperatorChangedStaysChanged) {
  create();
  EXPECT_TRUE(is_password_of(stored().users().hash_of("admin"), read_secret(file_).value()));
  const config::AccessRule grant = stored().rules().at(0);
  EXPECT_THAT(grant.may, ::testing::ElementsAre("overwrite", "delete", "admin"));

  std::filesystem::remove(file_);
  wait(settings_.erase(policy::rule_row(grant).value()));
  create();
  EXPECT_TRUE(stored().rules().empty());

  wait(settings_.put(metadata::kRevokedNames.of("client/admin"), "1"));
  wait(settings_.erase(metadata::kUsers.of("admin")));
  create();
  EXPECT_EQ(stored().users().size(), 0U);
  EXPECT_FALSE(std::filesystem::exists(file_));
}

}  // namespace
}  // namespace kraken::access

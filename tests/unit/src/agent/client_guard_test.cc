#include "src/agent/access/client_guard.h"

#include <unistd.h>

#include "src/api/uber.h"
#include "src/base/json_fields.h"
#include "tests/unit/http/decide.h"
#include "tests/unit/src/agent/fake_cluster.h"
#include "tests/unit/src/net/authority.h"

namespace kraken::agent::testing {
namespace {

using api::kAgentApi;
using api::kRegistry;

constexpr std::uint32_t kListedAccount = 70001, kUnlistedAccount = 70002;

/// alice may pull team-a, the pull secret "red" opens the upstream's repositories, and all of them have one blob.
class ClientGuardTest : public ::testing::Test, registry::Aliases, registry::Mirrors {
 protected:
  ClientGuardTest() {
    EXPECT_TRUE(node_.listen("127.0.0.1", 0));
    ClusterHosts hosts;
    for (auto* role : {&hosts.trackers, &hosts.build_indexes, &hosts.origins})
      *role = std::make_unique<Hosts>(std::vector<net::HostPort>{{"127.0.0.1", node_.port()}});
    cluster_.emplace(client_, std::move(hosts), loops_.at(0).executor());
    cluster_->set_checks_pull_secrets(true);
    hear(R"({"names":["registry.example"],"p2p":{"access":"on"}})");
    names_.emplace(*cluster_, false, 1h);
    configure({});
  }
  ~ClientGuardTest() override {
    cluster_->stop();
    node_.stop(0ms);
  }

  void hear(const char* response) {
    const auto reply = parse_message<api::HeartbeatReply>(response).value();
    EXPECT_TRUE(terms_.learn(reply));
    EXPECT_TRUE(peer_access_.learn(reply));
  }

  void configure(std::vector<std::string> trusted_networks, bool has_certificate = true) {
    config::AgentConfig::Agent settings;
    settings.trusted_networks = std::move(trusted_networks);
    guard_.emplace(settings, ClientGuard::Deps{*cluster_,
                                               has_certificate ? *certificates_ : *no_certificates_,
                                               peer_access_,
                                               terms_,
                                               own_names_,
                                               users_,
                                               *names_,
                                               *this,
                                               *this,
                                               {},
                                               [](const Digest&) { return true; },
                                               [] {}});
  }

  /// As the server completes a request from that account of this host.
  static http::RequestHead by(std::optional<std::uint32_t> account, http::RequestHead head,
                              const char* host = "localhost:16000") {
    head.way.is_from_this_host = true;
    head.way.account = account;
    head.headers.set("Host", host);
    return head;
  }

  http::RequestHead layer_of(const char* repository) const {
    return kraken::test::request_to(kRegistry.get_blob, {repository, blob_.digest.str()});
  }

  net::Task<Digest> find(DigestName /*name*/) override { co_return blob_.digest; }
  net::Task<std::optional<Repository>> find(std::string host, Repository repository) override {
    if (host == "unknown") co_return fail(Code::kNotFound, "not mirrored");
    if (host != "upstream") co_return std::nullopt;
    co_return Repository::parse("cached/" + repository.str()).value();
  }

  static net::Task<> review(http::Exchange& exchange) {
    KR_CO_TRY(const std::string body, co_await exchange.read_all(10'000));
    KR_CO_TRY(auto message, parse_message<api::AccessReview>(body));
    const auto asked = access::Review::of(std::move(message));
    access::ReviewResult result;
    if (asked.is_local && asked.head.repository.starts_with("mirror/"))
      co_return co_await exchange.reply(200, {}, message_text(result.message()));
    if (!asked.head.headers.first("Authorization").ends_with("alice")) {
      result.response.emplace().status = 401;
    } else if (!asked.head.repository.starts_with("team-a/")) {
      result.response.emplace().status = 403;
    }
    co_return co_await exchange.reply(200, {}, message_text(result.message()));
  }

  net::Task<> review_secret(http::Exchange& exchange) {
    KR_CO_TRY(const std::string body, co_await exchange.read_all(10'000));
    KR_CO_TRY(const auto asked, parse_message<access::SecretReview>(body));
    access::SecretVerdict verdict;
    if (asked.repository.str().starts_with("cached/")) {
      verdict.status = asked.secret == "red" ? 200 : 401;
      object_ = asked.object;
    }
    co_return co_await exchange.reply(200, {}, message_text(verdict));
  }

  http::Router node_routes() {
    http::Router router;
    router.add(api::kTracker.review, review);
    router.add(api::kTracker.review_secret, std::bind_front(&ClientGuardTest::review_secret, this));
    router.add(api::kTracker.metainfo, [this](http::Exchange& exchange) {
      return exchange.reply(exchange.param(1) == blob_.digest.str() ? 200 : 404, {}, blob_.json());
    });
    return router;
  }

  int status(http::RequestHead head, const char* address, const char* authorization, bool is_secure = true) {
    head.remote_address = head.way.peer = address;
    if (!head.way.is_from_this_host && head.remote_address == "127.0.0.1") head = by(0U, std::move(head));
    head.way.is_secure = is_secure;
    if (*authorization != 0) head.headers.set("Authorization", authorization);
    return kraken::test::decide(loops_.at(0).executor(), guard_->rules(), head);
  }

  const MetaInfo blob_ = make_metainfo("layer", 1024);
  std::string object_;  // of the last pull secret's review
  const TemporaryFolder folder_;
  const std::shared_ptr<const net::Certificates> certificates_ = net::test::Authority(folder_.path()).certify("a");
  net::Loops loops_{1};
  net::FilePool pool_{1, 16};
  http::Client client_{pool_};
  http::Server node_{loops_, pool_, node_routes(), {}, nullptr, "node"};
  PeerAccess peer_access_{folder_.path() / "access", 1h};
  const std::shared_ptr<const net::Certificates> no_certificates_ = net::Certificates::open({}, "agent").value();
  http::OwnNames own_names_{*certificates_};
  ClusterTerms terms_{folder_.path() / "terms", peer_access_, own_names_};
  const LocalUsers users_ = LocalUsers::find({"root", "70001"}).value();
  std::optional<Cluster> cluster_;
  std::optional<NamedBlobs> names_;
  std::optional<ClientGuard> guard_;
};

TEST_F(ClientGuardTest, DecidesByIdentityRepositoryAndContent) {
  using kraken::test::request_to;
  constexpr const char *kLocal = "127.0.0.1", *kRemote = "192.0.2.1";
  const std::string known = blob_.digest.str(), other = Digest::of("other").str();
  const auto blob = [](const char* repository, const std::string& digest, const char* query = "") {
    return request_to(kRegistry.get_blob, {repository, digest}, query);
  };
  const struct {
    const char* name;
    http::RequestHead request;
    const char *address, *authorization;
    int status;
  } rows[] = {
      {"probes are open", request_to(api::kProbes.agent_health, {}), kRemote, "", 200},
      {"local clients act as the agent", blob("team-b/x", known), kLocal, "", 200},
      {"others need credentials", blob("team-a/x", known), kRemote, "", 401},
      {"with permission", blob("team-a/x", known), kRemote, "alice", 200},
      {"without permission", blob("team-b/x", known), kRemote, "alice", 403},
      {"another repository's blob", blob("team-a/x", other), kRemote, "alice", 404},
      {"the same without its algorithm", request_to(kAgentApi.get_blob, {"team-a/x", other.substr(7)}), kRemote,
       "alice", 404},
      {"a tag that looks like it", request_to(kAgentApi.get_tag, {"team-a/x:" + other.substr(7)}), kRemote, "alice",
       200},
      {"a subject need not exist", request_to(kRegistry.referrers, {"team-a/x", other}), kRemote, "alice", 200},
      {"by its SHA-512", blob("team-a/x", "sha512:" + std::string(128, 'a')), kRemote, "alice", 200},
      {"a private image, also locally", blob("app", known, "ns=upstream"), kLocal, "", 401},
      {"by its name in the cluster", blob("cached/app", known), kLocal, "", 401},
      {"with a password of the cluster", blob("team-a/x", known, "ns=upstream"), kRemote, "alice", 401},
      {"with its pull secret", blob("app", known, "ns=upstream"), kRemote, "red", 200},
      {"which opens no other blob", blob("app", other, "ns=upstream"), kRemote, "red", 404},
      {"another registry's secret is not passed on", blob("cached/app", known, "ns=other"), kLocal, "red", 401},
      {"a registry that is not mirrored", blob("app", known, "ns=unknown"), kLocal, "", 404},
      {"local administration", request_to(kAgentApi.swarm, {}), kLocal, "", 200},
      {"but not of cached content", request_to(kAgentApi.get_cached, {known}), kLocal, "", 401},
      {"nor by preloading", request_to(kAgentApi.preload, {"cached/app:v1"}), kLocal, "", 401},
  };
  for (const auto& row : rows) EXPECT_EQ(status(row.request, row.address, row.authorization), row.status) << row.name;
  EXPECT_EQ(status(blob("team-a/x", known), kRemote, "alice", false), 403) << "credentials need TLS";
}

TEST_F(ClientGuardTest, TheRoutesActionSaysWhatAPullSecretIsCheckedAgainst) {
  const std::string digest = blob_.digest.str();
  for (const auto& [route, kind] : {std::pair(kRegistry.get_manifest, "manifests/"), {kRegistry.get_blob, "blobs/"}}) {
    EXPECT_EQ(status(kraken::test::request_to(route, {"namespace/blobs", digest}, "ns=upstream"), "127.0.0.1", "red"),
              200);
    EXPECT_EQ(object_, kind + digest);
  }
}

TEST_F(ClientGuardTest, OnlySomeAccountsOfTheHostActAsTheAgent) {
  const auto configuring = kraken::test::request_to(kAgentApi.configure, {});
  for (const char* address : {"127.0.0.1", "::1"}) {
    for (const auto& head : {layer_of("team-a/x"), configuring, kraken::test::request_to(api::kProbes.metrics, {})}) {
      for (const std::uint32_t account : {0U, ::geteuid(), kListedAccount})
        EXPECT_EQ(status(by(account, head), address, ""), 200) << account;
      EXPECT_EQ(status(by(kUnlistedAccount, head), address, ""), 401);
      EXPECT_EQ(status(by(std::nullopt, head), address, ""), 401);
    }
    EXPECT_EQ(status(by(kUnlistedAccount, layer_of("team-a/x")), address, "alice", false), 200);
    EXPECT_EQ(status(by(kUnlistedAccount, layer_of("mirror/x")), address, ""), 200);
  }
  EXPECT_EQ(status(layer_of("mirror/x"), "192.0.2.1", ""), 401);
  EXPECT_FALSE(LocalUsers::find({"no such account"}));
}

TEST_F(ClientGuardTest, ATrustedNetworkCoversTheHostsAccountsOnlyIfItNamesThem) {
  const auto pull = by(kUnlistedAccount, layer_of("team-a/x"));
  configure({"0.0.0.0/0"});
  EXPECT_EQ(status(layer_of("team-a/x"), "10.244.0.9", ""), 200);
  EXPECT_EQ(status(pull, "127.0.0.1", ""), 401);
  EXPECT_EQ(status(pull, "10.244.0.1", ""), 401);
  EXPECT_EQ(status(by(0U, layer_of("team-a/x")), "10.244.0.1", ""), 200);
  configure({"127.0.0.0/8", "10.244.0.1"});
  EXPECT_EQ(status(pull, "127.0.0.1", ""), 200);
  EXPECT_EQ(status(pull, "10.244.0.1", ""), 200);
}

TEST_F(ClientGuardTest, UnderAForeignNameOnlyVerifiedCredentialsCount) {
  const auto page = by(0U, layer_of("team-a/x"), "page.example:16000");
  EXPECT_EQ(status(by(0U, layer_of("team-a/x"), "registry.example:16000"), "127.0.0.1", ""), 200);
  EXPECT_EQ(status(page, "127.0.0.1", ""), 403);
  EXPECT_EQ(status(page, "127.0.0.1", "junk"), 403);
  EXPECT_EQ(status(page, "127.0.0.1", "Basic junk"), 401);
  EXPECT_EQ(status(page, "127.0.0.1", "Basic alice"), 200);
  EXPECT_EQ(status(by(kUnlistedAccount, layer_of("mirror/x"), "page.example"), "127.0.0.1", "Basic junk"), 401);
  hear(R"({"open":true})");
  EXPECT_EQ(status(page, "127.0.0.1", "Basic alice"), 403) << "nobody verifies them";
}

TEST_F(ClientGuardTest, WithoutACertificateOtherHostsAreServedOnlyInAnOpenCluster) {
  configure({"10.244.0.0/16"}, false);
  const auto pull = layer_of("team-a/x");
  const auto configuring = by(kUnlistedAccount, kraken::test::request_to(kAgentApi.configure, {}));
  EXPECT_EQ(status(pull, "192.0.2.1", "alice"), 403);
  hear(R"({"open":true})");
  EXPECT_EQ(status(pull, "192.0.2.1", ""), 200);
  EXPECT_EQ(status(configuring, "127.0.0.1", ""), 200);
  hear(R"({"open":false})");
  EXPECT_EQ(status(pull, "192.0.2.1", ""), 403);
  EXPECT_EQ(status(pull, "10.244.0.9", ""), 200);
  EXPECT_EQ(status(configuring, "127.0.0.1", ""), 200);
  EXPECT_EQ(status(kraken::test::request_to(api::kProbes.agent_health, {}), "192.0.2.1", ""), 200);
  hear(R"({"open":true})");
  ASSERT_TRUE(terms_.note_failure(Code::kDenied));
  EXPECT_EQ(status(pull, "192.0.2.1", ""), 403);
  EXPECT_EQ(status(configuring, "127.0.0.1", ""), 403);
}

}  // namespace
}  // namespace kraken::agent::testing

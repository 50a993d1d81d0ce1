#include "src/node/teams/pull_secrets.h"

#include <gtest/gtest.h>

#include "http/client.h"
#include "http/server.h"
#include "tests/unit/clocks.h"
#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::teams {
namespace {

using namespace std::chrono_literals;

class PullSecretsTest : public ::testing::Test {
 protected:
  backend::Backends listen() {
    EXPECT_TRUE(server_.listen("127.0.0.1", 0));
    config::NodeConfig config;
    config.registry.mirrors = {config::Mirror::of("http://" + host())};
    config.registry.passthrough = true;
    return backend::Backends::make(config, client_, pool_);
  }
  ~PullSecretsTest() override {
    server_.stop(10ms);
    loops_.stop();
  }

  http::Router routes() {
    http::Router router;
    router.add(http::Method::kHead, "/v2/red/app/manifests/v1", [this](http::Exchange& exchange) {
      const bool has_secret = exchange.request().headers.has("Authorization");
      return exchange.reply(has_secret || status_ > 500 ? status_.load() : 401,
                            {{"WWW-Authenticate", "Basic realm=\"r\""}}, "");
    });
    router.add(http::Method::kGet, "/v2/red/app/tags/list", [](http::Exchange& exchange) {
      return exchange.reply(exchange.request().headers.has("Authorization") ? 200 : 401, {}, "");
    });
    return router;
  }
  std::string host() const { return fmt::format("127.0.0.1:{}", server_.port()); }
  std::string upstream() const { return host() + "/red/app"; }

  int review(const std::string& secret, const std::string& object = "manifests/v1") {
    return net::block_on(loops_.at(0).executor(), secrets_.review({repository_, object, secret, true})).value().status;
  }

  kraken::test::SteppedClock clock_;
  std::atomic<int> status_ = 200;
  net::Loops loops_{1};
  net::FilePool pool_{1, 64};
  http::Client client_{pool_};
  http::Server server_{loops_, pool_, routes(), {}, nullptr, "upstream"};
  backend::Backends backends_ = listen();
  Repository repository_ = *backends_.mirror_of(host(), Repository::parse("red/app").value()).value();
  metadata::test::FakePort port_{metadata::Shards::make(2).value()};
  metadata::Client metadata_{port_, port_.shards(), port_.blocks};
  CachedRepositories cached_{metadata_};
  PullSecrets secrets_{&backends_, cached_, clock_};
};

TEST_F(PullSecretsTest, AnApprovalLastsFiveMinutesAndARefusalEndsIt) {
  EXPECT_EQ(review("Basic a"), 200);
  status_ = 401;
  clock_.advance(299s);
  EXPECT_EQ(review("Basic a"), 200);
  clock_.advance(1s);
  EXPECT_EQ(review("Basic a"), 401);
  status_ = 501;
  EXPECT_EQ(review("Basic a"), 503);
}

TEST_F(PullSecretsTest, AnOutageExtendsApprovalsToTwelveHours) {
  EXPECT_EQ(review("Basic a"), 200);
  status_ = 501;
  clock_.advance(12h - 1s);
  EXPECT_EQ(review(""), 401);
  EXPECT_EQ(review("Basic a"), 200);
  EXPECT_EQ(review("Basic b"), 503);
  clock_.advance(1s);
  EXPECT_EQ(review("Basic a"), 503);
}

TEST_F(PullSecretsTest, RefusalsAreNotRemembered) {
  for (const int status : {429, 401, 403, 200}) {
    status_ = status;
    EXPECT_EQ(review("Basic a"), status);
  }
}

TEST_F(PullSecretsTest, AListApprovesNothingElse) {
  status_ = 403;
  EXPECT_EQ(review("Basic a", ""), 200);
  EXPECT_EQ(review("Basic a", "manifests/v1?/../../other"), 200) << "what is no manifest's name is checked as a list";
  EXPECT_EQ(review("Basic a"), 403);
}

TEST_F(PullSecretsTest, ASecretThatTheUpstreamRejectsLosesItsApproval) {
  EXPECT_EQ(review("Bearer a"), 200);
  status_ = 401;
  backends_.secrets().drop(upstream(), "Bearer a");
  EXPECT_EQ(review("Bearer a"), 401);
}

TEST_F(PullSecretsTest, ARecordDecidesWhileTheUpstreamCannot) {
  status_ = 501;
  EXPECT_EQ(review(""), 503) << "unknown";
  cached_.set(repository_.str(), CachedFrom{upstream(), true});
  EXPECT_EQ(review(""), 503);
  cached_.set(repository_.str(), CachedFrom{"other.example:443/red/app", false});
  EXPECT_EQ(review(""), 503) << "it was public at another upstream";
  cached_.set(repository_.str(), CachedFrom{upstream(), false});
  EXPECT_EQ(review(""), access::SecretVerdict::kNotNeeded);
  status_ = 200;
  clock_.advance(1min);
  EXPECT_EQ(review(""), 401) << "the upstream has made it private";
}

TEST_F(PullSecretsTest, OnlyTheUpstreamThatARepositoryCameFromOpensIt) {
  cached_.set(repository_.str(), CachedFrom{"other.example:443/red/app", true});
  EXPECT_EQ(review("Basic a"), 403);
  PullSecrets without_passthrough(nullptr, cached_, clock_);
  EXPECT_TRUE(without_passthrough.is_on());
  EXPECT_TRUE(without_passthrough.is_private(repository_.str()));
  EXPECT_FALSE(without_passthrough.is_private("team-a/app"));
}

}  // namespace
}  // namespace kraken::teams

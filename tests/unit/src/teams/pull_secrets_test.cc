#include "src/teams/pull_secrets.h"

#include <gtest/gtest.h>

#include "http/client.h"
#include "http/server.h"
#include "tests/unit/clocks.h"

namespace kraken::teams {
namespace {

using namespace std::chrono_literals;

class PullSecretsTest : public ::testing::Test {
 protected:
  PullSecretsTest() {
    EXPECT_TRUE(server_.listen("127.0.0.1", 0));
    const std::string host = fmt::format("127.0.0.1:{}", server_.port());
    config::NodeConfig config;
    config.registry.mirrors = {"http://" + host};
    config.registry.passthrough = true;
    backends_ = backend::Backends::make(config, client_, pool_);
    repository_ = *backends_.mirror_of(host, Repository::parse("red/app").value()).value();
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
    return router;
  }

  int review(const std::string& secret, const std::string& object = "manifests/v1") {
    return net::block_on(loops_.at(0).executor(), secrets_.review({repository_, object, secret})).value().status;
  }

  kraken::test::SteppedClock clock_;
  std::atomic<int> status_ = 200;
  net::Loops loops_{1};
  net::FilePool pool_{1, 64};
  http::Client client_{pool_};
  http::Server server_{loops_, pool_, routes(), {}, nullptr, "upstream"};
  backend::Backends backends_;
  Repository repository_;
  PullSecrets secrets_{&backends_, clock_};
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
  EXPECT_EQ(review("Basic a", "manifests/v1?/../../other"), 404);
  for (const int status : {429, 401, 403, 200}) {
    status_ = status;
    EXPECT_EQ(review("Basic a"), status);
  }
}

}  // namespace
}  // namespace kraken::teams

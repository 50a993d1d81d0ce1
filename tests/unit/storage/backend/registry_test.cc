// An upstream registry as a backend, played by servers in this process.

#include "storage/backend/registry/registry.h"

#include <gmock/gmock.h>

#include <atomic>
#include <mutex>

#include "http/server.h"
#include "src/core/manifest.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "storage/backend/egress_policy.h"
#include "storage/backend/testfs/testfs.h"

namespace kraken::backend {
namespace {

using ::testing::HasSubstr;

const std::string kLayer = "the layer's bytes";
const std::string kManifest = R"({"schemaVersion":2})";

class RegistryTest : public ::testing::Test {
 protected:
  ~RegistryTest() override {
    if (registry_server_) registry_server_->stop(std::chrono::milliseconds(10));
    if (storage_) storage_->stop(std::chrono::milliseconds(10));
    loops_.stop();
  }

  std::unique_ptr<http::Server> serve(http::Router router) {
    auto server = std::make_unique<http::Server>(loops_, pool_, std::move(router), http::Limits{}, nullptr, "upstream");
    EXPECT_TRUE(server->listen("127.0.0.1", 0));
    return server;
  }
  /// A registry that wants a token, and whose layers lie elsewhere.
  void serve_all(std::string realm_host = "127.0.0.1") {
    http::Router files;
    files.add(http::Method::kGet, "/signed/<digest>", [this](http::Exchange& exchange) {
      logins_at_storage_ += exchange.request().headers.has("Authorization") ? 1 : 0;
      return exchange.reply(200, {}, kLayer);
    });
    storage_ = serve(std::move(files));
    http::Router router;
    router.add(http::Method::kGet, "/token", [this](http::Exchange& exchange) {
      ++tokens_;
      const std::scoped_lock lock(mutex_);
      token_query_ = exchange.request().query_string;
      token_login_ = exchange.request().headers.first("Authorization");
      return exchange.reply(200, {}, R"({"token":"t0k3n","expires_in":300})");
    });
    const auto guarded = [this, realm_host](http::Handler inner) {
      return [this, realm_host, inner = std::move(inner)](http::Exchange& exchange) {
        if (exchange.request().headers.first("Authorization") == "Bearer t0k3n") return inner(exchange);
        return exchange.reply(401,
                              {{"WWW-Authenticate",
                                fmt::format(R"(Bearer realm="http://{}:{}/token",service="a, b")", realm_host, port_)}},
                              "");
      };
    };
    router.add(
        http::Method::kGet, "/v2/<name...>/blobs/<digest>", guarded([this](http::Exchange& exchange) {
          if (exchange.param(1) != Digest::of(kLayer).str()) return exchange.reply(404, {}, "");
          return exchange.reply(
              307, {{"Location", fmt::format("http://127.0.0.1:{}/signed/x?signature=secret", storage_->port())}}, "");
        }));
    const auto manifest = [](http::Exchange& exchange) {
      return exchange.reply(200, {{"Docker-Content-Digest", Digest::of(kManifest).str()}}, kManifest);
    };
    router.add(http::Method::kHead, "/v2/<name...>/manifests/<reference>", guarded(manifest));
    router.add(http::Method::kGet, "/v2/<name...>/manifests/<reference>", guarded(manifest));
    registry_server_ = serve(std::move(router));
    port_ = registry_server_->port();
  }
  /// Lists whose pages are `page(0)`, `page(1)` and so on. An empty page stands for a 404.
  void serve_pages(int count, std::function<std::string(int)> page) {
    const auto handler = [count, page = std::move(page)](http::Exchange& exchange) {
      const std::string query(exchange.request().query_string);
      const int number = query.starts_with("page=") ? std::stoi(query.substr(5)) : 0;
      http::Headers headers;
      if (number + 1 < count) headers.add("Link", fmt::format(R"(</?page={}>; rel="next")", number + 1));
      const std::string body = page(number);
      return exchange.reply(body.empty() ? 404 : 200, std::move(headers), body);
    };
    http::Router router;
    router.add(http::Method::kGet, "/v2/app/tags/list", handler);
    router.add(http::Method::kGet, "/v2/app/referrers/<digest>", handler);
    registry_server_ = serve(std::move(router));
    port_ = registry_server_->port();
  }
  /// Gives every request about a repository to `handler`, and answers /v2/ with `greeting`.
  void serve_with(const http::Handler& handler, int greeting = 200) {
    http::Router router;
    router.add(http::Method::kGet, "/v2/", [=](http::Exchange& exchange) { return exchange.reply(greeting, {}, ""); });
    for (const http::Method method : {http::Method::kHead, http::Method::kGet})
      router.add(method, "/v2/app/<kind>/<name>", handler);
    if (registry_server_) registry_server_->stop(std::chrono::milliseconds(10));
    registry_server_ = serve(std::move(router));
    port_ = registry_server_->port();
  }
  /// The number of names, or the error.
  std::string listed(const std::string& prefix) {
    auto upstream = registry();
    const auto names = run(upstream.names(prefix, "", SIZE_MAX));
    return names ? std::to_string(names->size()) : names.error().to_string();
  }
  Registry registry(std::string username = "") {
    return {client_,
            pool_,
            {.address = {.scheme = "http", .host = "127.0.0.1", .port = port_, .target = "/"},
             .tls = nullptr,
             .credentials = {.fixed = {std::move(username), "pa55w0rd"}}}};
  }
  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }

  net::Loops loops_{2};
  net::FilePool pool_{1, 16};
  http::Client client_{pool_};
  std::unique_ptr<http::Server> registry_server_;
  std::unique_ptr<http::Server> storage_;
  std::atomic<std::uint16_t> port_{0};
  std::atomic<int> tokens_{0};
  std::atomic<int> logins_at_storage_{0};
  std::mutex mutex_;
  std::string token_query_;
  std::string token_login_;
};

TEST_F(RegistryTest, AnonymousPullsAskForOneTokenAndKeepIt) {
  serve_all();
  auto upstream = registry();
  EXPECT_EQ(run(upstream.read_small("library/app/manifests/v1", 100)).value(), Digest::of(kManifest).str());
  EXPECT_EQ(run(upstream.read_small("library/app/blobs/" + Digest::of(kLayer).str(), 100)).value(), kLayer);
  EXPECT_EQ(tokens_, 1);
  EXPECT_EQ(token_query_, "service=a%2C+b&scope=repository%3Alibrary%2Fapp%3Apull");
  EXPECT_EQ(token_login_, "");
}

TEST_F(RegistryTest, ARedirectToStorageGetsNoLogin) {
  serve_all();
  auto upstream = registry();
  EXPECT_EQ(run(upstream.read_small("a/b/blobs/" + Digest::of(kLayer).str(), 100)).value(), kLayer);
  EXPECT_EQ(logins_at_storage_, 0);
}

TEST_F(RegistryTest, AManifestIsFoundByItsDigestToo) {
  serve_all();
  auto upstream = registry();
  EXPECT_EQ(run(upstream.read_small("a/blobs/" + Digest::of(kManifest).str(), 100)).value(), kManifest);
}

TEST_F(RegistryTest, APasswordGoesToTheRegistrysOwnTokenServerAlone) {
  serve_all();
  auto upstream = registry("alice");
  ASSERT_TRUE(run(upstream.read_small("a/manifests/v1", 100)));
  EXPECT_EQ(token_login_, "Basic YWxpY2U6cGE1NXcwcmQ=");
  registry_server_->stop(std::chrono::milliseconds(10));
  tokens_ = 0;
  serve_all("localhost");  // another site, as far as anybody can tell
  auto other = registry("alice");
  const auto refused = run(other.read_small("a/manifests/v1", 100));
  EXPECT_EQ(refused.error().code, Code::kDenied);
  EXPECT_EQ(tokens_, 0);
  EXPECT_THAT(refused.error().detail, HasSubstr("localhost"));
  EXPECT_EQ(refused.error().detail.find("pa55w0rd"), std::string::npos);
}

TEST_F(RegistryTest, APageOfAProxyProvesNoDeletion) {
  for (const int greeting : {200, 404}) {
    http::Router router;
    const http::Headers page{{"Content-Type", "text/html"}};
    router.add(http::Method::kGet, "/v2/",
               [=](http::Exchange& exchange) { return exchange.reply(greeting, page, ""); });
    for (const http::Method method : {http::Method::kHead, http::Method::kGet})
      router.add(method, "/v2/<name...>/manifests/<reference>",
                 [=](http::Exchange& exchange) { return exchange.reply(404, page, ""); });
    if (registry_server_) registry_server_->stop(std::chrono::milliseconds(10));
    registry_server_ = serve(std::move(router));
    port_ = registry_server_->port();
    auto upstream = registry();
    const Error error = run(upstream.read_small("a/manifests/v1", 100)).error();
    EXPECT_EQ(error.code, Code::kNotFound);
    EXPECT_EQ(error.is_refusal(), greeting == 404);
  }
}

TEST_F(RegistryTest, OnlyWhatConcernsTheObjectIsARefusal) {
  struct Row {
    int status = 0, greeting = 0;
    bool is_withheld = false;
  };
  for (const Row& row : {Row{403, 200, true}, Row{412, 200, true}, Row{451, 404, true}, Row{403, 403, false},
                         Row{400, 400, false}, Row{401, 200, false}, Row{404, 200, false}, Row{500, 200, false}}) {
    const std::string body = R"({"errors":[{"code":"DENIED","message":"too\nrisky"}]})";
    serve_with([=](http::Exchange& exchange) { return exchange.reply(row.status, {}, body); }, row.greeting);
    auto upstream = registry();
    for (const std::string& key : {std::string("app/manifests/v1"), "app/blobs/" + Digest::of(kLayer).str()}) {
      const Error error = blamed(run(upstream.read_small(key, 100)).error());
      EXPECT_EQ(error.is_withheld(), row.is_withheld) << error.detail;
      EXPECT_EQ(error.detail.ends_with(": too risky") && row.status != row.greeting, row.is_withheld) << error.detail;
    }
  }
}

TEST_F(RegistryTest, ARefusedHeadOfABlobCostsOneByte) {
  serve_with([](http::Exchange& exchange) {
    if (exchange.request().headers.first("Range") != "bytes=0-0") return exchange.reply(403, {}, "");
    return exchange.reply(206, {{"Content-Range", "bytes 0-0/5000"}}, "x");
  });
  auto upstream = registry();
  EXPECT_EQ(run(upstream.stat("app/blobs/" + Digest::of(kLayer).str())).value().bytes, 5000U);
}

TEST_F(RegistryTest, LackOfCredentialsIsAProblemOnlyWhileNothingIsServed) {
  serve_with([](http::Exchange& exchange) {
    return exchange.reply(exchange.param(1) == "private" ? 401 : 200, {{"WWW-Authenticate", "Basic"}}, "");
  });
  auto upstream = registry();
  EXPECT_TRUE(run(upstream.check_login()));
  EXPECT_FALSE(run(upstream.stat("app/manifests/private")));
  EXPECT_THAT(run(upstream.check_login()).error().detail, HasSubstr("lack of credentials"));
  EXPECT_TRUE(run(upstream.stat("app/manifests/public")));
  EXPECT_FALSE(run(upstream.stat("app/manifests/private")));
  EXPECT_TRUE(run(upstream.check_login()));
}

TEST_F(RegistryTest, ARateLimitIsAProblemUntilSomethingIsServed) {
  serve_with([](http::Exchange& exchange) {
    return exchange.reply(exchange.param(0) == "manifests" ? 429 : 200, {{"Retry-After", "600"}}, "");
  });
  auto upstream = registry();
  EXPECT_FALSE(run(upstream.stat("app/manifests/v1")));
  EXPECT_EQ(run(upstream.check_login()).error().code, Code::kOverloaded);
  EXPECT_TRUE(run(upstream.stat("app/blobs/" + Digest::of(kLayer).str())));
  EXPECT_TRUE(run(upstream.check_login()));
}

TEST_F(RegistryTest, TagsComeInAnyNumberOfPages) {
  serve_pages(1100, [](int page) { return fmt::format(R"({{"tags":["v{}"]}})", page); });
  EXPECT_EQ(listed("app/tags/"), "1100");
}

TEST_F(RegistryTest, ReferrersComeInAnyNumberOfPages) {
  serve_pages(150, [](int page) {
    return fmt::format(R"({{"schemaVersion":2,"manifests":[{{"mediaType":"{}","digest":"{}","size":1}}]}})",
                       media_type::kOciManifest, Digest::of(std::to_string(page)).str());
  });
  EXPECT_EQ(listed("app/referrers/sha256:0/"), "150");
}

TEST_F(RegistryTest, TooManyTagsAreRefusedByTheLimitsName) {
  serve_pages(3, [](int page) {
    std::string body = R"({"tags":[)";
    for (int i = 0; i < 70'000; ++i) body += fmt::format(R"("{}-{}",)", page, i);
    return body + R"("last"]})";
  });
  EXPECT_THAT(listed("app/tags/"), HasSubstr("exceeds the limit of 200000 entries"));
}

TEST_F(RegistryTest, AListThatRepeatsItselfEnds) {
  serve_pages(1'000'000, [](int /*page*/) { return R"({"tags":["v1"]})"; });
  EXPECT_THAT(listed("app/tags/"), HasSubstr("does not end"));
}

TEST_F(RegistryTest, AMissingLaterPageIsNotAMissingList) {
  serve_pages(2, [](int page) { return page == 0 ? R"({"tags":["v1"]})" : ""; });
  auto upstream = registry();
  EXPECT_EQ(run(upstream.names("app/tags/", "", 10)).error().code, Code::kProtocol);
}

TEST_F(RegistryTest, ANestedTagListIsRefused) {
  serve_pages(1,
              [](int /*page*/) { return R"({"tags":)" + std::string(500'000, '[') + std::string(500'000, ']') + "}"; });
  EXPECT_THAT(listed("app/tags/"), HasSubstr("nested more than 72 levels"));
}

TEST_F(RegistryTest, NestedReferrersAreNotAMissingList) {
  serve_pages(1, [](int /*page*/) { return R"({"x":)" + std::string(500, '[') + std::string(500, ']') + "}"; });
  auto upstream = registry();
  EXPECT_EQ(run(upstream.names("app/referrers/sha256:0/", "", 10)).error().code, Code::kProtocol);
}

TEST(LentSecrets, AreBoundedByTheirBytes) {
  const std::string secret(16 << 10, 's');
  const std::size_t count = cache_budget(CacheKind::kLentSecrets) / secret.size() + 1;
  LentSecrets lent;
  for (std::size_t i = 0; i <= count; ++i) {
    lent.lend(std::to_string(i), secret);
    ASSERT_EQ(lent.of("0").size(), 1U) << "a secret that is in use stays";
  }
  EXPECT_TRUE(lent.of("1").empty());
  EXPECT_EQ(lent.of(std::to_string(count)).size(), 1U);
  lent.drop("0", secret);
  EXPECT_TRUE(lent.of("0").empty());
}

TEST_F(RegistryTest, NothingIsWrittenThere) {
  auto upstream = registry();
  EXPECT_EQ(run(upstream.put("a", "b")).error().code, Code::kUnsupported);
  EXPECT_EQ(run(upstream.remove("a")).error().code, Code::kUnsupported);
}

TEST(Challenges, AreReadAsTheyAreWritten) {
  const auto found =
      parse_challenges(R"(Basic realm="a, \"b\"", bearer Realm = "https://x/token" ,service=y, Negotiate)");
  ASSERT_EQ(found.size(), 3U);
  EXPECT_EQ(found[0].scheme, "basic");
  EXPECT_EQ(found[0].value("realm"), R"(a, "b")");
  EXPECT_EQ(found[1].scheme, "bearer");
  EXPECT_EQ(found[1].value("realm"), "https://x/token");
  EXPECT_EQ(found[1].value("service"), "y");
  EXPECT_EQ(found[2].scheme, "negotiate");
  EXPECT_TRUE(parse_challenges("").empty());
  EXPECT_TRUE(parse_challenges("=\"").empty());
  EXPECT_EQ(parse_challenges("Bearer realm=\"never closed").at(0).value("realm"), "");
}

TEST(Outside, NobodyOnTheInternetLeadsIntoAPrivateNetwork) {
  const auto address = [](const char* text) { return boost::asio::ip::make_address(text); };
  for (const char* hidden : {"127.0.0.1", "10.1.2.3", "172.31.0.1", "192.168.1.1", "169.254.1.1", "100.64.0.1",
                             "0.0.0.0", "::1", "fe80::1", "fd00::1", "::ffff:10.0.0.1", "::"}) {
    EXPECT_FALSE(may_lead_to(address("203.0.113.7"), address(hidden))) << hidden;
    EXPECT_TRUE(may_lead_to(address("10.0.0.1"), address(hidden))) << hidden;
  }
  EXPECT_TRUE(may_lead_to(address("203.0.113.7"), address("198.51.100.1")));
  for (const char* open : {"172.32.0.1", "192.0.2.1", "11.0.0.1", "100.128.0.1", "2001:db8::1", "::ffff:192.0.2.1"})
    EXPECT_TRUE(may_lead_to(address("203.0.113.7"), address(open))) << open;
}

TEST(Outside, ASiteIsWhatOneOwnerHasRegistered) {
  EXPECT_TRUE(is_same_site("registry-1.docker.io", "auth.docker.io"));
  EXPECT_TRUE(is_same_site("Registry.Example.com", "registry.example.com."));
  EXPECT_FALSE(is_same_site("registry.example.com", "example.org"));
  EXPECT_FALSE(is_same_site("a.co.uk", "b.co.uk"));
  EXPECT_FALSE(is_same_site("10.0.0.1", "10.0.0.2"));
}

TEST_F(RegistryTest, EveryPermittedAddressIsDialled) {
  serve_all();
  http::ClientRequest request;
  request.host = "localhost";
  request.port = port_;
  request.target = "/token";
  ASSERT_TRUE(run(restrict_egress(client_, "127.0.0.1", request)));
  request.addresses.insert(request.addresses.begin(), boost::asio::ip::make_address("127.0.0.2"));
  EXPECT_EQ(run(client_.send(request)).value().status, 200);
}

TEST_F(RegistryTest, UberKrakensTestfsListsWholeKeys) {
  http::Router router;
  router.add(http::Method::kGet, "/list/<folder>", [](http::Exchange& exchange) {
    if (exchange.param(0) == "tags") return exchange.reply(200, {}, R"(["tags/v1/link", "tags/v2/link"])");
    return exchange.reply(500, {}, "walk: lstat /data/none: no such file or directory");
  });
  storage_ = serve(std::move(router));
  TestFs testfs(HttpService(client_, {"127.0.0.1", storage_->port()}));
  EXPECT_THAT(run(testfs.names("tags/", "", 10)).value(), ::testing::ElementsAre("v1", "v2"));
  EXPECT_THAT(run(testfs.names("none/", "", 10)).value(), ::testing::IsEmpty());
}

}  // namespace
}  // namespace kraken::backend

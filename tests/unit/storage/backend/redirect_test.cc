// Where a backend follows its service, and what it takes along. Both are played by servers in this process.

#include "storage/backend/redirect.h"

#include <gmock/gmock.h>

#include "http/server.h"
#include "http/url.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "src/net/tls.h"
#include "storage/backend/egress_policy.h"
#include "tests/unit/src/net/tls_server.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using ::testing::Not;

class RedirectTest : public ::testing::Test {
 protected:
  RedirectTest() : one_(serve()), other_(serve()) {}
  ~RedirectTest() override {
    one_->stop(10ms);
    other_->stop(10ms);
    loops_.stop();
  }

  /// Answers /to?<location> with a redirect there, and /login with the login that came.
  std::unique_ptr<http::Server> serve() {
    http::Router router;
    router.add(http::Method::kGet, "/to", [](http::Exchange& exchange) {
      const std::string location = http::query_unescape(exchange.request().query_string).value();
      return exchange.reply(302, {{"Location", location}}, "it is elsewhere");
    });
    router.add(http::Method::kGet, "/login", [](http::Exchange& exchange) {
      return exchange.reply(200, {}, "login: " + std::string(exchange.request().headers.first("Authorization")));
    });
    auto server = std::make_unique<http::Server>(loops_, pool_, std::move(router), http::Limits{}, nullptr, "redirect");
    EXPECT_TRUE(server->listen("127.0.0.1", 0));
    return server;
  }
  static std::string at(const http::Server& server, const std::string& target) {
    return fmt::format("http://127.0.0.1:{}{}", server.port(), target);
  }
  static std::string to(const std::string& location) { return "/to?" + http::query_escape(location); }

  http::ClientRequest request(const std::string& address) {
    const http::Url url = http::parse_url(address).value();
    http::ClientRequest request;
    request.host = url.host;
    request.port = url.port;
    request.target = url.target;
    request.headers.set("Authorization", "Basic secret");
    return request;
  }
  Result<std::string> fetch(http::ClientRequest request) {
    const auto all = [](http::Client& client, http::ClientRequest asked) -> net::Task<std::string> {
      KR_CO_TRY(auto first, co_await client.send(asked));
      KR_CO_TRY(auto last, co_await follow(client, asked, std::move(first), {}));
      co_return co_await last.read_all(1000);
    };
    return net::block_on(loops_.at(0).executor(), all(client_, std::move(request)));
  }

  net::Loops loops_{1};
  net::FilePool pool_{1, 16};
  http::Client client_{pool_};
  const std::unique_ptr<http::Server> one_;
  const std::unique_ptr<http::Server> other_;
};

TEST_F(RedirectTest, ALoginStaysWithTheHostAndPortThatItIsFor) {
  EXPECT_EQ(fetch(request(at(*one_, to("/login")))).value(), "login: Basic secret");
  EXPECT_EQ(fetch(request(at(*one_, to(at(*other_, "/login"))))).value(), "login: ");
  const std::string there_and_back = to(at(*other_, to(at(*one_, "/login"))));
  EXPECT_EQ(fetch(request(at(*one_, there_and_back))).value(), "login: ");
}

TEST_F(RedirectTest, FiveInARowAreFollowedAndNoSixth) {
  std::string target = "/login";
  for (int hops = 1; hops <= 5; ++hops) target = to(target);
  EXPECT_TRUE(fetch(request(at(*one_, target))));
  const Error error = fetch(request(at(*one_, to(target)))).error();
  EXPECT_EQ(error.code, Code::kProtocol);
  EXPECT_THAT(error.detail, HasSubstr("too many redirects"));
}

TEST_F(RedirectTest, WhatIsNoAddressIsNotRepeated) {
  for (const char* location : {"ftp://127.0.0.1/secret", "http://user:secret@127.0.0.1/", "http://h:port/secret"}) {
    const auto fetched = fetch(request(at(*one_, to(location))));
    ASSERT_FALSE(fetched) << location;
    EXPECT_THAT(fetched.error().detail, Not(HasSubstr("secret")));
  }
}

TEST_F(RedirectTest, NobodyLeadsFromHttpsToHttp) {
  const net::test::Certificate certificate("IP:127.0.0.1");
  const kraken::test::TemporaryFolder folder;
  certificate.write(folder.path() / "ca.pem");
  const net::test::TlsServer server(certificate, [&](SSL* ssl) {
    net::test::TlsServer::read_until(ssl, "\r\n\r\n");
    const std::string location = at(*one_, "/login");
    net::test::TlsServer::write(
        ssl, fmt::format("HTTP/1.1 302 Found\r\nLocation: {}\r\nContent-Length: 0\r\n\r\n", location));
  });
  auto asked = request(fmt::format("https://127.0.0.1:{}/", server.port()));
  net::TlsOptions tls;
  tls.ca_file = folder.path() / "ca.pem";
  asked.tls = net::TlsClient::make(tls).value();
  EXPECT_EQ(fetch(std::move(asked)).error().code, Code::kDenied);
}

// 192.0.2.1 is an address for documentation. It is compared, and nobody is dialled.
TEST_F(RedirectTest, IntoAPrivateNetworkOnlyFromThereOrWhereTheListHasIt) {
  const auto leads = [this](const char* from, const char* host, const std::vector<std::string>& allowed) {
    const auto list = config::HostList::parse(allowed).value();
    http::ClientRequest request;
    request.host = host;
    const auto permitted = net::block_on(loops_.at(0).executor(), restrict_egress(client_, from, request, list));
    return permitted ? request.addresses.front().to_string() : permitted.error().detail;
  };
  EXPECT_THAT(leads("192.0.2.1", "10.1.2.3", {}), HasSubstr("add it to `allow_redirect`"));
  EXPECT_EQ(leads("192.0.2.1", "10.1.2.3", {"10.1.0.0/16"}), "10.1.2.3");
  EXPECT_EQ(leads("192.0.2.1", "10.1.2.3", {"other", "10.1.2.3"}), "10.1.2.3");
  EXPECT_THAT(leads("192.0.2.1", "127.0.0.1", {"10.0.0.0/8"}), HasSubstr("add it to `allow_redirect`"));
  EXPECT_EQ(leads("192.0.2.1", "localhost", {"LOCALHOST"}).substr(0, 1),
            leads("127.0.0.1", "localhost", {}).substr(0, 1));
  EXPECT_EQ(leads("10.0.0.1", "10.1.2.3", {}), "10.1.2.3");
  EXPECT_EQ(leads("192.0.2.1", "198.51.100.1", {}), "198.51.100.1");
}

}  // namespace
}  // namespace kraken::backend

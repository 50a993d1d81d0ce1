#include "http/browsers.h"

#include <gtest/gtest.h>

#include "config/host.h"
#include "http/errors.h"
#include "tests/unit/src/net/authority.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::http {
namespace {

class BrowsersTest : public ::testing::Test {
 protected:
  BrowsersTest() { names_.set_listed({"Registry.Example:5000", "10.0.0.1:5000"}); }

  static RequestHead sent(Headers headers, Action action = Action::kShow, std::string_view path = "/status") {
    RequestHead head;
    head.method = Method::kGet;
    head.route.action = action;
    head.route.path = path;
    head.way.peer = "127.0.0.1";
    head.headers = std::move(headers);
    if (!head.headers.has("Host")) head.headers.set("Host", "localhost:14002");
    return head;
  }

  bool admits(const RequestHead& head, bool goes_by_address = true) const {
    const Rule site = cross_site_rule([](const Route& route) { return route.path == "/console"; });
    const Rule name = own_name_rule({names_, config::HostList::parse({"192.0.2.7"}).value(),
                                     [goes_by_address](const Operation&) { return goes_by_address; }});
    return !site.applies(head) && !name.applies(head);
  }

  std::shared_ptr<const net::Certificates> certified() const {
    net::test::Authority authority(folder_.path());
    authority.sign("node", {"certified.example"});
    return authority.open();
  }

  const kraken::test::TemporaryFolder folder_;
  const std::shared_ptr<const net::Certificates> certificates_ = certified();
  OwnNames names_{*certificates_, {"bound.example"}};
};

TEST_F(BrowsersTest, AnOriginMustBeTheRequestsOwnHost) {
  const struct {
    const char *origin, *host;
    bool is_admitted;
  } rows[] = {
      {"http://localhost:14002", "localhost:14002", true},
      {"https://registry.example", "Registry.Example:443", true},
      {"http://[::1]:5000", "[::1]:5000", true},
      {"http://localhost:8080", "localhost:14002", false},
      {"http://registry.example", "registry.example:443", false},
      {"http://page.example", "localhost:14002", false},
      {"chrome-extension://localhost", "localhost", false},
      {"null", "localhost", false},
      {"", "localhost", false},
  };
  for (const auto& row : rows)
    EXPECT_EQ(admits(sent({{"Origin", row.origin}, {"Host", row.host}}), false), row.is_admitted) << row.origin;
}

TEST_F(BrowsersTest, AnotherSiteMayOnlyLinkToAPage) {
  for (const char* site : {"same-origin", "none"}) EXPECT_TRUE(admits(sent({{"Sec-Fetch-Site", site}}))) << site;
  for (const char* site : {"cross-site", "same-site"}) {
    const Headers link{{"Sec-Fetch-Site", site}, {"Sec-Fetch-Mode", "navigate"}};
    EXPECT_TRUE(admits(sent(link, Action::kShow, "/console")));
    EXPECT_FALSE(admits(sent(link, Action::kPrefetch, "/preload")));
    EXPECT_FALSE(admits(sent({{"Sec-Fetch-Site", site}, {"Sec-Fetch-Mode", "no-cors"}}, Action::kShow, "/console")));
    RequestHead form = sent(link, Action::kShow, "/console");
    form.method = Method::kPost;
    EXPECT_FALSE(admits(form));
  }
}

TEST_F(BrowsersTest, ABrowserThatDoesNotTellItsSiteMayNotPreload) {
  const Headers browser{{"User-Agent", "Mozilla/5.0"}, {"Host", "0.0.0.0:16002"}};
  EXPECT_FALSE(admits(sent(browser, Action::kPrefetch)));
  EXPECT_TRUE(admits(sent(browser)));
  EXPECT_TRUE(admits(sent({{"User-Agent", "curl/8"}, {"Host", "0.0.0.0:16002"}}, Action::kPrefetch)));
}

TEST_F(BrowsersTest, AnAddressCountsOnlyUnderAnOwnName) {
  const std::string hostname = config::host_identity().hostname;
  for (const char* own :
       {"10.9.9.9", "10.9.9.9:80", "[::1]", "[::ffff:127.0.0.1]:16000", "LOCALHOST.:1", "a.localhost:5000", "kraken",
        "kraken-agent", "registry.example:16000", "bound.example", "certified.example", hostname.c_str()})
    EXPECT_TRUE(admits(sent({{"Host", own}}))) << own;
  const std::string lookalike = hostname + ".page.example";
  for (const char* foreign : {"page.example:16000", "page", "localhost.page.example", "pagelocalhost",
                              "127.0.0.1.page.example", "a.registry.example", ":80", lookalike.c_str()}) {
    EXPECT_FALSE(admits(sent({{"Host", foreign}}))) << foreign;
    EXPECT_TRUE(admits(sent({{"Host", foreign}}), false)) << foreign;
  }
  EXPECT_EQ(names_.listed(), std::vector<std::string>{"registry.example"});
  names_.set_listed({});
  EXPECT_FALSE(admits(sent({{"Host", "registry.example"}})));
}

TEST_F(BrowsersTest, OnlyWhatAPageCannotForgeExcusesAForeignName) {
  const RequestHead page = sent({{"Host", "page.example"}});
  for (const char* header : {"Authorization", "X-Forwarded-For", "X-Forwarded-Host", kTimeoutHeader}) {
    RequestHead forged = page;
    forged.headers.set(header, "1");
    EXPECT_FALSE(admits(forged)) << header;
  }
  RequestHead probe = page, with_certificate = page, proxied = page;
  probe.route.need = Need::nothing();
  with_certificate.way.is_certified = true;
  proxied.way.peer = "192.0.2.7";
  EXPECT_TRUE(admits(probe));
  EXPECT_TRUE(admits(with_certificate));
  EXPECT_TRUE(admits(proxied));
}

TEST(QualifiedNames, ComeFromTheHostsOwnLineAndTheSearchDomains) {
  const char* const hosts =
      "127.0.0.1 localhost\n127.0.1.1 App1.corp.example app1 # app1.no\n0.0.0.0 app1.ads.example\n";
  const std::set<std::string> expected{"app1", "app1.a.example", "app1.b.example", "app1.corp.example", "app1.local"};
  EXPECT_EQ(qualified_names("app1", hosts, "nameserver 10.0.0.2\n\nsearch a.example b.example.\n"), expected);
}

}  // namespace
}  // namespace kraken::http

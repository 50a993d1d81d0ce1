// Which proxy a request would take. Nothing is dialled; tests/process/services has a real proxy.

#include "http/proxy.h"

#include <gtest/gtest.h>

#include <map>

#include "http/client.h"
#include "src/net/file_pool.h"

namespace kraken::http {
namespace {

Proxies proxies_of(const std::map<std::string, std::string>& variables) {
  return Proxies([&](const std::string& name) {
    return variables.contains(name) ? std::optional(variables.at(name)) : std::nullopt;
  });
}

TEST(Proxies, NoProxyHasSuffixesNetworksAndPorts) {
  const auto proxies =
      proxies_of({{"https_proxy", "proxy.test:3128"},
                  {"NO_PROXY", "Corp.test, .sub.test,*.star.test,10.0.0.0/8,fd00::/8,a.test:443,b.test:80,,1/x"}});
  for (const char* host : {"corp.test", "A.corp.test.", "a.sub.test", "a.star.test", "10.1.2.3", "fd00::1", "a.test",
                           "localhost", "127.9.9.9", "::1", "169.254.1.1"})
    EXPECT_FALSE(proxies.route(true, host, 443).value()) << host;
  for (const char* host : {"notcorp.test", "sub.test", "192.0.2.1", "b.test"})
    EXPECT_TRUE(proxies.route(true, host, 443).value()) << host;
  EXPECT_FALSE(proxies.route(false, "other.test", 80).value());
  EXPECT_FALSE(proxies_of({{"HTTPS_PROXY", "proxy.test"}, {"no_proxy", "*"}}).route(true, "a.test", 443).value());
}

TEST(Proxies, AnUnsupportedProxyIsNeverBypassed) {
  const auto route = proxies_of({{"HTTPS_PROXY", "socks5://user:hidden@proxy.test"}}).route(true, "a.test", 443);
  ASSERT_FALSE(route);
  EXPECT_EQ(route.error().detail, "HTTPS_PROXY must have the form http://[user:password@]host:port");
}

TEST(Proxies, ClusterAndMetadataRequestsAreDirect) {
  net::FilePool files(1, 1);
  const Client outside(files, {.proxies = std::make_shared<Proxies>(proxies_of({{"HTTP_PROXY", "proxy.test"}}))});
  ClientRequest request;
  request.host = "a.test";
  EXPECT_TRUE(outside.is_proxied(request));
  EXPECT_EQ(ClientLimits().proxies, nullptr);
  request.bypasses_proxy = true;
  EXPECT_FALSE(outside.is_proxied(request));
}

}  // namespace
}  // namespace kraken::http

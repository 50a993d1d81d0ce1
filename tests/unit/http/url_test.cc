#include "http/url.h"

#include <gtest/gtest.h>

#include "http/errors.h"
#include "http/headers.h"

namespace kraken::http {
namespace {

// The vectors of Go's net/url that stock Kraken's URLs rest on.
TEST(Url, EscapesAsGoDoes) {
  EXPECT_EQ("a%2Fb:c%20d+e%25", path_escape("a/b:c d+e%"));
  EXPECT_EQ("ns%2Fimg%3Atag", query_escape("ns/img:tag"));
  EXPECT_EQ("a+b%26c~-_.", query_escape("a b&c~-_."));
  EXPECT_EQ("%00%FF", path_escape(std::string_view("\0\xff", 2)));
  EXPECT_EQ("$&+=:@%3B%2C%3F", path_escape("$&+=:@;,?"));
  EXPECT_EQ("/a:b//c%20d", segments_escape("/a:b//c d"));
  EXPECT_EQ("a%20%2B%3A/~", strict_escape("a +:/~", "/"));
}

TEST(Url, UnescapesWhatItEscaped) {
  std::string all;
  for (int c = 0; c < 256; ++c) all += static_cast<char>(c);
  EXPECT_EQ(all, path_unescape(path_escape(all)));
  EXPECT_EQ(all, query_unescape(query_escape(all)));
  for (const auto* bad : {"%", "a%1", "%zz", "%%41"}) EXPECT_FALSE(path_unescape(bad)) << bad;
  EXPECT_EQ(path_unescape("%41%4z1").error().detail, "invalid URL escape \"%4z\"");
}

TEST(Url, AParameterIsDecodedAgainIfAnEscapeIsLeft) {
  EXPECT_EQ("test/alpine:latest", unescape_param("test%2Falpine:latest"));
  EXPECT_EQ("test/alpine:latest", unescape_param("test%252Falpine%253Alatest"));
  EXPECT_EQ("100%", unescape_param("100%25"));
  EXPECT_EQ("a+b", unescape_param("a+b"));
  EXPECT_FALSE(unescape_param("%zz"));
}

TEST(Url, QueriesAreDecoded) {
  RequestHead head;
  head.query_string = "a=1&b=x%2Fy+z&c&a=2&bad=%zz&=e";
  EXPECT_EQ("1", head.query("a"));
  EXPECT_EQ("x/y z", head.query("b"));
  EXPECT_EQ("", head.query("c"));
  EXPECT_EQ(std::nullopt, head.query("bad"));
  EXPECT_EQ(std::nullopt, head.query("d"));
}

TEST(Url, IsTakenApart) {
  auto url = parse_url("http://127.0.0.1:15002/a/b?c=d");
  ASSERT_TRUE(url);
  EXPECT_EQ("127.0.0.1", url->host);
  EXPECT_EQ(15002, url->port);
  EXPECT_EQ("/a/b?c=d", url->target);
  EXPECT_EQ("/", parse_url("http://host")->target);
  EXPECT_EQ(80, parse_url("http://host")->port);
  EXPECT_EQ(443, parse_url("https://host/")->port);
  EXPECT_EQ("/?x", parse_url("http://host?x")->target);
  EXPECT_EQ("::1", parse_url("http://[::1]:8/x")->host);
  EXPECT_EQ(8, parse_url("http://[::1]:8/x")->port);
  for (const auto* bad : {"host/a", "ftp://host/", "http://", "http://h:99999/", "http://u:p@h/", "http://h:x/"})
    EXPECT_FALSE(parse_url(bad)) << bad;
}

TEST(Url, ALocationMayBeWholeOrWhatDiffers) {
  const Url base = parse_url("https://host:8443/a/b/c?d=e").value();
  const auto leads = [&](std::string_view reference) {
    const auto url = resolve(base, reference);
    return url ? fmt::format("{}://{}:{}{}", url->scheme, url->host, url->port, url->target) : url.error().detail;
  };
  EXPECT_EQ("http://other:80/x?y", leads("http://other/x?y#z"));
  EXPECT_EQ("https://other:443/x", leads("//other/x"));
  EXPECT_EQ("https://host:8443/x?to=http://y/../z", leads("/x?to=http://y/../z"));
  EXPECT_EQ("https://host:8443/a/b/x", leads("x"));
  EXPECT_EQ("https://host:8443/a/x?y", leads("./../x?y"));
  EXPECT_EQ("https://host:8443/x/", leads("../../../../x/y/.."));
  EXPECT_EQ("https://host:8443/a/b/c?x", leads("?x"));
  EXPECT_EQ("https://host:8443/a/b/c?d=e", leads("#x"));
  for (const auto* bad : {"ftp://host/", "http://u:p@host/", "//", "http://host:x/"}) EXPECT_FALSE(resolve(base, bad)) << bad;
}

TEST(Headers, LinesOfOneNameAreJoined) {
  Headers headers{{"Accept", "a"}, {"X", "1"}, {"ACCEPT", "b, c"}};
  EXPECT_EQ("a, b, c", headers.get("accept"));
  EXPECT_EQ("a", headers.first("accept"));
  EXPECT_EQ(std::nullopt, headers.get("none"));
  headers.set("Accept", "d");
  EXPECT_EQ("d", headers.get("Accept"));
  EXPECT_EQ(2u, headers.size());
}

TEST(Errors, EveryCodeHasAStatusAndTheServersOwnComeBack) {
  for (int code = 0; code <= 21; ++code) {
    const int status = status_of(static_cast<Code>(code));
    EXPECT_GE(status, 200) << code;
    EXPECT_NE("Unknown", reason_of(status)) << code;
  }
  for (const auto code : {Code::kNotFound, Code::kConflict, Code::kOverloaded, Code::kUnavailable,
                          Code::kOutcomeUnknown, Code::kDiskFull, Code::kTooLarge, Code::kRangeNotSatisfiable,
                          Code::kInvalidArgument, Code::kPending, Code::kDenied, Code::kUnsupported})
    EXPECT_EQ(code, code_of(status_of(code)));
}

TEST(Url, ANameMayBeginLikeAnAddress) {
  const Url base = parse_url("https://host/").value();
  for (const std::string host : {"10.0.0.1", "10.0.0.1.example.com", "10.0.0.1x", "123456789012.example.com", "_a"}) {
    EXPECT_EQ(host, parse_url("http://" + host + ":5000/x").value().host);
    EXPECT_EQ(host, resolve(base, "//" + host + ":5000").value().host);
  }
}

TEST(Url, NoReferenceResolvesToAnUnsafeRequestLine) {
  const Url base = parse_url("https://host/a/b?c").value();
  const std::vector<std::string> parts{"", "http://", "//", "/", "..", ":", "[", "]", "::1", "v1.a", "%", "%41", "@", "?", "#", " ", "\n", "1.2.3.4", "99999"};
  for (std::size_t choice = 0; choice < 19 * 19 * 19 * 19; ++choice) {
    std::string text;
    for (std::size_t left = choice; left > 0; left /= parts.size()) text += parts[left % parts.size()];
    const auto url = resolve(base, text);
    if (!url) continue;
    ASSERT_TRUE(url->target.starts_with('/') && !url->host.empty()) << text;
    ASSERT_EQ((url->host + url->target).find_first_of(" \n#"), std::string::npos) << text;
  }
}

TEST(Url, EscapesAreKeptAndControlCharactersRejected) {
  const Url base = parse_url("HTTPS://host/a%7eb//c?s=%2f+[1]|").value();
  EXPECT_EQ("/a%7eb//c?s=%2f+%5B1%5D%7C", base.target);
  EXPECT_EQ("/x%3a//y?z=%7e", resolve(base, "/x%3a//y?z=%7e")->target);
  for (const auto* bad : {"http://h/a\r\nb: c", "http://a b/", "http://h/%zz?hidden", "http://h%00/", "http://[::1/", "http://u:hidden@h:x/"}) {
    const auto url = parse_url(bad);
    ASSERT_FALSE(url) << bad;
    EXPECT_FALSE(url.error().detail.contains("hidden"));
  }
}

}  // namespace
}  // namespace kraken::http

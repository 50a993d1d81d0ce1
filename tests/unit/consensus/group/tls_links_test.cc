// Who is believed to be which node, with certificates and without.

#include "consensus/group/runtime/tls_links.h"

#include <gmock/gmock.h>

#include "src/net/dial.h"
#include "src/net/listen.h"
#include "src/net/loop.h"
#include "src/net/scope.h"
#include "tests/unit/src/net/agents_authority.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::group {
namespace {

using ::testing::HasSubstr;
using Own = std::shared_ptr<const net::Certificates>;

constexpr Duration kLong = std::chrono::seconds(20);

class TlsLinksTest : public ::testing::Test {
 protected:
  struct Met {
    std::string dialled;    // the error of the one who dialled, or "tls", "plain"
    std::string objection;  // of the one who was dialled to its being "a"
  };

  /// One with `a` dials the node "b" and meets one with `b`.
  Met meet(const Own& a, const Own& b) {
    Met met;
    net::Acceptor acceptor = net::listen("127.0.0.1", 0).value();
    net::Scope scope(loop_.executor());
    scope.spawn("answer", answer(&acceptor, b, &met));
    const Member to{.label = "b", .host = "127.0.0.1", .port = acceptor.port()};
    met.dialled = net::block_on(loop_.executor(), greet(a, to)).value();
    scope.stop_and_wait(kLong);
    return met;
  }

  /// One with `a` dials the node "b", where one with `there` answers.
  Error refused(const Own& a, const Own& there) {
    net::Acceptor acceptor = net::listen("127.0.0.1", 0).value();
    net::Scope scope(loop_.executor());
    static constexpr auto kAnswer = [](net::Acceptor* at, net::Executor loop, Own own) -> net::Task<void> {
      KR_CO_TRY(net::Socket socket, co_await at->accept(loop));
      net::Stream stream(std::move(socket));
      co_return co_await begin_tls(own.get(), stream);
    };
    scope.spawn("answer", kAnswer(&acceptor, loop_.executor(), there));
    const Member to{.label = "b", .host = "127.0.0.1", .port = acceptor.port()};
    const auto dialled = net::block_on(loop_.executor(), dial(a.get(), to, kLong));
    scope.stop_and_wait(kLong);
    EXPECT_FALSE(dialled);
    return dialled ? Error{} : dialled.error();
  }

  net::Loop loop_;
  const kraken::test::TemporaryFolder folder_;
  net::test::Authority authority_{folder_.path()};

 private:
  net::Task<void> answer(net::Acceptor* acceptor, Own own, Met* met) {
    for (;;) {  // one that is refused may come again without TLS
      KR_CO_TRY(net::Socket socket, co_await acceptor->accept(loop_.executor()));
      net::Stream stream(std::move(socket));
      if (const auto begun = co_await begin_tls(own.get(), stream); !begun) continue;
      std::string hello(1, '\0');
      if (const auto read = co_await net::read_some(stream, hello); !read || hello != "K") continue;
      met->objection = objection_to(own.get(), stream, "a");
      co_return co_await net::write_all(stream, "N");
    }
  }
  static net::Task<std::string> greet(Own own, Member to) {
    auto dialled = co_await dial(own.get(), to, kLong);
    if (!dialled) co_return dialled.error().to_string();
    KR_CO_CHECK(co_await net::write_all(*dialled, "K"));
    std::string answer(1, '\0');
    KR_CO_CHECK(co_await net::read_some(*dialled, answer));
    co_return std::string(dialled->has_tls() ? "tls" : "plain");
  }
};

TEST_F(TlsLinksTest, NodesKnowEachOtherByTheirCertificates) {
  const Own a = authority_.certify("a");
  const Own b = authority_.certify("b");
  const Met met = meet(a, b);
  EXPECT_EQ(met.dialled, "tls");
  EXPECT_EQ(met.objection, "");
  EXPECT_THAT(meet(b, b).objection,
              HasSubstr("its certificate identifies \"kraken://test/node/b\", expected kraken://test/node/a"));
}

TEST_F(TlsLinksTest, AnotherNodeWhereOneIsDialledIsRefused) {
  const Own a = authority_.certify("a");
  const Error error = refused(a, authority_.certify("c"));
  EXPECT_EQ(error.code, Code::kDenied);
  EXPECT_THAT(error.detail, testing::ContainsRegex("cannot authenticate [^ ]+ as b:"));
}

TEST_F(TlsLinksTest, TheAuthorityForAgentsMakesNoNodes) {
  const Own b = authority_.certify("b");
  const net::test::AgentsAuthority agents(authority_);
  const net::TlsFiles node = authority_.sign("node", {"127.0.0.1"}, system_clock().wall(), "a");
  ASSERT_EQ(meet(authority_.open(), b).objection, "");
  authority_.write("node.crt", agents.sign_instead(node.certificate));
  EXPECT_EQ(meet(authority_.open(), b).objection, "it presented no valid certificate");
  EXPECT_THAT(refused(b, authority_.open()).detail, HasSubstr("unsuitable certificate purpose"));
}

TEST_F(TlsLinksTest, PlainLinksAreForThoseWhoAllowThem) {
  const Own strict = authority_.certify("b");
  const Own lenient = authority_.certify("b", true);
  EXPECT_THAT(meet(nullptr, strict).objection, HasSubstr("without TLS"));
  EXPECT_EQ(meet(nullptr, lenient).objection, "");
  EXPECT_EQ(meet(nullptr, nullptr).dialled, "plain");
  EXPECT_EQ(meet(authority_.certify("a", true), nullptr).dialled, "plain");  // with a node of a release before TLS
}

}  // namespace
}  // namespace kraken::group

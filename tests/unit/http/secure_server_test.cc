// The server with a certificate: both languages on one port, and who may write.

#include <fcntl.h>
#include <gmock/gmock.h>

#include "http/client.h"
#include "src/net/certificates.h"
#include "tests/unit/http/http_fixture.h"
#include "tests/unit/src/net/authority.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::http {
namespace {

using ::testing::HasSubstr;

class SecureServerTest : public ServerTest {
 protected:
  ~SecureServerTest() override { server.reset(); }

  void serve_securely(bool certifies_writers, bool takes_plain = false) {
    authority_.sign("node", {"127.0.0.1"});
    config::Tls tls;
    tls.dir = authority_.folder();
    tls.server.disabled = takes_plain;
    certificates_ = net::Certificates::open(tls, "node").value();
    router.add(Method::kGet, "/", answering(200, "hello"));
    router.add(Method::kPost, "/", answering(200, "done"));
    server = std::make_unique<Server>(loops, pool, std::move(router), Limits{}, nullptr, "test",
                                      Security{.certificates = certificates_, .certifies_writers = certifies_writers});
    ASSERT_TRUE(server->listen("127.0.0.1", 0));
  }

  std::shared_ptr<const net::TlsClient> client_with(net::TlsFiles files) {
    files.authorities = {authority_.files.certificate};
    return net::TlsClient::make(files, false, {}).value();
  }

  struct Reply {
    int status = 0;
    std::string body;
  };
  Result<Reply> ask(std::shared_ptr<const net::TlsClient> tls, Method method = Method::kGet, Headers headers = {}) {
    ClientRequest request{.method = method,
                          .host = "127.0.0.1",
                          .port = port(),
                          .tls = std::move(tls),
                          .target = "/",
                          .headers = std::move(headers),
                          .body = {}};
    return net::block_on(loops.at(0).executor(), send(client_, std::move(request)));
  }

  const kraken::test::TemporaryFolder folder_;
  net::test::Authority authority_{folder_.path()};
  std::shared_ptr<const net::Certificates> certificates_;
  Client client_{pool};

 private:
  static net::Task<Reply> send(Client& client, ClientRequest request) {
    KR_CO_TRY(auto response, co_await client.send(std::move(request)));
    KR_CO_TRY(auto body, co_await response.read_all(64 << 20));
    co_return Reply{response.status, std::move(body)};
  }
};

TEST_F(SecureServerTest, OnePortSpeaksBothLanguages) {
  serve_securely(false);
  const auto tls = client_with({});
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(ask(tls)->body, "hello");
    EXPECT_EQ(ask(nullptr)->body, "hello");
  }
}

TEST_F(SecureServerTest, AFileArrivesWholeAtASlowReader) {
  std::string content(8'000'001, 'a');
  for (std::size_t i = 0; i < content.size(); i += 4099) content[i] = static_cast<char>('b' + i % 20);
  ASSERT_TRUE(file::replace(folder_.path() / "file", content));
  const UniqueFd fd = file::open(folder_.path() / "file", O_RDONLY).value();
  static constexpr auto kReply = [](Exchange* exchange, int from, std::size_t length) -> net::Task<void> {
    co_return co_await exchange->reply_file(200, {}, from, 1, length);
  };
  router.add(Method::kGet, "/file",
             [&](Exchange& exchange) { return kReply(&exchange, fd.get(), content.size() - 1); });
  serve_securely(false);
  static constexpr auto kRead = [](Client* client, ClientRequest request) -> net::Task<std::string> {
    KR_CO_TRY(auto response, co_await client->send(std::move(request)));
    std::string out;
    std::vector<char> piece(700'001);
    std::size_t pause_at = 0;
    for (std::size_t n = 1; n > 0; out.append(piece.data(), n)) {
      if (out.size() >= pause_at) {  // so that the server has to wait
        KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(50)));
        pause_at += 2'000'000;
      }
      KR_CO_TRY(n, co_await response.read(piece));
    }
    co_return out;
  };
  ClientRequest request{
      .host = "127.0.0.1", .port = port(), .tls = client_with({}), .target = "/file", .headers = {}, .body = {}};
  const auto received = net::block_on(loops.at(1).executor(), kRead(&client_, std::move(request)));
  ASSERT_TRUE(received) << received.error().to_string();
  EXPECT_TRUE(*received == content.substr(1));
}

TEST_F(SecureServerTest, AWriterShowsACertificateThatIsGood) {
  serve_securely(true);
  const Headers passed_on{{"X-Forwarded-For", "10.0.0.9"}};  // or this machine would be known by its address
  const auto good = client_with(authority_.sign("client", {}));
  const auto expired = client_with(authority_.sign("client", {}, system_clock().wall() - std::chrono::hours(3)));
  net::test::Authority stranger(folder_.path(), "stranger");
  EXPECT_EQ(ask(good, Method::kPost, passed_on)->body, "done");
  for (const auto& tls : {client_with({}), expired, client_with(stranger.sign("client", {}))}) {
    EXPECT_EQ(ask(tls)->status, 200);
    const auto refused = ask(tls, Method::kPost, passed_on);
    EXPECT_EQ(refused->status, 403);
    EXPECT_THAT(refused->body, HasSubstr("requires a valid client certificate"));
  }
  EXPECT_EQ(ask(client_with({}), Method::kPost)->status, 200);
  EXPECT_EQ(ask(nullptr, Method::kPost)->status, 200);
}

TEST_F(SecureServerTest, WhoComesPlainFromElsewhereIsToldOfTls) {
  serve_securely(true);
  const Security strict{.certificates = certificates_, .certifies_writers = true};
  RequestHead head;
  head.method = Method::kGet;
  head.way.peer = "10.0.0.9";
  head.headers.add("Host", "10.0.0.1:15000");
  EXPECT_EQ(admit(head, strict).error().detail, "this port speaks TLS: use https://10.0.0.1:15000");
  head.route.action = Action::kProbe;
  EXPECT_TRUE(admit(head, strict));
  head.method = Method::kPost;
  head.way.is_secure = head.way.has_tls = true;
  head.route.action = Action::kEnroll;
  EXPECT_TRUE(admit(head, strict)) << "who comes there has no certificate yet";
  head.route.action = Action::kStartUpload;
  EXPECT_EQ(admit(head, strict).error().code, Code::kDenied);
  for (const Api api : {Api::kOci, Api::kHub, Api::kAdministration}) {
    head.route.api = api;
    EXPECT_TRUE(admit(head, strict));
  }
}

TEST_F(SecureServerTest, AHandshakeThatStopsHoldsUpNobody) {
  serve_securely(false);
  RawClient silent(port());
  ASSERT_TRUE(silent.send("\x16\x03\x01"));
  RawClient garbage(port());
  ASSERT_TRUE(garbage.send("\x16 this is no handshake, however long it goes on"));
  garbage.read_to_end();
  EXPECT_EQ(ask(client_with({}))->body, "hello");
}

TEST_F(SecureServerTest, ACertificateThatCannotBeUsedIsRefusedUnlessPlainIsAllowed) {
  const std::string missing = folder_.path() / "missing.crt";
  config::Tls tls;
  tls.server.cert.path = missing;
  EXPECT_THAT(net::Certificates::open(tls, "node").error().detail, HasSubstr(missing));
  tls.server.disabled = true;
  const auto plain = net::Certificates::open(tls, "node");
  ASSERT_TRUE(plain);
  EXPECT_EQ((*plain)->server(), nullptr);
  EXPECT_TRUE((*plain)->takes_plain());
}

}  // namespace
}  // namespace kraken::http

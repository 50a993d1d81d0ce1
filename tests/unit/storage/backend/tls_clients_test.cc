// Whom a backend's connections trust, and what they show: to a server in this process that wants a certificate.

#include "storage/backend/tls_clients.h"

#include <gmock/gmock.h>

#include <atomic>

#include "config/tree.h"
#include "http/client.h"
#include "src/base/file.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "storage/backend/factory.h"
#include "tests/unit/src/net/tls_server.h"
#include "tests/unit/storage/backend/entries.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::backend {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

/// Talks to nobody but the owner of one certificate, who gets `answer` to whatever it asks.
class StrictServer {
 public:
  StrictServer(const net::test::Certificate& own, const net::test::Certificate& client, std::string answer)
      : answer_(std::move(answer)),
        context_(SSL_CTX_new(TLS_server_method()), SSL_CTX_free),
        server_([this](int fd, int) { serve(fd); }) {
    EXPECT_EQ(SSL_CTX_use_certificate(context_.get(), own.certificate), 1);
    EXPECT_EQ(SSL_CTX_use_PrivateKey(context_.get(), own.key), 1);
    EXPECT_EQ(X509_STORE_add_cert(SSL_CTX_get_cert_store(context_.get()), client.certificate), 1);
    SSL_CTX_set_verify(context_.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  }
  std::uint16_t port() const { return server_.port(); }

 private:
  void serve(int fd) {
    const std::unique_ptr<SSL, decltype(&SSL_free)> ssl(SSL_new(context_.get()), SSL_free);
    SSL_set_fd(ssl.get(), fd);
    if (SSL_accept(ssl.get()) != 1) return;
    // One answer a connection: a kept one would keep the others waiting.
    net::test::TlsServer::read_until(ssl.get(), "\r\n\r\n");
    net::test::TlsServer::write(ssl.get(), answer_);
  }

  const std::string answer_;
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context_;
  net::test::RawServer server_;  // last: its thread uses the others
};

class CertificatesTest : public ::testing::Test {
 protected:
  CertificatesTest() {
    server_certificate_.write(folder_.path() / "ca.pem");
    ours_.write(folder_.path() / "cert.pem");
    write_key("key.pem", nullptr);
  }
  ~CertificatesTest() override { loops_.stop(); }

  void write_key(const char* name, const char* passphrase) {
    std::FILE* const file = std::fopen((folder_.path() / name).c_str(), "w");
    const int length = passphrase == nullptr ? 0 : static_cast<int>(std::strlen(passphrase));
    EXPECT_EQ(PEM_write_PrivateKey(file, ours_.key, passphrase == nullptr ? nullptr : EVP_aes_256_cbc(),
                                   reinterpret_cast<const unsigned char*>(passphrase), length, nullptr, nullptr),
              1);
    std::fclose(file);
  }
  /// An entry whose %F is the folder of the certificates, and whose %P is the server's port.
  config::Backend entry(std::string yaml) {
    for (const auto& [mark, text] : {std::pair("%F", folder_.path().string()), {"%P", std::to_string(server_.port())}})
      for (auto at = yaml.find(mark); at != std::string::npos; at = yaml.find(mark)) yaml.replace(at, 2, text);
    return test::parse_entries("[" + yaml + "]").value().at(0);
  }
  /// "": it answers.
  std::string said(const std::string& yaml) {
    const config::Backend read = entry(yaml);
    const auto made = make_backend(read, {client_, pool_});
    if (!made) return made.error().detail;
    const auto found = net::block_on(loops_.at(0).executor(), (*made)->stat("a/manifests/v1"));
    return found ? "" : found.error().to_string();
  }

  const kraken::test::TemporaryFolder folder_;
  const net::test::Certificate server_certificate_{"IP:127.0.0.1"};
  const net::test::Certificate ours_{"DNS:node"};
  const StrictServer server_{server_certificate_, ours_,
                             "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 5\r\n\r\n"};
  net::Loops loops_{1};
  net::FilePool pool_{1, 16};
  http::Client client_{pool_};
};

TEST_F(CertificatesTest, AServiceThatWantsACertificateGetsTheEntrys) {
  constexpr const char* kTypes[] = {
      "registry_blob: {address: '127.0.0.1:%P'}",
      "http: {download_url: 'https://127.0.0.1:%P/%s'}",
      "s3: {endpoint: '127.0.0.1:%P', bucket: b, aws_access_key_id: a, aws_secret_access_key: b}",
  };
  for (const std::string type : kTypes) {
    const std::string before = "{namespace: .*, backend: {" + type + "}";
    EXPECT_EQ(said(before + ", tls: {ca: %F/ca.pem, cert: %F/cert.pem, key: %F/key.pem}}"), "") << type;
    EXPECT_NE(said(before + ", tls: {ca: %F/ca.pem}}"), "") << type;
    EXPECT_THAT(said(before + ", tls: {cert: %F/cert.pem, key: %F/key.pem}}"), HasSubstr("denied")) << type;
    EXPECT_THAT(said(before + ", tls: {ca: %F/none.pem}}"), HasSubstr("none.pem")) << type;
  }
}

TEST_F(CertificatesTest, ARegistrysFilesAreTakenAsStockWritesThem) {
  write_key("locked.pem", "open sesame");
  ASSERT_TRUE(file::replace(folder_.path() / "passphrase", "open sesame\n"));
  const std::string before =
      "{namespace: .*, backend: {registry_blob: {address: '127.0.0.1:%P', security: {tls: {cas: [{path: %F/ca.pem}], "
      "client: {cert: {path: %F/cert.pem}, key: {path: %F/locked.pem}";
  EXPECT_EQ(said(before + ", passphrase: {path: %F/passphrase}}}}}}}"), "");
  EXPECT_THAT(said(before + ", passphrase: {path: %F/cert.pem}}}}}}}"), HasSubstr("locked.pem"));
}

TEST_F(CertificatesTest, WhomAServiceNamesIsShownNone) {
  const auto clients = tls_clients(entry("{namespace: .*, backend: {s3: {bucket: b}}, tls: {ca: %F/ca.pem, cert: "
                                         "%F/cert.pem, key: %F/key.pem}}")
                                       .tls,
                                   {})
                           .value();
  const auto answers = [&](const std::shared_ptr<const net::TlsClient>& tls) {
    http::ClientRequest request;
    request.host = "127.0.0.1";
    request.port = server_.port();
    request.target = "/";
    request.tls = tls;
    return net::block_on(loops_.at(0).executor(), client_.send(std::move(request))).has_value();
  };
  EXPECT_TRUE(answers(clients.own));
  EXPECT_FALSE(answers(clients.elsewhere));
}

TEST_F(CertificatesTest, WhatCannotBeMeantIsSaid) {
  const auto wrong = [](const std::string& tls) {
    return test::errors_in_entries(
        "[{namespace: .*, backend: {registry_blob: {address: a, security: {tls: {client: "
        "{cert: {path: c}}}}}}, tls: " +
        tls + "}]");
  };
  EXPECT_THAT(wrong("{ca: a}"), IsEmpty());
  EXPECT_THAT(wrong("{cert: a}"), HasSubstr("remove one"));
  EXPECT_THAT(wrong("{key: a}"), HasSubstr("tls.key without tls.cert"));
  EXPECT_THAT(wrong("{certificate: a}"), HasSubstr("unknown key \"tls.certificate\"; valid keys are ca, cert, key"));
  EXPECT_THAT(wrong("a"), HasSubstr("has an invalid `tls`"));
  EXPECT_THAT(test::errors_in_entries("[{namespace: .*, backend: {testfs: {addr: 'a:1'}}, tls: {ca: a}}]"),
              HasSubstr("the testfs backend does not use TLS"));
}

}  // namespace
}  // namespace kraken::backend

// A service account's tokens, from a token server in this process, and the settings that lead to them.

#include "storage/backend/gcs/gcs_login.h"

#include <gmock/gmock.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

#include <atomic>
#include <map>
#include <nlohmann/json.hpp>

#include "config/backends.h"
#include "config/stock.h"
#include "config/tree.h"
#include "http/server.h"
#include "src/base/file.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "src/net/parallel.h"
#include "src/net/tls.h"
#include "storage/backend/gcs/gcs.h"
#include "tests/unit/clocks.h"
#include "tests/unit/src/net/tls_server.h"
#include "tests/unit/storage/backend/entries.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

const auto kNoVariables = [](const std::string&) { return std::optional<std::string>(); };

/// Made once: it takes a while.
const std::string& private_key() {
  static const std::string pem = [] {
    EVP_PKEY* const key = EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", std::size_t{2048});
    BIO* const text = BIO_new(BIO_s_mem());
    PEM_write_bio_PrivateKey(text, key, nullptr, nullptr, 0, nullptr, nullptr);
    char* bytes = nullptr;
    const auto size = static_cast<std::size_t>(BIO_get_mem_data(text, &bytes));
    std::string out(bytes, size);
    BIO_free(text);
    EVP_PKEY_free(key);
    return out;
  }();
  return pem;
}

std::string account(const std::string& token_uri, const std::string& key = private_key()) {
  return nlohmann::json{{"type", "service_account"},
                        {"private_key_id", "1"},
                        {"private_key", key},
                        {"client_email", "kraken@tests"},
                        {"token_uri", token_uri}}
      .dump();
}

class GcsLoginTest : public ::testing::Test {
 protected:
  GcsLoginTest() {
    http::Router router;
    router.add(http::Method::kPost, "/token", [this](http::Exchange& exchange) {
      const int number = ++asked_;
      if (refuses_)
        return exchange.reply(400, {}, R"({"error":"invalid_grant","error_description":"Account not found"})");
      return exchange.reply(200, {}, fmt::format(R"({{"access_token":"t{}","expires_in":3600}})", number));
    });
    server_ = std::make_unique<http::Server>(loops_, pool_, std::move(router), http::Limits{}, nullptr, "tokens");
    EXPECT_TRUE(server_->listen("127.0.0.1", 0));
  }
  ~GcsLoginTest() override {
    server_->stop(10ms);
    loops_.stop();
  }

  std::string token_uri() const { return fmt::format("http://127.0.0.1:{}/token", server_->port()); }
  std::unique_ptr<GcsLogin> login(std::string storage = "127.0.0.1") {
    return std::make_unique<GcsLogin>(client_, pool_, GcsAccount::parse(account(token_uri())).value(),
                                      std::move(storage), Elsewhere(), clock_);
  }
  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }

  kraken::test::SteppedClock clock_;
  net::Loops loops_{2};
  net::FilePool pool_{1, 16};
  http::Client client_{pool_};
  std::atomic<int> asked_{0};
  std::atomic<bool> refuses_{false};
  std::unique_ptr<http::Server> server_;
};

TEST_F(GcsLoginTest, ATokenIsKeptAndRenewedFiveMinutesBeforeItsEnd) {
  const auto login = this->login();
  EXPECT_EQ(run(login->token()).value(), "t1");
  clock_.advance(54min);
  EXPECT_EQ(run(login->token()).value(), "t1");
  clock_.advance(2min);
  EXPECT_EQ(run(login->token()).value(), "t2");
}

TEST_F(GcsLoginTest, ManyWhoWaitAskOnce) {
  const auto login = this->login();
  std::vector<net::Task<std::string>> waiting;
  for (int i = 0; i < 20; ++i) waiting.push_back(login->token());
  const auto all = [](std::vector<net::Task<std::string>> tasks) -> net::Task<std::vector<std::string>> {
    const auto results = co_await net::parallel(std::move(tasks), 20);
    std::vector<std::string> tokens;
    for (const auto& result : results) tokens.push_back(result.value_or("none"));
    co_return tokens;
  };
  EXPECT_THAT(run(all(std::move(waiting))).value(), Each("t1"));
  EXPECT_EQ(asked_, 1);
}

TEST_F(GcsLoginTest, WhileNoNewTokenCanBeHadTheOldOneIsUsedUntilItsEnd) {
  const auto login = this->login();
  ASSERT_EQ(run(login->token()).value(), "t1");
  refuses_ = true;
  clock_.advance(56min);
  EXPECT_EQ(run(login->token()).value(), "t1");
  EXPECT_EQ(run(login->token()).value(), "t1");
  EXPECT_EQ(asked_, 2);  // not with each request
  clock_.advance(5min);
  const Error error = run(login->token()).error();
  EXPECT_EQ(error.code, Code::kDenied);
  EXPECT_THAT(error.detail, HasSubstr("Account not found"));
  refuses_ = false;
  EXPECT_EQ(run(login->token()).value(), "t4");
}

TEST_F(GcsLoginTest, ATokenThatWasRefusedIsDroppedOnce) {
  const auto login = this->login();
  ASSERT_EQ(run(login->token()).value(), "t1");
  login->drop("t1");
  ASSERT_EQ(run(login->token()).value(), "t2");
  login->drop("t1");
  EXPECT_EQ(run(login->token()).value(), "t2");
}

// 192.0.2.1 is an address for documentation. It is compared, and never dialled: only the token server would be.
TEST_F(GcsLoginTest, AKeyFromOutsideLeadsToNoTokenServerInAPrivateNetwork) {
  const auto login = this->login("192.0.2.1");
  EXPECT_EQ(run(login->token()).error().code, Code::kDenied);
  EXPECT_EQ(asked_, 0);
}

TEST_F(GcsLoginTest, WithTlsTheLoginIsTheSame) {
  const net::test::Certificate certificate("IP:127.0.0.1");
  const kraken::test::TemporaryFolder folder;
  certificate.write(folder.path() / "ca.pem");
  const net::test::TlsServer server(certificate, [](SSL* ssl) {
    const std::string request = net::test::TlsServer::read_until(ssl, "\r\n\r\n");
    const std::string_view body = request.starts_with("POST /token ") ? R"({"access_token":"t","expires_in":60})"
                                  : request.contains("Authorization: Bearer t\r\n") ? R"({"size":"5","generation":"1"})"
                                                                                    : "{}";
    net::test::TlsServer::write(
        ssl, fmt::format("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{}", body.size(), body));
  });
  const std::string endpoint = fmt::format("https://127.0.0.1:{}", server.port());
  const config::GcsBackend settings{
      .bucket = "images", .endpoint = endpoint, .key_style = "docker", .access_blob = {account(endpoint + "/token")}};
  Gcs::Options options = Gcs::options_of(settings, kNoVariables).value();
  Gcs of_strangers(client_, pool_, options);
  EXPECT_EQ(run(of_strangers.stat("a")).error().code, Code::kDenied);
  net::TlsOptions tls;
  tls.ca_file = folder.path() / "ca.pem";
  options.access.tls = options.access.elsewhere.tls = net::TlsClient::make(tls).value();
  Gcs trusted(client_, pool_, options);
  EXPECT_EQ(run(trusted.stat("a")).value().bytes, 5U);
}

/// Whom the settings name. Nobody is asked.
Result<std::optional<GcsLogin::Who>> gcs_identity(const std::string& credentials,
                                                  const std::map<std::string, std::string>& variables = {},
                                                  const std::string& json = "") {
  return GcsLogin::who({.credentials = credentials, .access_blob = {json}}, [&](const std::string& name) {
    const auto found = variables.find(name);
    return found == variables.end() ? std::nullopt : std::optional(found->second);
  });
}

TEST(GcsWho, AMetadataServiceIsAskedOnlyWhereTheSettingsSayInstance) {
  const std::map<std::string, std::string> variables{{"GCE_METADATA_HOST", "127.0.0.1:1"}};
  for (const char* credentials : {"", "key"}) {
    EXPECT_EQ(gcs_identity(credentials, variables).value(), std::nullopt);
    EXPECT_TRUE(
        std::holds_alternative<GcsAccount>(*gcs_identity(credentials, variables, account("https://tokens/")).value()));
  }
  EXPECT_EQ(std::get<GcsInstance>(*gcs_identity("instance", variables).value()).server.port, 1);
  EXPECT_EQ(std::get<GcsInstance>(*gcs_identity("instance").value()).server.host, "metadata.google.internal");
  EXPECT_THAT(gcs_identity("web_identity", variables).error().detail,
              HasSubstr("requires an external account JSON file"));
}

std::string external_account(const std::string& server, const std::string& token_file, bool impersonates) {
  nlohmann::json json{{"type", "external_account"},
                      {"audience", "//iam/pool"},
                      {"subject_token_type", "urn:ietf:params:oauth:token-type:jwt"},
                      {"token_url", server + "/exchange"},
                      {"credential_source", {{"file", token_file}, {"format", {{"subject_token_field_name", "id"}}}}}};
  if (impersonates) json["service_account_impersonation_url"] = server + "/impersonate";
  return json.dump();
}

/// Each answers only what Google's own would.
class GcsOthers : public ::testing::Test {
 protected:
  GcsOthers() {
    http::Router router;
    router.add(http::Method::kGet, "/computeMetadata/v1/instance/service-accounts/default/token",
               [](http::Exchange& exchange) {
                 const bool is_ours = exchange.request().headers.first("Metadata-Flavor") == "Google";
                 return exchange.reply(is_ours ? 200 : 403, {}, R"({"access_token":"of-host","expires_in":3600})");
               });
    router.add(http::Method::kGet, "/source", [](http::Exchange& exchange) {
      return exchange.reply(exchange.request().headers.first("Metadata") == "True" ? 200 : 400, {}, "from-elsewhere");
    });
    router.add(http::Method::kPost, "/exchange", exchange_token);
    router.add(http::Method::kPost, "/impersonate", [](http::Exchange& exchange) {
      const bool may = exchange.request().headers.first("Authorization") == "Bearer exchanged";
      return exchange.reply(may ? 200 : 403, {}, R"({"accessToken":"of-account","expireTime":"2100-01-01T00:00:00Z"})");
    });
    server_ = std::make_unique<http::Server>(loops_, pool_, std::move(router), http::Limits{}, nullptr, "google");
    EXPECT_TRUE(server_->listen("127.0.0.1", 0));
  }
  ~GcsOthers() override {
    server_->stop(10ms);
    loops_.stop();
  }

  static net::Task<void> exchange_token(http::Exchange& exchange) {
    KR_CO_TRY(const std::string body, co_await exchange.read_all(10'000));
    const auto fields = http::parse_query(body);
    const std::pair<std::string, std::string> token{"subject_token", "from-elsewhere"};
    const bool is_good = std::ranges::find(fields, token) != fields.end();
    co_return co_await exchange.reply(is_good ? 200 : 403, {}, R"({"access_token":"exchanged","expires_in":3600})");
  }
  std::string token(GcsLogin::Who who) {
    GcsLogin login(client_, pool_, std::move(who), "127.0.0.1", {}, system_clock());
    const auto token = net::block_on(loops_.at(0).executor(), login.token());
    return token ? *token : token.error().to_string();
  }
  std::string address() const { return fmt::format("127.0.0.1:{}", server_->port()); }

  const kraken::test::TemporaryFolder folder_;
  net::Loops loops_{1};
  net::FilePool pool_{1, 16};
  http::Client client_{pool_};
  std::unique_ptr<http::Server> server_;
};

TEST_F(GcsOthers, TheHostsOwnAccount) {
  EXPECT_EQ(token(*gcs_identity("instance", {{"GCE_METADATA_HOST", address()}}).value()), "of-host");
}

TEST_F(GcsOthers, ATokenFromElsewhereIsExchanged) {
  const std::string file = folder_.path() / "token";
  const std::string server = "http://" + address();
  ASSERT_TRUE(file::replace(file, R"({"id": "from-elsewhere"})"));
  EXPECT_EQ(token(*gcs_identity("web_identity", {}, external_account(server, file, false)).value()), "exchanged");
  EXPECT_EQ(token(*gcs_identity("web_identity", {}, external_account(server, file, true)).value()), "of-account");
  const std::string account = folder_.path() / "account.json";
  ASSERT_TRUE(file::replace(account, external_account(server, file, false)));
  EXPECT_EQ(token(*gcs_identity("web_identity", {{"GOOGLE_APPLICATION_CREDENTIALS", account}}).value()), "exchanged");
  ASSERT_TRUE(file::replace(file, R"({"id": "a stale one"})"));
  EXPECT_THAT(token(*gcs_identity("web_identity", {}, external_account(server, file, false)).value()),
              ::testing::AllOf(HasSubstr("HTTP 403"), Not(HasSubstr("stale"))));
}

TEST(GcsAccount, ThatCannotBeUsedIsRefusedWithoutItsText) {
  const std::string half = private_key().substr(0, 800);
  for (const std::string& text : {half, account("http://127.0.0.1/token", half), account("no address"),
                                  account("http://127.0.0.1/token", "hidden"), account("http://hidden@127.0.0.1/")}) {
    const auto parsed = GcsAccount::parse(text);
    ASSERT_FALSE(parsed);
    EXPECT_EQ(parsed.error().code, Code::kInvalidArgument);
    EXPECT_THAT(parsed.error().detail, Not(HasSubstr("hidden")));
    EXPECT_THAT(parsed.error().detail, Not(HasSubstr(half.substr(100, 20))));
  }
}

// None of these backends is made, so nobody is asked.
TEST(GcsSettings, SendNoLoginWithoutTlsBeyondThisHost) {
  const auto said = [](const std::string& endpoint, const std::string& token_uri) {
    const auto options =
        Gcs::options_of({.bucket = "b", .endpoint = endpoint, .access_blob = {account(token_uri)}}, kNoVariables);
    return options ? "" : options.error().detail;
  };
  EXPECT_EQ(said("http://127.0.0.1:1", "http://127.0.0.1:1/token"), "");
  EXPECT_EQ(said("store.example", "https://tokens.example/token"), "");
  EXPECT_THAT(said("http://store.example", "https://tokens.example/token"),
              HasSubstr("refusing to send credentials to store.example without TLS"));
  EXPECT_THAT(said("https://store.example", "http://127.0.0.1:1/token"), HasSubstr("`token_uri` must use https"));
  EXPECT_THAT(said("http://127.0.0.1:1", "http://tokens.example/token"), HasSubstr("`token_uri` must use https"));
  EXPECT_THAT(said("https://store.example/path", "https://tokens.example/token"), HasSubstr("and no path"));
}

TEST(GcsSettings, WantALoginUnlessTheServiceIsAnEmulator) {
  EXPECT_THAT(Gcs::options_of({.bucket = "b"}, kNoVariables).error().detail, HasSubstr("missing credentials"));
  EXPECT_TRUE(Gcs::options_of({.bucket = "b", .endpoint = "http://127.0.0.1:1"}, kNoVariables));
}

Result<std::vector<config::Backend>> entries_of(const std::string& yaml) {
  config::Tree tree = config::parse_tree(yaml, "node.yaml", {}).value();
  config::take_stock_names(tree, config::Role::kNode);
  return test::read_entries(*tree.find("backends"));
}

TEST(GcsSettings, AreStocksAndNoSecretIsPrinted) {
  const auto entries = entries_of(R"(
backends:
- namespace: .*
  backend:
    gcs: {username: u, location: eu, bucket: images, root_directory: /root, upload_part_size: 16MB, buffer_guard: 10MB}
auth: {gcs: {u: {gcs: {access_blob: hidden}}}}
)")
                           .value();
  EXPECT_THAT(entries[0].ignored, ElementsAre(HasSubstr("location of the gcs backend is ignored"),
                                              HasSubstr("buffer_guard of the gcs backend is ignored")));
  EXPECT_EQ(entries[0].name, "gcs:images/root");
  const auto& settings = std::get<config::GcsBackend>(entries[0].settings);
  EXPECT_EQ(settings.access_blob.text, "hidden");
  EXPECT_EQ(settings.upload_part_size, 16U << 20);
  config::Tree file;
  file.at_path("backends") = test::print_entries(entries);
  EXPECT_THAT(config::to_yaml(file), ::testing::AllOf(HasSubstr("***"), Not(HasSubstr("hidden"))));
}

TEST(GcsSettings, SayWhatIsMissingOrNotInThisVersion) {
  const auto wrong = [](const std::string& settings) {
    const auto entries = entries_of("backends: [{namespace: .*, backend: {gcs: {" + settings + "}}}]");
    return entries ? "" : entries.error().detail;
  };
  EXPECT_EQ(wrong("bucket: b, access_file: key.json, credentials: key"), "");
  EXPECT_EQ(wrong("bucket: b, endpoint: 'http://127.0.0.1:4443'"), "");
  EXPECT_THAT(wrong("access_file: key.json"), HasSubstr("requires `bucket`"));
  EXPECT_THAT(wrong("bucket: b, access_file: f, access_blob: x"), HasSubstr("remove one"));
  EXPECT_EQ(wrong("bucket: b, credentials: instance"), "");
  EXPECT_THAT(wrong("bucket: b, access_file: f, credentials: instance"), HasSubstr("remove one"));
  EXPECT_THAT(wrong("bucket: b, credentials: x"), HasSubstr("use one of key, instance, web_identity"));
  EXPECT_THAT(wrong("bucket: b, access_file: f, key_style: s3"), HasSubstr("use docker or kraken"));
}

TEST_F(GcsOthers, TheEnvironmentNamesAKeyOrAnExternalAccountWithAUrlSource) {
  const std::string file = folder_.path() / "account.json";
  const std::string server = "http://" + address();
  ASSERT_TRUE(file::replace(file, account(server + "/token")));
  EXPECT_TRUE(
      std::holds_alternative<GcsAccount>(gcs_identity("", {{"GOOGLE_APPLICATION_CREDENTIALS", file}}).value().value()));
  auto json = nlohmann::json::parse(external_account(server, "", false));
  json["credential_source"] = {{"url", server + "/source"}, {"headers", {{"Metadata", "True"}}}};
  ASSERT_TRUE(file::replace(file, json.dump()));
  EXPECT_EQ(token(gcs_identity("", {{"GOOGLE_APPLICATION_CREDENTIALS", file}}).value().value()), "exchanged");
}

}  // namespace
}  // namespace kraken::backend

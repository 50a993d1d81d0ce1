// Credentials that others give for S3: by whom the settings say, from services that this process plays.

#include "storage/backend/s3/s3_login.h"

#include <gmock/gmock.h>

#include <atomic>
#include <map>

#include "config/backends.h"
#include "http/server.h"
#include "src/base/file.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "storage/backend/s3/s3.h"
#include "tests/unit/clocks.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using ::testing::Not;

using Variables = std::map<std::string, std::string>;

/// Whom the settings name. Nobody is asked.
Result<S3Login::Who> who(const std::string& credentials, const Variables& variables) {
  const config::S3Backend settings{.region = "eu-west-1", .bucket = "b", .credentials = credentials};
  return S3Login::who(settings, [&](const std::string& name) {
    const auto found = variables.find(name);
    return found == variables.end() ? std::nullopt : std::optional(found->second);
  });
}
std::string refused(const std::string& credentials, const Variables& variables) {
  const auto named = who(credentials, variables);
  return named ? "" : named.error().detail;
}

const Variables kKeys{{"AWS_ACCESS_KEY_ID", "id"}, {"AWS_SECRET_ACCESS_KEY", "secret"}};

TEST(S3Who, AMetadataServiceIsAskedOnlyWhereTheSettingsSayInstance) {
  Variables all = kKeys;
  all["AWS_EC2_METADATA_SERVICE_ENDPOINT"] = "http://127.0.0.1:1";
  all["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = "http://127.0.0.1:2/";
  for (const char* credentials : {"", "static", "environment"}) {
    EXPECT_TRUE(std::holds_alternative<sigv4::Credentials>(who(credentials, all).value())) << credentials;
    EXPECT_THAT(refused(credentials, {}), HasSubstr("missing credentials")) << credentials;
  }
  EXPECT_EQ(std::get<S3Instance>(who("instance", all).value()).server.port, 1);
  EXPECT_EQ(std::get<S3Instance>(who("instance", {}).value()).server.host, "169.254.169.254");
}

TEST(S3Who, AContainersAgentIsOnTheHostOrItsLinkOrHasTls) {
  const auto server = [](const Variables& variables) {
    const auto named = who("container", variables);
    return named ? std::get<S3Container>(*named).server.host : named.error().detail;
  };
  EXPECT_EQ(server({{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/v2/id"}}), "169.254.170.2");
  for (const char* good : {"http://169.254.170.23/v1", "http://127.0.0.1:1/", "https://agent.example/"})
    EXPECT_THAT(server({{"AWS_CONTAINER_CREDENTIALS_FULL_URI", good}}), Not(HasSubstr(" "))) << good;
  for (const char* bad : {"http://agent.example/", "http://169.254.169.254/", "http://10.0.0.1/"})
    EXPECT_THAT(server({{"AWS_CONTAINER_CREDENTIALS_FULL_URI", bad}}), HasSubstr("without TLS")) << bad;
  EXPECT_THAT(server({}), HasSubstr("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"));
}

TEST(S3Who, AnIdentityIsShownToTheRegionsOwnService) {
  const Variables variables{{"AWS_ROLE_ARN", "arn"}, {"AWS_WEB_IDENTITY_TOKEN_FILE", "/token"}};
  EXPECT_EQ(std::get<S3Identity>(who("web_identity", variables).value()).server.host, "sts.eu-west-1.amazonaws.com");
  EXPECT_THAT(refused("web_identity", {}), HasSubstr("AWS_ROLE_ARN"));
  Variables plain = variables;
  plain["AWS_ENDPOINT_URL_STS"] = "http://sts.example";
  EXPECT_THAT(refused("web_identity", plain), HasSubstr("without TLS"));
}

/// Each answers only what AWS's own would, with a key that is numbered.
class S3LoginTest : public ::testing::Test {
 protected:
  S3LoginTest() {
    http::Router router;
    router.add(http::Method::kGet, "/container", [this](http::Exchange& exchange) {
      return give(exchange, exchange.request().headers.first("Authorization") == "a word");
    });
    router.add(http::Method::kPut, "/latest/api/token", [](http::Exchange& exchange) {
      const bool is_good = exchange.request().headers.has("X-aws-ec2-metadata-token-ttl-seconds");
      return exchange.reply(is_good ? 200 : 400, {}, "session");
    });
    router.add(http::Method::kGet, "/latest/meta-data/iam/security-credentials/", [](http::Exchange& exchange) {
      const bool is_good = exchange.request().headers.first("X-aws-ec2-metadata-token") == "session";
      return exchange.reply(is_good ? 200 : 401, {}, "my role");
    });
    router.add(http::Method::kGet, "/latest/meta-data/iam/security-credentials/<role>",
               [this](http::Exchange& exchange) {
                 const bool is_good = exchange.request().headers.first("X-aws-ec2-metadata-token") == "session";
                 return give(exchange, is_good && exchange.param(0) == "my role");
               });
    router.add(http::Method::kPost, "/", [this](http::Exchange& exchange) { return assume_role(exchange); });
    server_ = std::make_unique<http::Server>(loops_, pool_, std::move(router), http::Limits{}, nullptr, "aws");
    EXPECT_TRUE(server_->listen("127.0.0.1", 0));
    EXPECT_TRUE(file::replace(word_, "a word\n"));
  }
  ~S3LoginTest() override {
    server_->stop(10ms);
    loops_.stop();
  }

  net::Task<void> give(http::Exchange& exchange, bool is_good) {
    if (!is_good) return exchange.reply(403, {}, "no");
    return exchange.reply(
        200, {},
        fmt::format(R"({{"AccessKeyId":"id{}","SecretAccessKey":"s","Token":"t","Expiration":"{}"}})", ++given_, kEnd));
  }
  net::Task<void> assume_role(http::Exchange& exchange) {
    KR_CO_TRY(const std::string body, co_await exchange.read_all(10'000));
    const bool is_good = body ==
                         "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=arn%3Aaws%3Arole"
                         "&RoleSessionName=kraken&WebIdentityToken=a+word";
    if (!is_good)
      co_return co_await exchange.reply(
          403, {}, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>Not you</Message></Error></ErrorResponse>");
    co_return co_await exchange.reply(
        200, {},
        fmt::format("<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>id{}"
                    "</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>{}"
                    "</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>",
                    ++given_, kEnd));
  }

  Variables variables() const {
    const std::string server = fmt::format("http://127.0.0.1:{}", server_->port());
    return {{"AWS_CONTAINER_CREDENTIALS_FULL_URI", server + "/container"},
            {"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", word_},
            {"AWS_EC2_METADATA_SERVICE_ENDPOINT", server},
            {"AWS_ENDPOINT_URL_STS", server},
            {"AWS_ROLE_ARN", "arn:aws:role"},
            {"AWS_WEB_IDENTITY_TOKEN_FILE", word_}};
  }
  std::unique_ptr<S3Login> login(const std::string& credentials) {
    return std::make_unique<S3Login>(client_, pool_, who(credentials, variables()).value(), nullptr, clock_);
  }
  std::string key(S3Login& login) {
    const auto given = net::block_on(loops_.at(0).executor(), login.credentials());
    return given ? given->access_key_id : given.error().to_string();
  }

  static constexpr const char* kEnd = "2024-10-04T01:00:00Z";  // an hour after the clock's beginning
  const kraken::test::TemporaryFolder folder_;
  const std::string word_ = folder_.path() / "word";
  kraken::test::SteppedClock clock_;
  std::atomic<int> given_{0};
  net::Loops loops_{1};
  net::FilePool pool_{1, 16};
  http::Client client_{pool_};
  std::unique_ptr<http::Server> server_;
};

TEST_F(S3LoginTest, CredentialsAreKeptAndRenewedFiveMinutesBeforeTheirEnd) {
  for (const char* credentials : {"container", "instance", "web_identity"}) {
    given_ = 0;
    kraken::test::SteppedClock clock;
    S3Login login(client_, pool_, who(credentials, variables()).value(), nullptr, clock);
    EXPECT_EQ(key(login), "id1") << credentials;
    clock.advance(54min);
    EXPECT_EQ(key(login), "id1") << credentials;
    clock.advance(2min);
    EXPECT_EQ(key(login), "id2") << credentials;
  }
}

TEST_F(S3LoginTest, AFileIsReadAnewEachTimeAndWhoRefusesIsNamed) {
  for (const char* credentials : {"container", "web_identity"}) {
    ASSERT_TRUE(file::replace(word_, "a stale word"));
    const auto login = this->login(credentials);
    EXPECT_THAT(key(*login), ::testing::AllOf(HasSubstr("denied"), HasSubstr("cannot get credentials from 127.0.0.1"),
                                              Not(HasSubstr("stale"))));
    ASSERT_TRUE(file::replace(word_, "a word"));
    EXPECT_THAT(key(*login), HasSubstr("id")) << credentials;
  }
}

TEST_F(S3LoginTest, CredentialsThatTheServiceSaysHaveEndedAreReplacedAtOnce) {
  http::Router router;
  router.add(http::Method::kGet, "/b/<key>", [](http::Exchange& exchange) {
    const auto login = exchange.request().headers.first("Authorization");
    if (login.contains("Credential=id1/"))
      return exchange.reply(400, {}, "<Error><Code>ExpiredToken</Code><Message>It ended</Message></Error>");
    return exchange.reply(200, {}, "content");
  });
  http::Server bucket(loops_, pool_, std::move(router), http::Limits{}, nullptr, "bucket");
  ASSERT_TRUE(bucket.listen("127.0.0.1", 0));
  const config::S3Backend settings{.bucket = "b",
                                   .endpoint = fmt::format("127.0.0.1:{}", bucket.port()),
                                   .disable_ssl = true,
                                   .credentials = "container"};
  S3 s3(client_, pool_,
        S3::options_of(settings,
                       [this](const std::string& name) {
                         const Variables all = variables();
                         return all.contains(name) ? std::optional(all.at(name)) : std::nullopt;
                       })
            .value(),
        clock_);
  EXPECT_EQ(net::block_on(loops_.at(0).executor(), s3.read_small("key", 100)).value(), "content");
  EXPECT_EQ(given_, 2);
  bucket.stop(10ms);
}

TEST_F(S3LoginTest, ASessionTokenOfTheEnvironmentStaysOnThisHostWithoutTls) {
  const config::S3Backend settings{.bucket = "b", .endpoint = "store.invalid", .disable_ssl = true};
  const auto own_name = [](const std::string& name) { return std::optional<std::string>(name); };
  S3 s3(client_, pool_, S3::options_of(settings, own_name).value(), clock_);
  const auto read = net::block_on(loops_.at(0).executor(), s3.read_small("key", 100));
  ASSERT_FALSE(read);
  EXPECT_THAT(read.error().detail, HasSubstr("`plaintext: true`"));
}

TEST_F(S3LoginTest, WithoutASettingTheEnvironmentSelectsTheSourceButNeverTheInstance) {
  Variables all = variables();
  all["AWS_SHARED_CREDENTIALS_FILE"] = folder_.path() / "credentials";
  ASSERT_TRUE(
      file::replace(all["AWS_SHARED_CREDENTIALS_FILE"], "[default]\naws_access_key_id=a\naws_secret_access_key=b"));
  EXPECT_TRUE(std::holds_alternative<S3Identity>(who("", all).value()));
  EXPECT_THAT(refused("static", all), HasSubstr("missing credentials"));
  all.erase("AWS_WEB_IDENTITY_TOKEN_FILE");
  EXPECT_TRUE(std::holds_alternative<S3Profile>(who("", all).value()));
  all.erase("AWS_SHARED_CREDENTIALS_FILE");
  EXPECT_TRUE(std::holds_alternative<S3Container>(who("", all).value()));
  all.erase("AWS_CONTAINER_CREDENTIALS_FULL_URI");
  EXPECT_THAT(refused("", all), HasSubstr("`credentials: instance`"));
}

TEST_F(S3LoginTest, AProfileIsReadAgain) {
  const auto write = [&](const std::string& id) {
    return file::replace(word_, "[ci]\r\naws_access_key_id = " + id +
                                    "\r\naws_secret_access_key = s=\r\n[ci2]\naws_access_key_id = other\n");
  };
  ASSERT_TRUE(write("first"));
  S3Login login(client_, pool_, who("", {{"AWS_SHARED_CREDENTIALS_FILE", word_}, {"AWS_PROFILE", "ci"}}).value(),
                nullptr, clock_);
  EXPECT_EQ(key(login), "first");
  ASSERT_TRUE(write("second"));
  clock_.advance(2min);
  EXPECT_EQ(key(login), "second");
  EXPECT_THAT(refused("", {{"AWS_SHARED_CREDENTIALS_FILE", word_}, {"AWS_PROFILE", "typo"}}),
              HasSubstr("profile typo"));
}

TEST(S3Who, TheRegionMayComeFromTheEnvironment) {
  const auto environment = [](const std::string& name) { return name == "AWS_REGION" ? "eu-west-3" : "x"; };
  EXPECT_EQ(S3::options_of({.bucket = "b"}, environment).value().access.bucket.region, "eu-west-3");
  EXPECT_EQ(S3::options_of({.bucket = "b", .endpoint = "127.0.0.1"}, environment).value().access.bucket.region,
            "us-east-1");
}

}  // namespace
}  // namespace kraken::backend

// How a bucket is addressed, and what of its configuration is refused.

#include "storage/backend/s3/s3_bucket.h"

#include <gmock/gmock.h>

#include "config/tree.h"
#include "storage/backend/s3/s3.h"
#include "tests/unit/storage/backend/entries.h"

namespace kraken::backend {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

std::string url(const config::S3Backend& settings) {
  const S3Bucket bucket = S3Bucket::of(settings).value();
  return fmt::format("{}:{}{}", bucket.host(bucket.region), bucket.port, bucket.path("a/b"));
}

TEST(S3Bucket, OfAwsIsInTheHostsName) {
  EXPECT_EQ(url({.region = "eu-west-1", .bucket = "images"}), "images.s3.eu-west-1.amazonaws.com:443/a/b");
  EXPECT_EQ(url({.region = "cn-north-1", .bucket = "images"}), "images.s3.cn-north-1.amazonaws.com.cn:443/a/b");
  EXPECT_EQ(url({.region = "eu-west-1", .bucket = "my.images"}), "s3.eu-west-1.amazonaws.com:443/my.images/a/b");
}

TEST(S3Bucket, OfAnAddressOrWhereItIsAskedForIsInThePath) {
  EXPECT_EQ(url({.bucket = "b", .endpoint = "10.0.0.1:9000", .disable_ssl = true}), "10.0.0.1:9000/b/a/b");
  EXPECT_EQ(url({.bucket = "b", .endpoint = "http://localhost", .disable_ssl = true}), "localhost:80/b/a/b");
  EXPECT_EQ(url({.bucket = "b", .endpoint = "store.example"}), "b.store.example:443/a/b");
  EXPECT_EQ(url({.bucket = "b", .endpoint = "store.example", .force_path_style = true}), "store.example:443/b/a/b");
}

TEST(S3Bucket, RefusesWhatCannotBeMeant) {
  const auto refused = [](const config::S3Backend& settings) { return S3Bucket::of(settings).error().detail; };
  EXPECT_THAT(refused({.region = "eu-west-1", .bucket = "a/b"}), HasSubstr("invalid bucket name"));
  EXPECT_THAT(refused({.bucket = "b"}), HasSubstr("set `region`"));
  EXPECT_THAT(refused({.region = "evil.example/", .bucket = "b"}), HasSubstr("invalid region"));
  EXPECT_THAT(refused({.bucket = "b", .endpoint = "http://store.example"}), HasSubstr("`disable_ssl` is false"));
  EXPECT_THAT(refused({.bucket = "b", .endpoint = "store.example/path"}), HasSubstr("and no path"));
}

TEST(S3Settings, TakeTheCredentialsFromTheEnvironmentWhereTheyHaveNone) {
  config::S3Backend settings{.region = "eu-west-1", .bucket = "b"};
  const auto empty = [](const std::string&) { return std::optional<std::string>(); };
  const auto full = [](const std::string& name) { return std::optional<std::string>(name); };
  EXPECT_THAT(S3::options_of(settings, empty).error().detail, HasSubstr("missing credentials"));
  const auto session = [&] {
    return std::get<sigv4::Credentials>(S3::options_of(settings, full).value().access.who).session_token;
  };
  EXPECT_EQ(session(), "AWS_SESSION_TOKEN");
  settings.aws_access_key_id = "id";
  EXPECT_THAT(S3::options_of(settings, full).error().detail, HasSubstr("missing credentials"));
  settings.aws_secret_access_key.text = "secret";
  EXPECT_EQ(session(), "");
}

TEST(S3Settings, AreStocksAndNoSecretIsPrinted) {
  const auto entries = test::parse_entries(R"(
- namespace: .*
  backend:
    s3: {username: u, region: eu-west-1, bucket: images, root_directory: /root, upload_part_size: 16MB, upload_concurrency: 0,
         buffer_guard: 10MB, aws_access_key_id: id, aws_secret_access_key: hidden1, aws_session_token: hidden2}
)")
                           .value();
  EXPECT_THAT(entries[0].ignored, ::testing::ElementsAre(HasSubstr("buffer_guard of the s3 backend is ignored")));
  EXPECT_EQ(entries[0].name, "s3:aws/images/root");
  const auto& settings = std::get<config::S3Backend>(entries[0].settings);
  EXPECT_EQ(settings.upload_part_size, 16U << 20);
  EXPECT_EQ(settings.upload_concurrency, 10U);
  config::Tree file;
  file.at_path("backends") = test::print_entries(entries);
  const std::string printed = config::to_yaml(file);
  EXPECT_THAT(printed, HasSubstr("***"));
  EXPECT_THAT(printed, Not(HasSubstr("hidden")));
}

}  // namespace
}  // namespace kraken::backend

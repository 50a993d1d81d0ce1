// What S3 does beyond the contract of all backends, on a server that checks signatures (s3_server.h).

#include "storage/backend/s3/s3.h"

#include <fcntl.h>
#include <gmock/gmock.h>

#include "src/net/loop.h"
#include "src/net/parallel.h"
#include "src/net/tls.h"
#include "storage/backend/s3/s3_sweep.h"
#include "storage/backend/s3/s3_upload.h"
#include "tests/unit/clocks.h"
#include "tests/unit/src/net/raw_server.h"
#include "tests/unit/src/net/tls_server.h"
#include "tests/unit/storage/backend/s3_server.h"

namespace kraken::backend {
namespace {

using ::testing::AllOf;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::SizeIs;

constexpr std::uint64_t kPart = 5 << 20;

class S3Test : public ::testing::Test {
 protected:
  ~S3Test() override { loops_.stop(); }

  static S3::Options in_parts() {
    S3::Options options = test::s3_options();
    options.single_bytes_max = kPart;
    options.part_bytes = kPart;
    return options;
  }
  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }
  /// "" where it is done.
  std::string failure(net::Task<void> task) {
    const auto done = run(std::move(task));
    return done ? "" : done.error().to_string();
  }
  /// 12 MB: two parts and a smaller one.
  File large_file() {
    std::string content;
    content.resize(12'000'000);
    for (std::size_t i = 0; i < content.size(); ++i) content[i] = static_cast<char>(i % 251);
    EXPECT_TRUE(file::replace(folder_.path() / "file", content));
    fd_ = file::open(folder_.path() / "file", O_RDWR).value();
    return {.fd = fd_.get(), .bytes = content.size(), .digest = Digest::of(content)};
  }
  std::string etag(const std::string& key) {
    const auto response = run(service_.ask({.method = http::Method::kHead, .key = key}));
    return response ? std::string(response->headers.first("ETag")) : response.error().to_string();
  }
  std::string uploads() { return run(uploads_of(service_)).value(); }
  /// S3 does.
  bool checks_bodies() {
    S3Request request{.method = http::Method::kPut, .key = "checked", .body = std::string("another body")};
    request.payload = Digest::of("a body");
    return !run(service_.change(std::move(request)));
  }

  const kraken::test::TemporaryFolder folder_;
  UniqueFd fd_;
  net::Loops loops_{1};
  net::FilePool pool_{1, 64};
  http::Client client_{pool_};
  S3 s3_{client_, pool_, in_parts()};
  S3Service service_{client_, pool_, test::s3_options().access, system_clock()};

 private:
  static net::Task<std::string> uploads_of(S3Service& service) {
    KR_CO_TRY(auto response, co_await service.ask({.query = {{"uploads", ""}}}));
    co_return co_await response.read_all(1 << 20);
  }
};

TEST_F(S3Test, AWrongSecretIsDeniedAndNeverSaid) {
  S3::Options options = test::s3_options();
  const std::string right =
      std::exchange(std::get<sigv4::Credentials>(options.access.who).secret_access_key, "a-wrong-secret");
  S3 denied(client_, pool_, options);
  const Error error = run(denied.open("a", 0)).error();
  EXPECT_EQ(error.code, Code::kDenied);
  EXPECT_THAT(error.detail, AllOf(HasSubstr("`aws_secret_access_key` does not match"), Not(HasSubstr("a-wrong-secret")),
                                  Not(HasSubstr(right))));
  EXPECT_EQ(run(denied.stat("a")).error().code, Code::kDenied);
  EXPECT_EQ(run(denied.put("a", "x")).error().code, Code::kDenied);
}

TEST_F(S3Test, AMissingBucketIsNoMissingObject) {
  S3::Options options = test::s3_options();
  options.access.bucket.name = "kraken-has-no-such-bucket";
  S3 nowhere(client_, pool_, options);
  const Error error = run(nowhere.open("a", 0)).error();
  EXPECT_EQ(error.code, Code::kDenied);
  EXPECT_THAT(error.detail, HasSubstr("create the bucket"));
}

TEST_F(S3Test, AnObjectHasItsDigestBesideItOnlyIfItWasWrittenWithOne) {
  const File file = large_file();
  ASSERT_EQ(failure(s3_.write("proof/blob", file)), "");
  EXPECT_EQ(run(s3_.stat("proof/blob")).value().digest, file.digest);
  ASSERT_EQ(failure(s3_.put("proof/other", "somebody else's")), "");
  EXPECT_EQ(run(s3_.stat("proof/other")).value().digest, std::nullopt);
}

TEST_F(S3Test, ALargeFileGoesInPartsAndComesBackWhole) {
  const File file = large_file();
  ASSERT_EQ(failure(s3_.write("parts/blob", file)), "");
  EXPECT_THAT(etag("parts/blob"), EndsWith("-3\""));  // as S3 marks an object of three parts
  EXPECT_EQ(failure(check_stored(s3_, "parts/blob", file.bytes, file.digest)), "");
}

// The names of the folders tell the server what is to happen, once to each key.
TEST_F(S3Test, AnUploadGetsOverWhatHappensToS3NowAndThen) {
  if (std::getenv("KRAKEN_TEST_S3_ENDPOINT") != nullptr)
    GTEST_SKIP() << "only the tests' own server can be told to fail";
  const File file = large_file();
  for (const std::string key : {"slow/blob", "interrupted/blob", "lost/blob", "moved/blob"}) {
    EXPECT_EQ(failure(s3_.write(key, file)), "") << key;
    EXPECT_EQ(failure(check_stored(s3_, key, file.bytes, file.digest)), "") << key;
  }
  EXPECT_THAT(uploads(), Not(HasSubstr("<UploadId>")));
}

TEST_F(S3Test, SlowDownHalvesWhatGoesThereAtOnce) {
  if (std::getenv("KRAKEN_TEST_S3_ENDPOINT") != nullptr)
    GTEST_SKIP() << "only the tests' own server can be told to fail";
  S3::Options options = in_parts();
  const kraken::test::SteppedClock clock;
  options.access.slots = std::make_shared<Slots>(8, clock);
  S3 hurried(client_, pool_, options);
  ASSERT_EQ(failure(hurried.write("slow/down", large_file())), "");
  EXPECT_EQ(options.access.slots->width(), 4U);
}

TEST_F(S3Test, ARedirectIsFollowedWithinItsDomainAlone) {
  const net::test::RawServer elsewhere([](int fd, int) {
    constexpr std::string_view kAnswer =
        "HTTP/1.1 307 Temporary Redirect\r\nLocation: http://store.example/a\r\nContent-Length: 0\r\n\r\n";
    std::string head(4096, '\0');
    EXPECT_GT(::recv(fd, head.data(), head.size(), 0), 0);
    EXPECT_GT(::send(fd, kAnswer.data(), kAnswer.size(), MSG_NOSIGNAL), 0);
  });
  S3::Options options = test::s3_options();
  options.access.bucket.port = elsewhere.port();
  S3 s3(client_, pool_, options);
  const Error error = run(s3.stat("a")).error();
  EXPECT_EQ(error.code, Code::kDenied);
  EXPECT_THAT(error.detail, HasSubstr("to store.example: the target must use"));
}

TEST_F(S3Test, AFileThatIsNotItsDigestsIsNotUploaded) {
  File file = large_file();
  file.digest = Digest::of("another");
  EXPECT_EQ(run(s3_.write("damaged/blob", file)).error().code, Code::kDigestMismatch);
  EXPECT_EQ(run(s3_.stat("damaged/blob")).error().code, Code::kNotFound);
}

TEST_F(S3Test, AnUploadThatFailsLeavesNothingBehind) {
  if (!checks_bodies()) GTEST_SKIP() << "this server takes a part that is not its signed digest";
  const File file = large_file();
  FileParts parts = run(hash_parts(pool_, file, kPart)).value();
  ASSERT_THAT(parts.digests, SizeIs(3));
  ASSERT_TRUE(file::write_at(file.fd, "changed", kPart + 1));  // the second part, after it was hashed
  EXPECT_EQ(run(upload_parts(service_, "changed/blob", {}, file, std::move(parts), 2)).error().code,
            Code::kDigestMismatch);
  EXPECT_EQ(run(s3_.stat("changed/blob")).error().code, Code::kNotFound);
  const std::string left = uploads();
  EXPECT_THAT(left, AllOf(HasSubstr("<ListMultipartUploadsResult"), Not(HasSubstr("changed/blob"))));
}

TEST_F(S3Test, UploadsThatNobodyEndedAreTakenBackWhenTheyAreOld) {
  for (const char* key : {"root/blobs/one", "root/blobs/two", "elsewhere/three"}) {
    S3Request begin{.method = http::Method::kPost, .key = key, .query = {{"uploads", ""}}};
    ASSERT_TRUE(run(service_.change(std::move(begin))));
  }
  if (uploads().find("<Initiated>") == std::string::npos) GTEST_SKIP() << "this server does not say how old they are";
  EXPECT_EQ(run(sweep_uploads(service_, "root/blobs/", std::chrono::hours(24 * 36500))).value(), 0U)
      << "they are young";
  EXPECT_EQ(run(sweep_uploads(service_, "root/blobs/", Duration::zero())).value(), 2U);
  EXPECT_THAT(uploads(), AllOf(HasSubstr("elsewhere/three"), Not(HasSubstr("root/blobs"))));
  EXPECT_EQ(run(sweep_uploads(service_, "elsewhere/", Duration::zero())).value(), 1U);
}

TEST_F(S3Test, AListGoesOverPages) {
  std::vector<net::Task<void>> puts;
  for (int i = 0; i < 1001; ++i) puts.push_back(s3_.put(fmt::format("pages/{}", i), "x"));
  const auto put_all = [](std::vector<net::Task<void>> tasks) -> net::Task<void> {
    const auto results = co_await net::parallel(std::move(tasks), 8);
    for (const Result<>& result : results) KR_CO_CHECK(result);
    co_return Result<>();
  };
  ASSERT_EQ(failure(put_all(std::move(puts))), "");
  EXPECT_THAT(run(s3_.list("pages/", 2000)).value(), SizeIs(1001));
  EXPECT_THAT(run(s3_.list("pages/", 1000)).value(), SizeIs(1000));
  ASSERT_EQ(failure(remove_below(s3_, "pages/")), "");
  EXPECT_THAT(run(s3_.list("pages/", 2000)).value(), SizeIs(0));
}

TEST_F(S3Test, AKeyMayHaveAnyCharacter) {
  const std::string key = "odd/library/app:v1 +%41&=~ü";
  ASSERT_EQ(failure(s3_.put(key, "value")), "");
  EXPECT_EQ(run(s3_.read_small(key, 10)).value(), "value");
  EXPECT_THAT(run(s3_.list("odd/", 10)).value(), ::testing::ElementsAre(key));
}

TEST_F(S3Test, AWrongRegionAndAWrongClockAreCorrected) {
  S3::Options options = test::s3_options();
  options.access.bucket.region = "us-west-2";
  const kraken::test::SkewedClock clock({}, -std::chrono::hours(1));
  S3 confused(client_, pool_, options, clock);
  ASSERT_EQ(failure(confused.put("corrected", "value")), "");
  EXPECT_EQ(run(confused.read_small("corrected", 10)).value(), "value");
}

TEST_F(S3Test, WithTlsTheRequestIsTheSameAndTheCertificateCounts) {
  const net::test::Certificate certificate("IP:127.0.0.1");
  certificate.write(folder_.path() / "ca.pem");
  const net::test::TlsServer server(certificate, [](SSL* ssl) {
    const std::string request = net::test::TlsServer::read_until(ssl, "\r\n\r\n");
    const bool is_signed = request.starts_with("HEAD /images/a HTTP/1.1\r\n") && request.contains("AWS4-HMAC-SHA256 ");
    net::test::TlsServer::write(ssl,
                                is_signed ? "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n" : "HTTP/1.1 400 No\r\n\r\n");
  });
  const config::S3Backend settings{.bucket = "images",
                                   .endpoint = fmt::format("127.0.0.1:{}", server.port()),
                                   .aws_access_key_id = "id",
                                   .aws_secret_access_key = {"secret"}};
  S3::Options options = test::s3_options(settings);
  S3 of_strangers(client_, pool_, options);
  EXPECT_EQ(run(of_strangers.stat("a")).error().code, Code::kDenied);
  net::TlsOptions tls;
  tls.ca_file = folder_.path() / "ca.pem";
  options.access.tls = net::TlsClient::make(tls).value();
  S3 trusted(client_, pool_, options);
  EXPECT_EQ(run(trusted.stat("a")).value().bytes, 5U);
}

TEST(S3Parts, AreAsLargeAsConfiguredOrAsTheFileNeeds) {
  constexpr std::uint64_t kMiB = 1 << 20;
  EXPECT_EQ(part_bytes_for(200 * kMiB, 64 * kMiB), 64 * kMiB);
  EXPECT_EQ(part_bytes_for(200 * kMiB, 1), 5 * kMiB);
  EXPECT_EQ(part_bytes_for(1'000'000 * kMiB + 1, 64 * kMiB), 101 * kMiB);
}

TEST_F(S3Test, PartsMeetObjectLockAndKmsAndKeepTheStorageClass) {
  S3::Options options = test::s3_options(test::strict_s3_settings());
  options.single_bytes_max = options.part_bytes = kPart;
  S3 strict(client_, pool_, options);
  ASSERT_EQ(failure(strict.write("parts", large_file())), "");
  S3Service service(client_, pool_, options.access, system_clock());
  const auto headers = run(service.ask({.method = http::Method::kHead, .key = "parts"})).value().headers;
  EXPECT_EQ(headers.first("x-amz-storage-class"), "STANDARD_IA");
  options.encryption = {};
  S3 unencrypted(client_, pool_, options);
  EXPECT_THAT(failure(unencrypted.put("tag", "x")), HasSubstr("AccessDenied"));
}

TEST_F(S3Test, AnArchivedObjectIsFoundButCannotBeOpened) {
  S3::Options options = test::s3_options(test::mock_s3_settings());
  options.storage_class = "GLACIER";
  S3 archive(client_, pool_, options);
  ASSERT_EQ(failure(archive.write("archived", large_file())), "");
  const auto opened = run(archive.open("archived", 0));
  ASSERT_FALSE(opened);
  EXPECT_THAT(opened.error().detail, HasSubstr("the object is archived"));
}

}  // namespace
}  // namespace kraken::backend

#include "storage/backend/s3/sigv4.h"

#include <gmock/gmock.h>

namespace kraken::backend::sigv4 {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;

// The requests and signatures of "Signature Calculations for the Authorization Header: Transferring Payload in a Single
// Chunk", section "Examples: Signature Calculations", in the Amazon S3 API Reference
// (https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html).
class AwsExamples : public ::testing::Test {
 protected:
  std::string authorization(const Request& request) {
    return std::string(sign(request, credentials_, "us-east-1", now_).first("Authorization"));
  }

  Credentials credentials_{"AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", ""};
  const WallTime now_{std::chrono::seconds(1369353600)};  // 20130524T000000Z
  Request request_{.method = http::Method::kGet,
                   .host = "examplebucket.s3.amazonaws.com",
                   .target = "/",
                   .headers = {},
                   .payload = Digest::of("")};
};

TEST_F(AwsExamples, GetObject) {
  request_.target = target_of("/test.txt", {});
  request_.headers.add("Range", "bytes=0-9");
  EXPECT_EQ(authorization(request_),
            "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request, "
            "SignedHeaders=host;range;x-amz-content-sha256;x-amz-date, "
            "Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
}

TEST_F(AwsExamples, PutObject) {
  request_.method = http::Method::kPut;
  request_.target = target_of("/test$file.text", {});
  request_.headers.add("Date", "Fri, 24 May 2013 00:00:00 GMT");
  request_.headers.add("x-amz-storage-class", "REDUCED_REDUNDANCY");
  request_.payload = Digest::of("Welcome to Amazon S3.");
  EXPECT_THAT(authorization(request_),
              EndsWith("Signature=98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd"));
}

TEST_F(AwsExamples, GetBucketLifecycle) {
  request_.target = target_of("/", {{"lifecycle", ""}});
  EXPECT_THAT(authorization(request_),
              EndsWith("Signature=fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"));
}

TEST_F(AwsExamples, ListObjects) {
  request_.target = target_of("/", {{"prefix", "J"}, {"max-keys", "2"}});
  EXPECT_THAT(authorization(request_),
              EndsWith("Signature=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"));
}

TEST_F(AwsExamples, ASessionTokenIsSentAndSigned) {
  credentials_.session_token = "the token";
  const http::Headers headers = sign(request_, credentials_, "us-east-1", now_);
  EXPECT_EQ(headers.first("x-amz-security-token"), "the token");
  EXPECT_THAT(std::string(headers.first("Authorization")), HasSubstr(";x-amz-date;x-amz-security-token,"));
}

TEST(Target, IsEscapedOnceAndItsSlashesStay) {
  EXPECT_EQ(target_of("/root/app:v1 +%~", {{"b", "a/b c"}, {"a", "=&"}}),
            "/root/app%3Av1%20%2B%25~?a=%3D%26&b=a%2Fb%20c");
}

TEST(Target, HasItsQuerySortedByName) { EXPECT_EQ(target_of("/", {{"a-b", "1"}, {"a", "2"}}), "/?a=2&a-b=1"); }

}  // namespace
}  // namespace kraken::backend::sigv4

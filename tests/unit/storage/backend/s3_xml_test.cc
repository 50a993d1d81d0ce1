#include "storage/backend/s3/s3_xml.h"

#include <gmock/gmock.h>

namespace kraken::backend::s3_xml {
namespace {

using ::testing::ElementsAre;

TEST(S3Xml, APageHasItsKeysUnescapedAndWhatContinuesIt) {
  const Page page = parse_page(R"(<?xml version="1.0" encoding="UTF-8"?>
<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">
  <EncodingType>url</EncodingType><IsTruncated>true</IsTruncated><NextContinuationToken>1/+=</NextContinuationToken>
  <Contents><Key>a/b+c%2B</Key><Size>1</Size></Contents><Contents><Key>d</Key></Contents>
</ListBucketResult>)")
                        .value();
  EXPECT_THAT(page.keys, ElementsAre("a/b c+", "d"));
  EXPECT_EQ(page.next, "1/+=");
}

TEST(S3Xml, AKeyIsTakenAsItIsWhereTheServiceDoesNotEscape) {
  EXPECT_THAT(
      parse_page("<ListBucketResult><Contents><Key>a+%2B&amp;</Key></Contents></ListBucketResult>").value().keys,
      ElementsAre("a+%2B&"));
}

TEST(S3Xml, WhatIsNoListIsNoEmptyList) {
  for (const char* text : {"", "<html/>", "<ListBucketResult><Contents>", "<Error><Code>SlowDown</Code></Error>",
                           "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"})
    EXPECT_EQ(parse_page(text).error().code, Code::kProtocol) << text;
}

TEST(S3Xml, EntitiesOfADocumentTypeStayUnread) {
  const auto refusal = parse_refusal(R"(<!DOCTYPE Error [<!ENTITY x SYSTEM "file:///etc/hostname">]>
<Error><Code>&x;</Code></Error>)");
  EXPECT_EQ(refusal.value().code, "&x;");
}

TEST(S3Xml, ACompletionMayBeginWithWhiteSpaceAndEndInAnError) {
  EXPECT_TRUE(is_completion(
      "<?xml version=\"1.0\"?>\n  \n <CompleteMultipartUploadResult><ETag>a</ETag></CompleteMultipartUploadResult>"));
  EXPECT_FALSE(is_completion("<?xml version=\"1.0\"?>\n  \n <Error><Code>InternalError</Code></Error>"));
  EXPECT_FALSE(is_completion(""));
}

TEST(S3Xml, ACompletionNamesThePartsInTheirOrder) {
  const std::string etags[] = {"\"1\"", "a<b"};
  EXPECT_EQ(completion(etags),
            "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>\"1\"</ETag></Part>"
            "<Part><PartNumber>2</PartNumber><ETag>a&lt;b</ETag></Part></CompleteMultipartUpload>");
}

}  // namespace
}  // namespace kraken::backend::s3_xml

#include "src/core/digest.h"

#include <gtest/gtest.h>

namespace kraken {
namespace {

constexpr std::string_view kHelloHex = "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824";

TEST(Digest, OfBytesIsTheirSha256) {
  EXPECT_EQ(Digest::of("hello").hex(), kHelloHex);
  EXPECT_EQ(Digest::of("hello").str(), "sha256:" + std::string(kHelloHex));
}

TEST(Digest, ParsesEitherCaseAndPrintsLower) {
  const auto digest = Digest::parse("sha256:2CF24DBA5FB0A30E26E83B2AC5B9E29E1B161E5C1FA7425E73043362938B9824");
  ASSERT_TRUE(digest);
  EXPECT_EQ(digest->hex(), kHelloHex);
}

TEST(Digest, RefusesWhatIsNotExactlyOne) {
  const std::string hex(kHelloHex);
  for (const std::string& text : {std::string(), std::string("sha256:"), hex, "sha512:" + hex, "SHA256:" + hex, "sha256:" + hex + "0",
                                  "sha256:" + hex.substr(1), "sha256:" + hex.substr(1) + "g", "sha256:../" + hex.substr(3),
                                  "sha256:" + hex.substr(1) + std::string(1, '\0')}) {
    const auto digest = Digest::parse(text);
    ASSERT_FALSE(digest) << text;
    EXPECT_EQ(digest.error().code, Code::kInvalidArgument);
  }
}

TEST(Digest, ShardIdIsTheFirstTwoBytes) {
  const Digest digest = Digest::of("hello");
  EXPECT_EQ(digest.shard_id(), std::string_view("\x2c\xf2", 2));
  EXPECT_EQ(digest.prefix(), 0x2cf2);
}

TEST(Sha256, StreamInAnySplitGivesTheSameDigest) {
  const std::string text(1000, 'k');
  for (std::size_t split = 0; split <= text.size(); split += 37) {
    Sha256 hasher;
    hasher.update(text.substr(0, split));
    const Digest so_far = hasher.peek();
    EXPECT_EQ(so_far, Digest::of(text.substr(0, split)));
    hasher.update(text.substr(split));
    EXPECT_EQ(hasher.finish(), Digest::of(text));
  }
}

TEST(Crc32, IsTheOneOfEthernetAndZip) {
  EXPECT_EQ(crc32("123456789"), 0xcbf43926U);  // the check value of the catalogues
  EXPECT_EQ(crc32("6789", crc32("12345")), 0xcbf43926U);
  EXPECT_EQ(crc32(""), 0U);
}

// Sums are stored, and the library takes another way for every few lengths.
TEST(Crc32, IsTheDefinitionsAtEveryLengthAndAlignment) {
  std::string text(2'100, '\0');
  for (std::size_t i = 0; i < text.size(); ++i) text[i] = static_cast<char>(i * i >> 3);
  constexpr std::uint32_t kSoFar = 0x12345678;
  for (std::size_t first = 0; first < 64; ++first) {
    std::uint32_t remainder = ~kSoFar;
    for (std::size_t end = first; end < text.size(); ++end) {
      ASSERT_EQ(crc32(std::string_view(text).substr(first, end - first), kSoFar), ~remainder) << first << " to " << end;
      remainder ^= static_cast<unsigned char>(text[end]);
      for (int bit = 0; bit < 8; ++bit) remainder = remainder >> 1 ^ (remainder % 2 == 1 ? 0xedb88320U : 0U);
    }
  }
  EXPECT_EQ(crc32({}, kSoFar), kSoFar);
}

TEST(Crc32c, IsTheOneOfIscsi) {
  EXPECT_EQ(crc32c("123456789"), 0xe3069283U);
  EXPECT_EQ(crc32c(std::string(32, '\0')), 0x8a9136aaU);  // RFC 3720, B.4
  EXPECT_EQ(crc32c(""), 0U);
}

TEST(Crc32, CombineEqualsTheWhole) {
  const std::string text = "the quick brown fox jumps over the lazy dog";
  for (std::size_t split = 0; split <= text.size(); ++split) {
    const std::string tail = text.substr(split);
    EXPECT_EQ(crc32_combine(crc32(text.substr(0, split)), crc32(tail), tail.size()), crc32(text));
  }
}

}  // namespace
}  // namespace kraken

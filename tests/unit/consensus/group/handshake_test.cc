// What both sides of a connection learn of each other's version.

#include "consensus/group/wire/handshake.h"

#include <gtest/gtest.h>

#include "src/base/codec.h"

namespace kraken::group {
namespace {

Hello hello_after(std::uint64_t starts, std::uint32_t knows) {
  Hello hello{.from = "a",
              .to = "b",
              .shards = 8,
              .cluster_id = {},
              .self = {.incarnation = Incarnation::random(), .boot_epoch = starts, .run = 7},
              .knows = knows};
  for (std::uint64_t run = 1; run < starts && run <= kEarlierRunsMax; ++run)
    hello.earlier.push_back(static_cast<std::uint32_t>(run * 11));
  return hello;
}

TEST(HandshakeVersions, BothSidesSayWhatTheyKnow) {
  for (const std::uint64_t starts : {1U, 2U, 5U}) {
    const Hello hello = hello_after(starts, 9);
    const auto heard = decode_hello(encode(hello));
    ASSERT_TRUE(heard);
    EXPECT_EQ(heard->knows, 9U);
    EXPECT_EQ(heard->earlier, hello.earlier);
    const auto welcomed = decode_welcome(
        encode(Welcome{.accepted = true, .cluster_id = {}, .self = hello.self, .earlier = hello.earlier, .knows = 3}));
    ASSERT_TRUE(welcomed);
    EXPECT_EQ(welcomed->knows, 3U);
    EXPECT_EQ(welcomed->earlier, hello.earlier);
  }
}

TEST(HandshakeVersions, VersionOneSaysNothingOfIt) {
  const auto heard = decode_hello(encode(hello_after(5, kFirstVersion)));
  ASSERT_TRUE(heard);
  EXPECT_EQ(heard->knows, kFirstVersion);
  EXPECT_EQ(heard->earlier.size(), 4U);
}

/// A receiver takes at most kEarlierRunsMax words, and looks for the run that it met at [starts since then - 1].
TEST(HandshakeVersions, TheVersionMovesNoRun) {
  const Hello hello = hello_after(kEarlierRunsMax + 50, 2);
  const std::string bytes = encode(hello);
  const std::size_t ring_and_epoch = 8 + 1 + 4;
  Reader in(std::string_view(bytes).substr(bytes.size() - ring_and_epoch - 4 * kEarlierRunsMax - 2));
  ASSERT_EQ(in.u16(), kEarlierRunsMax);
  for (std::size_t i = 0; i + 3 < kEarlierRunsMax; ++i) ASSERT_EQ(in.u32(), hello.earlier[i]);
  const auto heard = decode_hello(bytes);
  ASSERT_TRUE(heard);
  EXPECT_EQ(heard->knows, 2U);
  EXPECT_EQ(heard->earlier.size(), kEarlierRunsMax - 3);
}

}  // namespace
}  // namespace kraken::group

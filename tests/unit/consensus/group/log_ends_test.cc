#include "consensus/group/wire/log_ends.h"

#include <gtest/gtest.h>

namespace kraken::group {
namespace {

LogEnd end(std::uint64_t term, std::uint64_t last, std::uint64_t replica = 7) {
  return {.shard = ShardId{3}, .replica = raft::ReplicaId{replica}, .term = raft::Term{term}, .last = raft::Index{last}};
}

TEST(LogEnds, ALogThatEndsBeforeWhatItAcknowledgedHasForgotten) {
  EXPECT_TRUE(has_forgotten(end(5, 99), end(5, 100)));
  EXPECT_TRUE(has_forgotten(end(4, 99), end(5, 100))) << "the term went with the entries";
  EXPECT_FALSE(has_forgotten(end(5, 100), end(5, 100)));
  EXPECT_FALSE(has_forgotten(end(5, 101), end(5, 100)));
  EXPECT_FALSE(has_forgotten(end(4, 101), end(5, 100))) << "it had not written down the term yet; all it acknowledged is there";
  EXPECT_FALSE(has_forgotten(end(6, 99), end(5, 100))) << "a later leader may have cut it";
  EXPECT_FALSE(has_forgotten(end(5, 99, 8), end(5, 100))) << "another replica";
}

TEST(LogEnds, TravelAsTheyAre) {
  const std::string bytes = encode({end(1, 2), end(3, 4, 5)});
  const auto read = decode_log_ends(bytes).value();
  ASSERT_EQ(read.size(), 2U);
  EXPECT_EQ(encode(read), bytes);
  EXPECT_EQ(read[1].last, raft::Index{4});
  EXPECT_TRUE(decode_log_ends("").value().empty());
  EXPECT_EQ(decode_log_ends(bytes.substr(1)).error().code, Code::kProtocol);
}

}  // namespace
}  // namespace kraken::group

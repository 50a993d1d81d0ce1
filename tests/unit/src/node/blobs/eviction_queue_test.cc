#include "src/node/blobs/upkeep/eviction_queue.h"

#include <gtest/gtest.h>

namespace kraken::blobs {
namespace {

using enum EvictionQueue::Kind;

EvictionQueue::Entry read_at(int second) { return {WallTime(std::chrono::seconds(second)), {}}; }

TEST(EvictionQueue, BlobsThatMustStayHideNoOthers) {
  EvictionQueue queue(100);
  int next = 0;
  do {
    queue.begin_scan();
    for (int second = 249; second >= 0; --second) queue.add(kDurable, read_at(second));
    while (const auto entry = queue.pop({}, WallTime::max(), true)) ASSERT_EQ(*entry, read_at(next++));
  } while (queue.has_more({}));
  EXPECT_EQ(next, 250);
}

TEST(EvictionQueue, TakesTheOldestThatIsAllowed) {
  EvictionQueue queue;
  for (int second = 0; const auto kind : {kUnknown, kSmall, kCached, kDurable}) queue.add(kind, read_at(second++));
  EXPECT_FALSE(queue.pop({}, read_at(3).read_at, true));
  for (const int second : {2, 3, 0}) EXPECT_EQ(queue.pop({.cached = true}, WallTime::max(), true), read_at(second));
  EXPECT_EQ(queue.pop({.cached = true, .small = true}, WallTime::max(), false), read_at(1));
}

}  // namespace
}  // namespace kraken::blobs

#include "src/base/ttl_cache.h"

#include <gtest/gtest.h>

#include <memory>
#include <random>
#include <vector>

namespace kraken {
namespace {

WallTime at(int seconds) { return WallTime(std::chrono::seconds(seconds)); }

/// The one-letter keys that are present. It looks them up, so they count as used.
std::string present(const TtlCache<int>& cache, WallTime now) {
  std::string keys;
  for (const char key : std::string("abcdef"))
    if (cache.find({key}, now)) keys += key;
  return keys;
}

TEST(TtlCache, AFullOneStillKeepsWhatCameLately) {
  constexpr std::size_t kMost = 128;
  TtlCache<int> remembered(kMost);
  std::mt19937 random(1);
  std::vector<std::string> keys;
  for (int i = 0; i < 10'000; ++i) {
    keys.push_back(std::to_string(random()));
    remembered.add(keys.back(), i, WallTime::max(), WallTime());
  }
  const auto kept_of_last = [&](std::size_t count) {
    std::size_t kept = 0;
    for (std::size_t i = keys.size() - count; i < keys.size(); ++i)
      if (remembered.find(keys[i], WallTime())) ++kept;
    return kept;
  };
  EXPECT_EQ(kept_of_last(keys.size()), kMost);
  EXPECT_EQ(kept_of_last(kMost), kMost);
}

TEST(TtlCache, EvictsTheLeastRecentlyUsedWhateverItsLifetime) {
  TtlCache<int> cache(3);
  cache.add("a", 1, at(10), at(0));
  cache.add("b", 2, at(30), at(0));
  cache.add("c", 3, at(20), at(0));
  EXPECT_EQ(cache.find("a", at(1)), 1);
  cache.add("d", 4, at(5), at(1));
  EXPECT_EQ(present(cache, at(1)), "acd");
}

TEST(TtlCache, EvictsAnExpiredEntryBeforeALiveOne) {
  TtlCache<int> cache(3);
  cache.add("a", 1, at(100), at(0));
  cache.add("b", 2, at(10), at(0));
  cache.add("c", 3, at(100), at(0));
  EXPECT_EQ(present(cache, at(9)), "abc");
  cache.add("d", 4, at(100), at(10));
  EXPECT_EQ(present(cache, at(10)), "acd");
}

TEST(TtlCache, AnInsertionEvictsOneEntryHoweverManyHaveExpired) {
  const auto value = std::make_shared<int>();
  TtlCache<std::shared_ptr<int>> cache(1000);
  for (int i = 0; i < 1000; ++i) cache.add(std::to_string(i), value, at(1), at(0));
  const auto before = value.use_count();
  cache.add("new", nullptr, at(3), at(2));
  EXPECT_EQ(value.use_count(), before - 1);
}

TEST(TtlCache, ReplacingOrRemovingAnEntryEvictsNoOther) {
  TtlCache<int> cache(2);
  cache.add("a", 1, at(100), at(0));
  cache.add("b", 2, at(10), at(0));
  cache.add("b", 3, at(20), at(1));
  EXPECT_EQ(cache.find("b", at(19)), 3);
  EXPECT_EQ(present(cache, at(20)), "a");
  cache.add("c", 4, at(2), at(2));
  EXPECT_EQ(present(cache, at(2)), "ab");
  cache.add("b", 5, at(2), at(2));
  EXPECT_EQ(present(cache, at(1)), "a") << "even if the clock goes back";
}

}  // namespace
}  // namespace kraken

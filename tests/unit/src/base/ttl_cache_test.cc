#include "src/base/ttl_cache.h"

#include <gtest/gtest.h>

#include <memory>
#include <random>
#include <vector>

#include "src/base/vitals.h"

namespace kraken {
namespace {

WallTime at(int seconds) { return WallTime(std::chrono::seconds(seconds)); }

constexpr CacheKind kKind = CacheKind::kLastDenial;

/// The budget for so many numbers with short keys.
std::size_t room_for(std::size_t count) {
  TtlCache<int> one(kKind);
  one.add("a", 1, at(1), at(0));
  return count * one.bytes();
}

/// The one-letter keys that are present. It looks them up, so they count as used.
std::string present(const TtlCache<int>& cache, WallTime now) {
  std::string keys;
  for (const char key : std::string("abcdef"))
    if (cache.find({key}, now)) keys += key;
  return keys;
}

TEST(TtlCache, AFullOneStillKeepsWhatCameLately) {
  constexpr std::size_t kMost = 128;
  TtlCache<int> remembered(kKind, room_for(kMost));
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
  TtlCache<int> cache(kKind, room_for(3));
  cache.add("a", 1, at(10), at(0));
  cache.add("b", 2, at(30), at(0));
  cache.add("c", 3, at(20), at(0));
  EXPECT_EQ(cache.find("a", at(1)), 1);
  cache.add("d", 4, at(5), at(1));
  EXPECT_EQ(present(cache, at(1)), "acd");
}

TEST(TtlCache, EvictsAnExpiredEntryBeforeALiveOne) {
  TtlCache<int> cache(kKind, room_for(3));
  cache.add("a", 1, at(100), at(0));
  cache.add("b", 2, at(10), at(0));
  cache.add("c", 3, at(100), at(0));
  EXPECT_EQ(present(cache, at(9)), "abc");
  cache.add("d", 4, at(100), at(10));
  EXPECT_EQ(present(cache, at(10)), "acd");
}

TEST(TtlCache, AnInsertionEvictsOneEntryHoweverManyHaveExpired) {
  const auto value = std::make_shared<int>();
  TtlCache<std::shared_ptr<int>> cache(kKind, room_for(1000));
  for (int i = 0; i < 2000; ++i) cache.add(std::to_string(i), value, at(1), at(0));
  const auto before = value.use_count();
  cache.add("new", std::make_shared<int>(), at(3), at(2));
  EXPECT_EQ(value.use_count(), before - 1);
}

TEST(TtlCache, ReplacingOrRemovingAnEntryEvictsNoOther) {
  TtlCache<int> cache(kKind, room_for(2));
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

TEST(TtlCache, StaysWithinItsBudgetWhateverTheSizes) {
  constexpr std::size_t kBudget = 100'000;
  TtlCache<std::vector<std::string>> cache(kKind, kBudget);
  std::mt19937 random(1);
  for (int now = 0; now < 5000; ++now) {
    const std::string key = std::to_string(random() % 100);
    const std::vector<std::string> names(random() % 50, std::string(random() % 500, 'x'));
    cache.add(key, names, at(now + 1 + static_cast<int>(random() % 50)), at(now));
    ASSERT_EQ(cache.find(key, at(now)), names);
    ASSERT_LE(cache.bytes(), kBudget);
    std::size_t text_bytes = 0;
    for (int other = 0; other < 100; ++other)
      if (const auto kept = cache.find(std::to_string(other), at(now)); kept && !kept->empty())
        text_bytes += kept->size() * kept->front().size();
    ASSERT_LE(text_bytes, cache.bytes());
  }
  for (int key = 0; key < 100; ++key) cache.remove(std::to_string(key));
  EXPECT_EQ(cache.bytes(), 0U);
}

TEST(TtlCache, AnEntryBeyondTheBudgetStaysUntilTheNext) {
  TtlCache<std::string> cache(kKind, 1000);
  cache.add("large", std::string(5000, 'x'), at(10), at(0));
  EXPECT_TRUE(cache.find("large", at(0)));
  cache.add("small", "x", at(10), at(0));
  EXPECT_FALSE(cache.find("large", at(0)));
}

TEST(TtlCache, ASweepFreesWhatHasExpiredInACacheThatIsNotFull) {
  const auto value = std::make_shared<int>();
  TtlCache<std::shared_ptr<int>> cache(kKind, 1 << 20);
  for (int i = 0; i < 1000; ++i) cache.add(std::to_string(i), value, at(1), at(0));
  cache.add("lasting", value, WallTime::max(), at(0));
  ASSERT_EQ(value.use_count(), 1002);
  sweep_caches();
  EXPECT_EQ(value.use_count(), 2);
}

TEST(TtlCache, BudgetsFollowTheMemoryLimitWithinBounds) {
  const auto megabytes = [](std::uint64_t limit) { return cache_budget(CacheKind::kLongLists, limit << 20) >> 20; };
  EXPECT_EQ(megabytes(64), 8U);
  EXPECT_EQ(megabytes(512), 16U);
  EXPECT_EQ(megabytes(1024), 32U);
  EXPECT_EQ(megabytes(500'000), 64U);
}

TEST(TtlCache, SizeAndBudgetAreExported) {
  TtlCache<int> cache(kKind, 5000);
  cache.add("a", 1, WallTime::max(), at(0));
  const std::string page = vitals::scrape();
  EXPECT_TRUE(page.contains(fmt::format("kraken_memory_cache_bytes{{cache=\"last_denial\"}} {}\n", cache.bytes())));
  EXPECT_TRUE(page.contains("kraken_memory_cache_budget_bytes{cache=\"last_denial\"} 5000\n"));
}

}  // namespace
}  // namespace kraken

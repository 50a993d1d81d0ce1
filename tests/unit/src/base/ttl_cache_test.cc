#include "src/base/ttl_cache.h"

#include <gtest/gtest.h>

#include <random>
#include <vector>

namespace kraken {
namespace {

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
  EXPECT_GE(kept_of_last(20), 15U);
}

}  // namespace
}  // namespace kraken

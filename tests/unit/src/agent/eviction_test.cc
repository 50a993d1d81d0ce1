#include "src/agent/cache/eviction.h"

#include <gtest/gtest.h>

namespace kraken::agent {
namespace {

Digest blob(char name) { return Digest::of(std::string(1, name)); }

using Blobs = std::vector<Digest>;

TEST(Eviction, TheLeastRecentlyUsedGoAndNoMoreThanIsNeeded) {
  const std::vector<Evictable> all = {{blob('c'), 60, 3, 0}, {blob('a'), 60, 1, 0}, {blob('b'), 60, 2, 0}};
  EXPECT_EQ(choose_leaving(all, 1), Blobs{blob('a')});
  EXPECT_EQ(choose_leaving(all, 60), Blobs{blob('a')});
  EXPECT_EQ(choose_leaving(all, 61), (Blobs{blob('a'), blob('b')}));
  EXPECT_EQ(choose_leaving(all, 180), (Blobs{blob('a'), blob('b'), blob('c')}));
  EXPECT_EQ(choose_leaving(all, 0), Blobs{});
}

TEST(Eviction, WhereNotEvenAllAreEnoughNoneIsChosen) {
  EXPECT_EQ(choose_leaving({{blob('a'), 60, 1, 0}}, 61), std::nullopt);
  EXPECT_EQ(choose_leaving({}, 1), std::nullopt);
}

TEST(Eviction, SmallOnesThatALargerOneMakesNeedlessStay) {
  EXPECT_EQ(choose_leaving({{blob('a'), 1, 1, 0}, {blob('b'), 2, 2, 0}, {blob('c'), 60, 3, 0}}, 60), Blobs{blob('c')});
  EXPECT_EQ(choose_leaving({{blob('a'), 1, 1, 0}, {blob('b'), 2, 2, 0}, {blob('c'), 60, 3, 0}}, 61),
            (Blobs{blob('a'), blob('c')}));
}

TEST(Eviction, WhatWasNotUsedSinceTheStartGoesFirstInTheOrderOfItsAccessTimes) {
  const std::vector<Evictable> all = {{blob('a'), 10, 1, 5}, {blob('b'), 10, 0, 200}, {blob('c'), 10, 0, 100}};
  EXPECT_EQ(choose_leaving(all, 20), (Blobs{blob('c'), blob('b')}));
}

}  // namespace
}  // namespace kraken::agent

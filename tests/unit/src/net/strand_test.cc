#include "src/net/strand.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <latch>
#include <vector>

namespace kraken::net {
namespace {

TEST(Strand, RunsItsJobsOneAfterTheOtherAndAllBeforeThePoolStops) {
  FilePool pool(4, 1);
  const auto strand = std::make_shared<Strand>(pool);
  std::vector<int> ran;
  for (int i = 0; i < 10'000; ++i) ASSERT_TRUE(strand->post([&ran, i] { ran.push_back(i); }));
  pool.stop();
  EXPECT_EQ(ran.size(), 10'000U);
  EXPECT_TRUE(std::ranges::is_sorted(ran));
  EXPECT_FALSE(strand->post([] {}));
}

TEST(Strand, KeepsNoJobThatThePoolRefused) {
  FilePool pool(1, 4);
  const auto strand = std::make_shared<Strand>(pool);
  pool.stop();
  EXPECT_FALSE(strand->post([] {}));
  EXPECT_FALSE(strand->post([] {})) << "it would wait behind the first for ever";
}

TEST(Strand, LetsWhoWaitsForItsThreadGoFirst) {
  std::latch posted(1);
  std::latch ended(1);
  bool other_ran = false;
  FilePool pool(1, 4);
  const auto strand = std::make_shared<Strand>(pool);
  strand->post([&] { posted.wait(); });
  strand->post([&] {
    EXPECT_TRUE(other_ran);
    ended.count_down();
  });
  pool.post([&] { other_ran = true; });
  posted.count_down();
  ended.wait();
}

}  // namespace
}  // namespace kraken::net

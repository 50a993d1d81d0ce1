#include "src/net/transfer_slots.h"

#include <gtest/gtest.h>

#include "src/net/loop.h"
#include "src/net/manual_clock.h"

namespace kraken::net {
namespace {

/// Each transfer takes a second.
class TransferSlotsTest : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kSmall = TransferSlots::kSmallBytesMax, kLarge = kSmall + 1;

  Result<> run(std::size_t count, std::uint64_t bytes) {
    const auto step = std::bind_front(&TransferSlotsTest::transfer, this);
    return clock_.run(loop_.executor(), slots_.for_each(std::vector(count, bytes), step));
  }

  Task<> transfer(std::size_t index) {
    ++begun_;
    most_ = std::max(most_, ++running_);
    if (index != failing_) KR_CO_CHECK(co_await sleep_for(std::chrono::seconds(1)));
    --running_;
    if (index == failing_) co_return fail(Code::kIo, "broken");
    co_return Result<>();
  }

  ManualClock clock_;
  Loop loop_;
  TransferSlots slots_{3};
  std::size_t begun_ = 0, running_ = 0, most_ = 0, failing_ = SIZE_MAX;
};

TEST_F(TransferSlotsTest, ManySmallTransfersOverlap) {
  EXPECT_TRUE(run(200, kSmall));
  EXPECT_EQ(begun_, 200U);
  EXPECT_EQ(most_, TransferSlots::kSmallAtOnce);
}

TEST_F(TransferSlotsTest, FewLargeTransfersOverlap) {
  EXPECT_TRUE(run(10, kLarge));
  EXPECT_EQ(begun_, 10U);
  EXPECT_EQ(most_, 3U);
}

TEST_F(TransferSlotsTest, NoTransferThatWaitedBeginsAfterAFailure) {
  failing_ = 3;
  EXPECT_EQ(run(100, kLarge).error().code, Code::kIo);
  EXPECT_LE(begun_, 6U);
  EXPECT_EQ(running_, 0U);
}

}  // namespace
}  // namespace kraken::net

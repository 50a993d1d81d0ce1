#include "src/base/assert.h"

#include <gtest/gtest.h>

namespace kraken {
namespace {

[[gnu::noinline]] void require_an_even_number(int number) { KR_ASSERT(number % 2 == 0); }

TEST(AssertDeathTest, PrintsTheExpressionAndTheStack) {
  // Other tests of this program have started threads, so a child that only forks could inherit a held lock.
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_DEATH(require_an_even_number(1), "assertion failed: number % 2 == 0.*loaded at 0x.*require_an_even_number");
}

}  // namespace
}  // namespace kraken

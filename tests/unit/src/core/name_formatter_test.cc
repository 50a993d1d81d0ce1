#include <gtest/gtest.h>

#include <vector>

#include "src/core/digest_name.h"
#include "src/core/join_token.h"
#include "src/core/names.h"

namespace kraken {
namespace {

static_assert(!fmt::is_formattable<JoinToken>::value, "a secret must not be printed by accident");

TEST(NameFormatter, PrintsNamesAsStringsArePrinted) {
  const QualifiedTag name = QualifiedTag::parse("team/app:v1").value();
  EXPECT_EQ(fmt::format("{} {:>10}|{:<{}}|", name, name.repository, name.tag, 4), "team/app:v1   team/app|v1  |");
  EXPECT_EQ(fmt::format("{:.15}", Digest::of("")), "sha256:e3b0c442");
  EXPECT_EQ(fmt::format("{:.15}", DigestName::sha512_of("")), "sha512:cf83e135");
  EXPECT_EQ(fmt::format("{}", fmt::join(std::vector{name.tag, name.tag}, ", ")), "v1, v1");
}

}  // namespace
}  // namespace kraken

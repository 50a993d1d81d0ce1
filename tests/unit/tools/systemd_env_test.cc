#include "tools/deploy/systemd_env.h"

#include <gtest/gtest.h>

namespace kraken::tools::deploy {
namespace {

TEST(SystemdEnv, ReadsValuesAsSystemdDoes) {
  const Variables values_by_text{
      {"  A = two words \t\r\n", "two words"},
      {"A=", ""},
      {"A=1\nA=2", "2"},
      {"A=$B ${B} # no comment", "$B ${B} # no comment"},
      {R"(A=it's "so")", R"(it's "so")"},
      {R"(A=a\b\\\ )", R"(ab\ )"},
      {"A=one \\\ntwo", "one two"},
      {R"(A=' \" ')", R"( \" )"},
      {R"(A="it's \"\\\$\` \n")", R"(it's "\$` \n)"},
      {"A=\"one\\\ntwo\nA=three\"", "onetwo\nA=three"},
      {R"(A='a' "b" c 'd')", "abc 'd'"},
      {"A='never closed\n", "never closed\n"},
      {"A=1\n#A=2\n ;A=3\n# continued \\\nA=4\nA\nexport A=5\n", "1"},
  };
  for (const auto& [text, value] : values_by_text) EXPECT_EQ(parse_systemd_env(text).at("A"), value) << text;
}

TEST(SystemdEnv, ReadsWhatItWrites) {
  const Variables variables{{"A", R"(both ' and " \ $x `y` \)"}, {"B", R"( "a" \ $b )"}, {"C", ""}};
  EXPECT_EQ(parse_systemd_env(format_systemd_env(variables)), variables);
}

}  // namespace
}  // namespace kraken::tools::deploy

#include "tools/output.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

namespace kraken::tools {
namespace {

TEST(TakePrintable, EscapesTheSameWhereverTheTextIsSplit) {
  const std::string text = "a\x1b[31m\r\tgr\xc3\xbcn \xf0\x9f\x90\x99\xc2\x9b\x7f\xff\xe2\x82\n";
  for (std::size_t split = 0; split <= text.size(); ++split) {
    std::string pending = text.substr(0, split);
    std::string shown = take_printable(pending);
    shown += take_printable(pending.append(text, split));
    EXPECT_EQ(shown, "a\\x1b[31m\\x0d\tgr\xc3\xbcn \xf0\x9f\x90\x99\\u009b\\u007f\\xff\\xe2\\x82\n") << split;
    EXPECT_EQ(pending, "");
  }
}

TEST(TakePrintable, JsonKeepsItsMeaning) {
  const nlohmann::json document{{"reason", "\x1b\n\x7f\xc2\x85\xc2\xa0"}};
  std::string pending = document.dump(2);
  EXPECT_TRUE(nlohmann::json::parse(take_printable(pending)) == document);
}

}  // namespace
}  // namespace kraken::tools

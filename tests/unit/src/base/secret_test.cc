#include "src/base/secret.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/base/file.h"
#include "tests/unit/temporary_folder.h"

namespace kraken {
namespace {

using testing::HasSubstr;

TEST(Secret, IsTheLineAsItWouldBeTyped) {
  for (const char* text : {" p w ", " p w \n", " p w \r\n", "\xEF\xBB\xBF p w \r\n", " p w \n \t\n\n"})
    EXPECT_EQ(secret_of(text).value_or("refused"), " p w ") << text;
}

TEST(Secret, WhatCannotBeMeantIsRefusedWithoutBeingQuoted) {
  using namespace std::string_view_literals;
  for (const auto& [text, why] : {std::pair(""sv, "empty"),
                                  {" \r\n"sv, "empty"},
                                  {"\xEF\xBB\xBF\n"sv, "empty"},
                                  {"\nhunter"sv, "one line"},
                                  {"hunter\nhunter"sv, "one line"},
                                  {"\xFF\xFEh\0u\0"sv, "UTF-16"}}) {
    const auto secret = secret_of(text);
    ASSERT_FALSE(secret) << why;
    EXPECT_THAT(secret.error().detail, testing::AllOf(HasSubstr(why), testing::Not(HasSubstr("hunter"))));
  }
}

TEST(Secret, AnErrorNamesTheFile) {
  const test::TemporaryFolder folder;
  ASSERT_TRUE(file::replace(folder.path() / "token", "\n"));
  EXPECT_THAT(read_secret(folder.path() / "token").error().detail, HasSubstr("token: the secret is empty"));
  ASSERT_TRUE(file::replace(folder.path() / "token", "word\n"));
  EXPECT_EQ(read_secret(folder.path() / "token").value_or(""), "word");
}

}  // namespace
}  // namespace kraken

// The same for GoogleTest programs.
#pragma once

#include "cmake/precompiled.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kraken_precompiled {

inline void use_assertions(const std::string& text, std::string_view view, const Strings& strings) {
  EXPECT_EQ(text, text) << text << view << 1 << 1UL;
  EXPECT_EQ(view, view);
  EXPECT_EQ(strings, strings);
  EXPECT_EQ(1, 1);
  EXPECT_EQ(1UL, 1U);
  EXPECT_EQ(1UL, 1UL);
  EXPECT_EQ(nlohmann::json(), nlohmann::json());
  EXPECT_THAT(text, testing::HasSubstr(""));
}

}  // namespace kraken_precompiled

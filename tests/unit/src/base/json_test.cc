#include "src/base/json.h"

#include <gtest/gtest.h>

namespace kraken {
namespace {

/// The document as it was read, or the error.
std::string read_json(std::string_view text, const JsonLimits& limits = {}) {
  const auto tree = parse_json<nlohmann::ordered_json>(text, limits);
  return tree ? tree->dump() : tree.error().detail;
}

TEST(Json, EachLimitIsExactAndNamed) {
  const std::string text = R"({"a":[1,{}],"b":"[[["})";
  EXPECT_EQ(read_json(text, {.bytes = 22, .values = 5, .depth = 3}), text);
  EXPECT_EQ(read_json(text, {.bytes = 21}), "the JSON has more than 21 bytes");
  EXPECT_EQ(read_json(text, {.values = 4}), "the JSON has more than 4 values");
  EXPECT_EQ(read_json(text, {.depth = 2}), "the JSON is nested more than 2 levels deep");
}

TEST(Json, EveryEntryPointRefusesDeepNesting) {
  const std::string text = R"({"a":)" + std::string(1'000'000, '[') + std::string(1'000'000, ']') + "}";
  EXPECT_EQ(scan_json(text, {}).error().code, Code::kProtocol);
  EXPECT_FALSE(parse_json(text).has_value());
  EXPECT_TRUE(json_or_null(text).is_null());
  EXPECT_EQ(parse_json_object(text, "x.json").error().detail,
            "x.json is not a valid JSON object: the JSON is nested more than 72 levels deep");
}

TEST(Json, ASyntaxErrorHasALineAndNoText) {
  EXPECT_EQ(read_json("{\n\"password\": \"secret\n}"), "JSON syntax error in line 2");
  for (const char* text : {"", "{} {}", "[1e999]"}) EXPECT_EQ(read_json(text), "JSON syntax error in line 1") << text;
}

TEST(Json, SkippedMembersCountOnlyForDepth) {
  constexpr std::string_view kSkipped[] = {"x"};
  const std::string text = R"({"x":[1,2,{"y":3}],"a":{"x":4},"x":{}})";
  EXPECT_EQ(read_json(text, {.values = 3, .skipped = kSkipped}), R"({"a":{"x":4}})");
  EXPECT_EQ(read_json(text, {.depth = 2, .skipped = kSkipped}), "the JSON is nested more than 2 levels deep");
}

TEST(Json, TheLastOfEqualKeysCountsInObjectsOfAnySize) {
  for (const int keys : {1, 32, 33, 200}) {
    std::string text = "{";
    for (int i = 0; i < 2 * keys; ++i) text += fmt::format(R"("k{}":[{}],)", i % keys, i);
    text.back() = '}';
    EXPECT_EQ(read_json(text), nlohmann::ordered_json::parse(text).dump());
    EXPECT_EQ(json_or_null(text).dump(), nlohmann::json::parse(text).dump());
  }
}

}  // namespace
}  // namespace kraken

#include "storage/kv/cached_snapshot.h"

#include <gtest/gtest.h>

namespace kraken::kv {
namespace {

/// Has every tag, with its key as its value, and nothing else.
class Tags final : public View {
 public:
  Result<std::optional<std::string>> get(Family family, std::string_view key) const override {
    ++gets;
    if (is_broken) return fail(Code::kIo, "the disk is gone");
    return family == Family::kTag ? std::optional<std::string>(key) : std::nullopt;
  }
  Result<> scan(Family /*family*/, std::string_view from, std::string_view /*to*/, bool /*reverse*/,
                const Each& each) const override {
    each(from, from);
    return {};
  }
  mutable std::size_t gets = 0;
  bool is_broken = false;
};

class CachedSnapshotTest : public ::testing::Test {
 protected:
  std::optional<std::string> get(const std::string& key, Family family = Family::kTag) {
    return cached_.get(family, key).value();
  }
  std::unique_ptr<Tags> made_ = std::make_unique<Tags>();
  Tags& below_ = *made_;
  CachedSnapshot cached_{std::move(made_)};
};

TEST_F(CachedSnapshotTest, ARowOrItsAbsenceIsReadOnce) {
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(get("a"), "a");
    EXPECT_EQ(get("a", Family::kManifest), std::nullopt);
  }
  EXPECT_EQ(below_.gets, 2U);
}

TEST_F(CachedSnapshotTest, AnErrorIsNotKept) {
  below_.is_broken = true;
  EXPECT_EQ(cached_.get(Family::kTag, "a").error().code, Code::kIo);
  below_.is_broken = false;
  EXPECT_EQ(get("a"), "a");
}

TEST_F(CachedSnapshotTest, LongRowsAreNotKept) {
  const std::string key(CachedSnapshot::kRowBytes / 2 + 1, 'k');
  for (int i = 0; i < 2; ++i) EXPECT_EQ(get(key), key);
  EXPECT_EQ(below_.gets, 2U);
}

TEST_F(CachedSnapshotTest, AFullOneForgetsAndLearnsAnew) {
  for (std::size_t i = 0; i <= CachedSnapshot::kRows; ++i) get(std::to_string(i));
  below_.gets = 0;
  get(std::to_string(CachedSnapshot::kRows));
  EXPECT_EQ(below_.gets, 0U);
  EXPECT_EQ(get("0"), "0");
  EXPECT_EQ(below_.gets, 1U);
}

}  // namespace
}  // namespace kraken::kv

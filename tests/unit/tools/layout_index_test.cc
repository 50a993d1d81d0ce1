#include "tools/client/layout_index.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "src/base/file.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::client {
namespace {

class LayoutIndexTest : public testing::Test {
 protected:
  using Tree = nlohmann::ordered_json;

  /// Stores a manifest, and returns its entry for the index.
  Tree put(const std::string& name, const Tree& subject = Tree()) const {
    const Tree config{{"mediaType", "a/b"}, {"digest", Digest::of(name).str()}, {"size", 1}};
    const Tree manifest{{"schemaVersion", 2},
                        {"mediaType", media_type::kOciManifest},
                        {"config", config},
                        {"layers", Tree::array()},
                        {"subject", subject}};
    const std::string body = manifest.dump();
    EXPECT_TRUE(file::make_folders(layout_ / kBlobDirectory));
    EXPECT_TRUE(file::replace(layout_ / kBlobDirectory / Digest::of(body).hex(), body));
    return {{"mediaType", media_type::kOciManifest}, {"digest", Digest::of(body).str()}, {"size", body.size()}};
  }
  static Tree tagged(Tree entry, const std::string& tag) {
    entry["annotations"][kTagKey] = tag;
    return entry;
  }

  const kraken::test::TemporaryFolder folder_;
  const std::filesystem::path layout_ = folder_.path();
};

TEST_F(LayoutIndexTest, AttachmentsAreNoImages) {
  const Tree image = put("image");
  const Digest digest = image_of(image).digest;
  const Tree signature = tagged(put("signature"), "sha256-" + digest.hex() + ".sig");
  ASSERT_TRUE(write_index(layout_, Tree::array({tagged(image, "v1"), put("referrer", image), signature})));
  const LayoutContents contents = read_layout(layout_).value();
  ASSERT_EQ(contents.images.size(), 1U);
  EXPECT_EQ(contents.images[0].tag, "v1");
  EXPECT_EQ(contents.attachments.count(digest), 2U);
}

TEST_F(LayoutIndexTest, AnIndexMayBeLargerThanAManifest) {
  const Tree image = put("image");
  Tree entries = Tree::array();
  for (int i = 0; i < 12'000; ++i) entries.push_back(tagged(image, fmt::format("{:0120}", i)));
  ASSERT_TRUE(write_index(layout_, entries));
  ASSERT_GT(std::filesystem::file_size(layout_ / "index.json"), kManifestBytesMax);
  EXPECT_EQ(read_layout(layout_).value().images.size(), 12'000U);
}

TEST_F(LayoutIndexTest, AnIndexThatCouldNotBeReadIsNotWritten) {
  const Tree image = put("image");
  ASSERT_TRUE(write_index(layout_, Tree::array({image}), {.values = 10}));
  const auto written = write_index(layout_, Tree::array({image, image}), {.values = 10});
  ASSERT_FALSE(written);
  EXPECT_THAT(written.error().detail, testing::HasSubstr("more than 10 values"));
  EXPECT_EQ(read_index(layout_).value().size(), 1U);
}

TEST_F(LayoutIndexTest, DeepNestingIsRefused) {
  const std::string nested = std::string(500'000, '[') + std::string(500'000, ']');
  ASSERT_TRUE(file::replace(layout_ / "index.json", R"({"x":)" + nested + R"(,"manifests":[]})"));
  EXPECT_THAT(read_layout(layout_).error().detail, testing::HasSubstr("nested more than 72 levels"));
}

}  // namespace
}  // namespace kraken::client

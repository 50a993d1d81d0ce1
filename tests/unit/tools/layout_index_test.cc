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
  static Tree with(Tree entry, const std::string& key, const std::string& value) {
    entry["annotations"][key] = value;
    return entry;
  }
  static Tree tagged(Tree entry, const std::string& tag) { return with(std::move(entry), kTagKey, tag); }
  static Tree of_kind(Tree entry, const std::string& kind) {
    return with(std::move(entry), "kind", "dev.cosignproject.cosign/" + kind);
  }

  const kraken::test::TemporaryFolder folder_;
  const std::filesystem::path layout_ = folder_.path();
};

TEST_F(LayoutIndexTest, AttachmentsAreNoImages) {
  const Tree image = put("image");
  const Digest digest = image_of(image).digest;
  const Tree signature = tagged(put("signature"), "sha256-" + digest.hex() + ".sig");
  ASSERT_TRUE(write_index(layout_, Tree::array({tagged(image, "v1"), put("referrer", image), signature})));
  const Layout contents = read_layout(layout_).value();
  ASSERT_EQ(contents.images.size(), 1U);
  EXPECT_EQ(contents.images[0].name.tag, "v1");
  EXPECT_EQ(contents.attachments.count(digest), 2U);
}

TEST_F(LayoutIndexTest, NamesStayWhole) {
  const Tree image = put("image");
  const std::string digest = image_of(image).digest.str();
  const auto name_of = [&](const std::string& whole, const std::string& tag) {
    const LayoutName name = image_of(with(tagged(image, tag), kNameKey, whole)).name;
    return name.repository + " " + name.tag;
  };
  EXPECT_EQ(name_of("a.test:5000/team/app:v1", "v1"), "a.test:5000/team/app v1");
  EXPECT_EQ(name_of("", "a.test:5000/team/app:v1"), "a.test:5000/team/app v1");
  EXPECT_EQ(name_of("", "a.test:5000/team/app"), "a.test:5000/team/app ");
  EXPECT_EQ(name_of("a.test/app:v1@" + digest, "v1@" + digest), "a.test/app v1");
  EXPECT_EQ(name_of("a.test/app@" + digest, "@" + digest), "a.test/app ");
  EXPECT_EQ(name_of("a.test/app:v1", "v2"), "a.test/app v2") << "another tool has tagged it since";
  EXPECT_EQ(name_of(digest, digest), " ");
}

TEST_F(LayoutIndexTest, CosignsEntriesGetItsTags) {
  const Tree image = put("image");
  const Digest digest = image_of(image).digest;
  put("a bundle without an entry", image);
  ASSERT_TRUE(write_index(
      layout_, Tree::array({of_kind(put("sigs"), "sigs"), of_kind(image, "image"), of_kind(put("atts"), "atts")})));
  const Layout contents = read_layout(layout_).value();
  ASSERT_EQ(contents.images.size(), 1U);
  EXPECT_EQ(contents.images[0].digest, digest);
  std::vector<std::string> tags;
  for (const auto& attachment : contents.attachments) tags.push_back(attachment.second.name.tag);
  EXPECT_THAT(tags, testing::UnorderedElementsAre(referrers_tag(digest) + ".sig", referrers_tag(digest) + ".att", ""));

  ASSERT_TRUE(write_index(layout_, Tree::array({of_kind(put("sigs"), "sigs")})));
  EXPECT_FALSE(read_layout(layout_));
}

TEST_F(LayoutIndexTest, OnlyAnEntryWithANameMayBeMissing) {
  const Tree image = tagged(put("image"), "v1");
  const Tree missing{{"digest", Digest::of("missing").str()}};
  ASSERT_TRUE(write_index(layout_, Tree::array({image, tagged(missing, "v2")})));
  EXPECT_EQ(read_layout(layout_).value().images.size(), 2U);
  ASSERT_TRUE(write_index(layout_, Tree::array({image, missing})));
  EXPECT_FALSE(read_layout(layout_)) << "it may have been a signature";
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

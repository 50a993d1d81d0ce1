// An index whose images are only blobs gets the references that hold what it reaches.

#include "src/node/migrations/complete_index.h"

#include "tests/unit/src/node/catalog/manifests.h"

namespace kraken::metadata::test {
namespace {

/// Stored by Arrive and PutManifest alone: what an index names is a blob like any other.
class OldIndex : public Manifests {
 protected:
  OldIndex() { is_unwatched_ = true; }

  std::vector<Digest> complete(const Digest& index) {
    return run(migrations::complete_index(*catalog_, {repository(), index})).value();
  }
  bool is_needed(const std::string& content) {
    return !run(client_.blobs.get_needs(Digest::of(content))).value().refs.empty();
  }
};

TEST_F(OldIndex, WhatItNamesGetsTheReferencesThatHoldItsLayers) {
  const Digest amd = push_image_blobs("amd64");
  const Digest inner = push_blob(index({push_image_blobs("arm64")}));
  const Digest outer = push_bare(index({amd, inner}));
  ASSERT_FALSE(is_needed("layer amd64"));
  EXPECT_TRUE(complete(outer).empty());
  EXPECT_TRUE(is_needed("layer amd64"));
  EXPECT_TRUE(is_needed("layer arm64"));
  EXPECT_TRUE(has(inner));
  EXPECT_TRUE(complete(outer).empty()) << "again, as another leader would";
}

TEST_F(OldIndex, WhatNobodyCouldPullDoesNotKeepTheRestFromBeingHeld) {
  const Digest whole = push_image_blobs("whole");
  push_blob("config half");
  const Digest half = push_blob(image("half"));
  const Digest inner = push_blob(index({half, push_image_blobs("deep")}));
  const Digest cache = push_blob("a build cache's blob");
  const Digest outer = push_bare(index({whole, inner, cache}));
  EXPECT_EQ(complete(outer), (std::vector{half, inner}));
  EXPECT_TRUE(is_needed("layer whole"));
  EXPECT_TRUE(is_needed("layer deep"));
  EXPECT_FALSE(has(half));
}

TEST_F(OldIndex, WhatCannotBeReadNowIsReadLater) {
  const Digest image = push_image_blobs("x");
  const Digest outer = push_bare(index({image}));
  const std::string text = contents_.extract(image).mapped();
  EXPECT_EQ(run(migrations::complete_index(*catalog_, {repository(), outer})).error().code, Code::kUnavailable);
  contents_[image] = text;
  EXPECT_TRUE(complete(outer).empty());
  EXPECT_TRUE(is_needed("layer x"));
}

}  // namespace
}  // namespace kraken::metadata::test

// An index of version 1 gets the references that hold what it reaches.

#include "src/metadata/complete_index.h"

#include "tests/unit/src/metadata/manifests.h"

namespace kraken::metadata::test {
namespace {

/// As version 1 took it: what an index names is a blob like any other.
class OldIndex : public Manifests {
 protected:
  Digest push_as_version_1(const std::string& body, const std::vector<Digest>& references) {
    const Digest digest = push_blob(body);
    const PushId id = client_.new_push(Duration::zero());
    std::vector<Digest> held = references;
    held.push_back(digest);
    for (const Digest& one : held)
      EXPECT_TRUE(run(client_.propose(state::AddRef{one, {repository(), digest, id}})).value().done());
    state::PutManifest put;
    put.repository = repository();
    put.manifest = digest;
    put.push = id;
    put.media_type = media_type::kOciIndex;
    put.references = references;
    put.tags = {tag()};
    EXPECT_TRUE(run(client_.propose(put)).value().done());
    return digest;
  }
  std::vector<Digest> complete(const Digest& index) {
    return run(complete_index(client_, reader_, {repository(), index})).value();
  }
  bool is_needed(const std::string& content) {
    return !run(client_.get_needs(Digest::of(content))).value().refs.empty();
  }
};

TEST_F(OldIndex, WhatItNamesGetsTheReferencesThatHoldItsLayers) {
  const Digest amd = push_image_blobs("amd64");
  const Digest inner = push_blob(index({push_image_blobs("arm64")}));
  const Digest outer = push_as_version_1(index({amd, inner}), {amd, inner});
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
  const Digest outer = push_as_version_1(index({whole, inner, cache}), {whole, inner, cache});
  EXPECT_EQ(complete(outer), (std::vector{half, inner}));
  EXPECT_TRUE(is_needed("layer whole"));
  EXPECT_TRUE(is_needed("layer deep"));
  EXPECT_FALSE(has(half));
}

TEST_F(OldIndex, WhatCannotBeReadNowIsReadLater) {
  const Digest image = push_image_blobs("x");
  const Digest outer = push_as_version_1(index({image}), {image});
  const std::string text = contents_.extract(image).mapped();
  EXPECT_EQ(run(complete_index(client_, reader_, {repository(), outer})).error().code, Code::kUnavailable);
  contents_[image] = text;
  EXPECT_TRUE(complete(outer).empty());
  EXPECT_TRUE(is_needed("layer x"));
}

}  // namespace
}  // namespace kraken::metadata::test

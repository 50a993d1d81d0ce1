// Cached images in a cluster that no longer has their upstream.

#include "src/node/catalog/ownership.h"

#include "src/node/catalog/manifest_push.h"
#include "tests/unit/src/node/catalog/manifests.h"

namespace kraken::metadata::test {
namespace {

class Ownership : public Manifests {
 protected:
  /// Gives the manifest the rows that a pull leaves, whatever the cluster has of its layers.
  Digest cache(const std::string& body, std::string_view name = "") {
    const Digest digest = push_blob(body);
    auto cached = catalog::push_of(repository(), digest, body.size(), Manifest::parse(body, "").value());
    cached.provenance = Provenance{Origin::kCached};
    EXPECT_TRUE(run(catalog::import_manifest(*catalog_, cached)));
    if (name.empty()) return digest;
    const state::Retag command{.repository = repository(),
                               .tags = {tag(name)},
                               .manifest = digest,
                               .expect = Expectation::absent(),
                               .tasks = {},
                               .provenance = *cached.provenance};
    EXPECT_TRUE(run(client_.propose(command)).value().done());
    return digest;
  }
  bool resolves(std::string_view name) {
    return run(catalog_->tag({repository(), tag(name)})).value().value.has_value();
  }
  std::size_t owned(const Digest& root) {
    return run(catalog::owned_manifests(*catalog_, repository(), root)).value().size();
  }
};

TEST_F(Ownership, AnImageWithoutItsLayersIsAbsent) {
  push_image_blobs("whole");
  cache(image("whole"), "whole");
  push_blob("config part");
  const Digest part = cache(image("part"), "part");
  EXPECT_TRUE(resolves("whole"));
  EXPECT_FALSE(resolves("part"));
  EXPECT_EQ(run(catalog_->manifest(repository(), part)).error().code, Code::kNotFound);
  EXPECT_EQ(run(catalog_->manifest(repository(), tag("part"))).error().code, Code::kNotFound);
}

TEST_F(Ownership, AnIndexStaysWhileOnePlatformIsWhole) {
  const Digest amd = cache(image("amd64"));
  cache(index({amd, Digest::of(image("arm64"))}), "v1");
  EXPECT_FALSE(resolves("v1"));
  push_image_blobs("amd64");
  EXPECT_TRUE(resolves("v1"));
}

TEST_F(Ownership, PagesOfTagsAreFullWithoutTheAbsentOnes) {
  for (const char* name : {"a", "b", "c", "d", "e", "f", "g"}) cache(image(name), name);
  for (const char* name : {"c", "f", "g"}) push_image_blobs(name);
  const auto first = run(catalog_->tags(repository(), "", 2)).value();
  EXPECT_EQ(first.names, (std::vector<std::string>{"c", "f"}));
  EXPECT_TRUE(first.more);
  EXPECT_EQ(run(catalog_->stored_tags(repository(), "", 100)).value().tags.size(), 3U);
}

TEST_F(Ownership, APushOwnsAllThatItReferencesOrIsRefused) {
  const Digest amd = cache(image("amd64"));
  const std::string body = index({amd});
  const Digest root = cache(body, "v1");
  EXPECT_EQ(push(body).value().what, catalog::Written::What::kReferencesMissing);
  push_image_blobs("amd64");
  EXPECT_EQ(owned(root), 0U);
  EXPECT_EQ(push(body).value().what, catalog::Written::What::kStored);
  EXPECT_EQ(owned(root), 2U);
}

}  // namespace
}  // namespace kraken::metadata::test

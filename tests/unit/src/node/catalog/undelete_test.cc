// What was deleted by mistake comes back whole, or not at all.

#include "src/node/catalog/undelete.h"

#include "src/node/metadata/deleted_tags.h"
#include "tests/unit/src/node/catalog/manifests.h"

namespace kraken::metadata::test {
namespace {

class Undelete : public Manifests {
 protected:
  Digest push_tagged(const std::string& seed, std::vector<TagName> tags) {
    push_image_blobs(seed);
    EXPECT_EQ(push(image(seed), repository(), std::move(tags)).value().what, catalog::Written::What::kStored);
    return Digest::of(image(seed));
  }
  Result<catalog::Undeleted> undelete_it(std::variant<TagName, Digest> what) {
    return run(catalog::undelete(*catalog_, repository(), std::move(what)));
  }
  std::optional<Digest> named(TagName name) {
    const auto found = run(client_.tags.get(repository(), std::move(name))).value();
    return found.row ? std::optional(found.row->digest) : std::nullopt;
  }
  void erase_tag(TagName name) {
    ASSERT_FALSE(run(catalog_->delete_tag(repository(), std::move(name))).value().lost());
  }
};

TEST_F(Undelete, ATagNamesAgainWhatItNamed) {
  const Digest old = push_tagged("old", {tag()});
  erase_tag(tag());
  const auto listed = run(deleted_tags(client_, repository())).value();
  ASSERT_EQ(listed.size(), 1U);
  EXPECT_EQ(listed[0].row.digest, old);
  const auto back = undelete_it(tag()).value();
  EXPECT_EQ(back.manifest, old);
  EXPECT_EQ(back.tags, std::vector{tag()});
  EXPECT_EQ(named(tag()), old);
  EXPECT_TRUE(run(deleted_tags(client_, repository())).value().empty());
}

TEST_F(Undelete, WithATagItsDeletedManifestComesToo) {
  const Digest old = push_tagged("old", {tag()});
  ASSERT_TRUE(run(catalog_->delete_manifest(repository(), old)));
  ASSERT_TRUE(undelete_it(tag()));
  EXPECT_TRUE(has(old));
  EXPECT_EQ(run(client_.blobs.remove_in(repository(), Digest::of("layer old"))).error().code, Code::kConflict)
      << "its references are there";
}

TEST_F(Undelete, AManifestComesWithTheTagsThatWentWithItUnlessTheyWerePushedSince) {
  const Digest old = push_tagged("old", {tag("a"), tag("b"), tag("c")});
  erase_tag(tag("c"));
  ASSERT_TRUE(run(catalog_->delete_manifest(repository(), old)));
  const Digest later = push_tagged("later", {tag("b")});
  EXPECT_EQ(undelete_it(old).value().tags, std::vector{tag("a")});
  EXPECT_EQ(named(tag("a")), old);
  EXPECT_EQ(named(tag("b")), later);
  EXPECT_EQ(named(tag("c")), std::nullopt) << "it was deleted by itself";
  EXPECT_EQ(undelete_it(tag("b")).error().code, Code::kConflict);
}

TEST_F(Undelete, WhatNobodyDeletedOrHasGoneIsSaid) {
  EXPECT_EQ(undelete_it(tag()).error().code, Code::kNotFound);
  const Digest old = push_tagged("old", {tag()});
  ASSERT_TRUE(run(catalog_->delete_manifest(repository(), old)));
  elsewhere_.insert(old);  // nobody here has it
  const auto refused = undelete_it(tag());
  EXPECT_EQ(refused.error().code, Code::kNotFound);
  EXPECT_NE(refused.error().detail.find(old.str()), std::string::npos) << refused.error().detail;
  EXPECT_EQ(named(tag()), std::nullopt);
}

}  // namespace
}  // namespace kraken::metadata::test

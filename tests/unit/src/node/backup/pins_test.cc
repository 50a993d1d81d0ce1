#include "src/node/backup/pins.h"

#include <gtest/gtest.h>

#include "src/core/manifest.h"

namespace kraken::backup {
namespace {

ManifestRecord cached_manifest(const std::string& seed, std::string_view repository = "hub/app") {
  return {.repository = Repository::parse(repository).value(), .digest = Digest::of(seed), .cached = true};
}

TagRecord cached_tag(const std::string& name, const std::string& seed) {
  return {.repository = Repository::parse("hub/app").value(),
          .tag = TagName::parse(name).value(),
          .digest = Digest::of(seed),
          .cached = true};
}

TEST(PinnedImages, KeepPlatformsAndSignaturesButNoOtherCachedImage) {
  ManifestRecord index = cached_manifest("index"), attestation = cached_manifest("attestation");
  index.media_type = media_type::kOciIndex;
  index.references = {Digest::of("platform")};
  attestation.subject = Digest::of("platform");
  ManifestRecord pushed = cached_manifest("pushed"), tombstone = cached_manifest("tombstone");
  pushed.cached = false;
  tombstone.deleted = true;
  const std::string signature_tag = "sha256-" + Digest::of("index").hex() + ".sig";
  Records records;
  records.manifests = {attestation,
                       cached_manifest("platform"),
                       index,
                       cached_manifest("signature"),
                       cached_manifest("by digest"),
                       pushed,
                       tombstone,
                       cached_manifest("other"),
                       cached_manifest("index", "hub/other")};
  records.tags = {cached_tag(signature_tag, "signature"), cached_tag("v1", "index"), cached_tag("v2", "other")};

  PinnedImages pinned(std::set<std::string>{"hub/app:v1", "hub/app@" + Digest::of("by digest").str()});
  for (int pass = 0; pass < 5; ++pass) pinned.add(records);
  pinned.filter(records);
  ASSERT_EQ(records.manifests.size(), 7U);
  EXPECT_EQ(records.manifests.back().digest, tombstone.digest);
  ASSERT_EQ(records.tags.size(), 2U);
  EXPECT_EQ(records.tags.back().name(), "hub/app:v1");
}

}  // namespace
}  // namespace kraken::backup

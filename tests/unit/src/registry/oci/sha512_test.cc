// Requests that name content by its SHA-512: looked up before a handler runs, and answered by the name that was asked
// for.

#include "tests/unit/src/registry/oci/fixture.h"

namespace kraken::registry::test {
namespace {

const std::string kContent = "the whole blob";
const char* const kSha512Manifest =
    R"({"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json",)"
    R"("config":{"mediaType":"application/vnd.oci.image.config.v1+json","size":2,)"
    R"("digest":"sha256:44136fa355b3678a1146ad16f7e8649e94fb4fc21fe77e8310c060f61caaff8a"},"layers":[]})";

class Sha512Names : public RegistryTest {
 protected:
  /// As a push by that name leaves it.
  DigestName keep(const std::string& content) {
    const auto name = DigestName::sha512_of(content);
    aliases_.known.emplace(name, blobs_.keep(content));
    return name;
  }
  const std::string blobs = "/v2/test/alpine/blobs/";
  const std::string manifests = "/v2/test/alpine/manifests/";
};

TEST_F(Sha512Names, ABlobIsReadAndDeletedByTheNameThatWasAskedFor) {
  const auto name = keep(kContent);
  for (const auto method : {http::Method::kGet, http::Method::kHead}) {
    const auto reply = http_->ask(method, blobs + name.str());
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(reply.header("Docker-Content-Digest"), name.str());
  }
  EXPECT_EQ(http_->get(blobs + name.str()).body, kContent);
  EXPECT_EQ(http_->get(blobs + Digest::of(kContent).str()).header("Docker-Content-Digest"), Digest::of(kContent).str());
  const auto removed = http_->ask(http::Method::kDelete, blobs + name.str());
  EXPECT_EQ(removed.status, 202);
  EXPECT_EQ(removed.header("Docker-Content-Digest"), name.str());
  EXPECT_EQ(http_->get(blobs + name.str()).status, 404);
}

TEST_F(Sha512Names, WhatNobodyPushedIsUnknownAndOtherAlgorithmsAreRefused) {
  const auto name = DigestName::sha512_of("nothing").str();
  const auto blob = http_->get(blobs + name);
  EXPECT_EQ(blob.status, 404);
  EXPECT_EQ(code_of(blob), "BLOB_UNKNOWN");
  const auto manifest = http_->get(manifests + name);
  EXPECT_EQ(manifest.status, 404);
  EXPECT_EQ(code_of(manifest), "MANIFEST_UNKNOWN");
  for (const std::string text : {"sha384:00", "sha512:00", "md5:900150983cd24fb0d6963f7d28e17f72"}) {
    const auto refused = http_->get(blobs + text);
    EXPECT_EQ(refused.status, 400) << text;
    EXPECT_EQ(code_of(refused), "DIGEST_INVALID");
  }
}

TEST_F(Sha512Names, UploadsAreCheckedAndAnsweredByThem) {
  const auto name = DigestName::sha512_of(kContent).str();
  const auto whole = http_->post(blobs + "uploads/?digest=" + name, kContent);
  EXPECT_EQ(whole.status, 201);
  EXPECT_EQ(whole.header("Location"), blobs + name);
  EXPECT_EQ(whole.header("Docker-Content-Digest"), name);
  EXPECT_TRUE(blobs_.has(Digest::of(kContent)));

  const auto begun = http_->post(blobs + "uploads/?digest-algorithm=sha512");
  ASSERT_EQ(begun.status, 202);
  EXPECT_EQ(http_->patch(begun.header("Location"), "another").status, 202);
  EXPECT_EQ(http_->put(begun.header("Location") + "?digest=" + DigestName::sha512_of("another").str()).status, 201);

  const auto wrong = http_->post(blobs + "uploads/?digest=" + name, "other bytes");
  EXPECT_EQ(wrong.status, 400);
  EXPECT_EQ(code_of(wrong), "DIGEST_INVALID");
  const auto unknown = http_->post(blobs + "uploads/?digest-algorithm=sha384");
  EXPECT_EQ(unknown.status, 400);
  EXPECT_NE(unknown.body.find("expected sha256 or sha512"), std::string::npos);
}

TEST_F(Sha512Names, AreMountedOrUploaded) {
  const auto name = keep(kContent).str();
  const auto mounted = http_->post("/v2/test/other/blobs/uploads/?from=test/alpine&mount=" + name);
  EXPECT_EQ(mounted.status, 201);
  EXPECT_EQ(mounted.header("Docker-Content-Digest"), name);
  EXPECT_EQ(
      http_->post("/v2/test/other/blobs/uploads/?from=test/alpine&mount=" + DigestName::sha512_of("x").str()).status,
      202);
}

TEST_F(Sha512Names, AManifestIsPutByThem) {
  const auto name = DigestName::sha512_of(kSha512Manifest);
  const auto reply = http_->put(manifests + name.str() + "?tag=v1", kSha512Manifest);
  EXPECT_EQ(reply.status, 201);
  EXPECT_EQ(reply.header("Location"), manifests + name.str());
  EXPECT_EQ(reply.header("Docker-Content-Digest"), name.str());
  ASSERT_TRUE(manifests_.last_put);
  EXPECT_EQ(manifests_.last_put->digest, Digest::of(kSha512Manifest));
  EXPECT_EQ(manifests_.last_put->pushed_as, name);
  EXPECT_EQ(http_->put(manifests + DigestName::sha512_of("x").str(), kSha512Manifest).status, 400);
  EXPECT_EQ(http_->put(manifests + Digest::of(kSha512Manifest).str(), kSha512Manifest).status, 201);
  EXPECT_FALSE(manifests_.last_put->pushed_as);
}

TEST_F(Sha512Names, ATagAnswersWithTheNameItWasPushedWith) {
  const auto name = DigestName::sha512_of(kSha512Manifest);
  ManifestContent content{Digest::of(kSha512Manifest), std::string(media_type::kOciManifest), kSha512Manifest};
  aliases_.known.emplace(name, content.digest);
  manifests_.contents[content.digest.str()] = content;
  content.pushed_as = name;
  manifests_.contents["v1"] = content;
  EXPECT_EQ(http_->get(manifests + "v1").header("Docker-Content-Digest"), name.str());
  EXPECT_EQ(http_->get(manifests + name.str()).header("Docker-Content-Digest"), name.str());
  EXPECT_EQ(http_->get(manifests + content.digest.str()).header("Docker-Content-Digest"), content.digest.str());
}

}  // namespace
}  // namespace kraken::registry::test

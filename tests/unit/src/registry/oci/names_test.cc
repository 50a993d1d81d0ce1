#include "tests/unit/src/registry/oci/fixture.h"

namespace kraken::registry::test {
namespace {

class Names : public RegistryTest {};

TEST_F(Names, ABadNameIsRefusedAndNothingIsStored) {
  const auto digest = Digest::of("content").str();
  const std::string length = std::string(256, 'a');
  for (const auto& name : std::vector<std::string>{"..", "a%2F..%2Fb", "%2E%2E%2Fetc", "a%00b", "Upper", "a%2Fb%20c",
                                                   "a//b", "%2Fa", "a..b%2F", "-a", length, "a%5Cb", "%C3%A4"}) {
    for (const auto& reply :
         {http_->get("/v2/" + name + "/blobs/" + digest), http_->get("/v2/" + name + "/manifests/v1"),
          http_->put("/v2/" + name + "/manifests/v1", "{}"), http_->post("/v2/" + name + "/blobs/uploads/"),
          http_->post("/v2/" + name + "/blobs/uploads/?digest=" + digest, "content"),
          http_->get("/v2/" + name + "/tags/list")}) {
      EXPECT_EQ(reply.status, 400) << name;
      EXPECT_EQ(code_of(reply), "NAME_INVALID") << name << reply.body;
    }
  }
  EXPECT_EQ(http_->get("/v2/../../etc/passwd").status, 400);
  EXPECT_EQ(blobs_.size(), 0U);
  EXPECT_EQ(blobs_.sessions(), 0U);
  EXPECT_FALSE(manifests_.last_put);
}

TEST_F(Names, WhatNoTagCanBeCalledIsRefusedByAPutAndNotThereForTheRest) {
  const std::string length = std::string(129, 'a');
  for (const auto& tag : std::vector<std::string>{"..%2Fx", "a%00b", ".a", "-a", length, "a%20b", "a%2Fb", "%2E%2E",
                                                  ".INVALID_MANIFEST_NAME"}) {
    const auto put = http_->put("/v2/a/manifests/" + tag, "{}");
    EXPECT_EQ(put.status, 400) << tag;
    EXPECT_EQ(code_of(put), "TAG_INVALID") << tag;
    for (const auto& reply : {http_->get("/v2/a/manifests/" + tag), http_->get("/v2/a/manifests/" + tag + "?stale=true"),
                              http_->remove("/v2/a/manifests/" + tag)}) {
      EXPECT_EQ(reply.status, 404) << tag;
      EXPECT_EQ(code_of(reply), "MANIFEST_UNKNOWN") << tag;
    }
    EXPECT_EQ(http_->head("/v2/a/manifests/" + tag).status, 404) << tag;
  }
  EXPECT_FALSE(manifests_.last_put);
}

TEST_F(Names, ABadDigestIsRefused) {
  for (const auto& digest : std::vector<std::string>{"sha256:12", "sha256:..%2F..%2Fetc",
                                                     "md5:d41d8cd98f00b204e9800998ecf8427e", "sha256%3A%00"}) {
    for (const auto& reply : {http_->get("/v2/a/blobs/" + digest), http_->get("/v2/a/manifests/" + digest),
                              http_->remove("/v2/a/blobs/" + digest)}) {
      EXPECT_EQ(reply.status, 400) << digest;
      EXPECT_EQ(code_of(reply), "DIGEST_INVALID") << digest;
    }
  }
}

TEST_F(Names, ATraversalBehindTheNameIsNoRoute) {
  for (const char* path : {"/v2/a/manifests/../x", "/v2/a/blobs/../../x", "/v2/a/blobs/uploads/../x/y"}) {
    const auto reply = http_->get(path);
    EXPECT_EQ(reply.status, 400) << path;
    EXPECT_EQ(code_of(reply), "NAME_INVALID") << path;
  }
}

TEST_F(Names, AnUnknownEndpointIs404WithOurErrorBody) {
  const auto reply = http_->get("/v2/a/referrers/" + Digest::of("x").str());
  EXPECT_EQ(reply.status, 404);
  EXPECT_EQ(code_of(reply), "UNSUPPORTED");
}

TEST_F(Names, AnEndpointThatHasNoSuchMethodSaysWhichItHas) {
  const std::string digest = Digest::of("x").str();
  for (const auto& [path, allow] : {std::pair<std::string, std::string>{"/v2/a/manifests/v1", "GET, HEAD, PUT, DELETE"},
                                    {"/v2/a/blobs/" + digest, "GET, HEAD, DELETE"}}) {
    const auto reply = http_->post(path);
    EXPECT_EQ(reply.status, 405) << path;
    EXPECT_EQ(reply.header("Allow"), allow) << path;
    EXPECT_EQ(code_of(reply), "UNSUPPORTED") << path;
  }
}

TEST_F(Names, TheRootAnswersAndASlashAtTheEndChangesNothing) {
  manifests_.names = {"v1"};
  const auto root = http_->get("/");
  EXPECT_EQ(root.status, 200);
  EXPECT_NE(root.body.find("/v2/"), std::string::npos);
  EXPECT_EQ(http_->head("/").status, 200);
  const auto digest = blobs_.keep("content");
  manifests_.contents["v1"] = {digest, "text/plain", "a manifest", 5};
  for (const std::string path : {"/v2/a/tags/list", "/v2/_catalog", "/v2/a/manifests/v1"}) {
    const auto reply = http_->get(path + "/");
    EXPECT_EQ(reply.status, 200) << path;
    EXPECT_EQ(reply.body, http_->get(path).body) << path;
  }
  EXPECT_EQ(http_->get("/v2/a/blobs/" + digest.str() + "/").body, "content");
  EXPECT_EQ(http_->head("/v2/a/tags/list/").header("Allow"), "GET");
  EXPECT_EQ(http_->get("/v2/a/manifests/v2/").status, 404);
  EXPECT_EQ(http_->put("/v2/a/manifests/v2/", "{}").status, 400);
  for (const char* path : {"/v2/a/blobs/uploads", "/v2/a/blobs/uploads/"}) {
    const auto reply = http_->get(path);
    EXPECT_EQ(reply.status, 405) << path;
    EXPECT_EQ(reply.header("Allow"), "POST") << path;
    EXPECT_EQ(http_->post(path).status, 202) << path;
  }
}

TEST_F(Names, FromWhatNoRepositoryCanBeCalledNothingIsMounted) {
  const auto digest = blobs_.keep("content").str();
  for (const char* from : {"..", "Upper%2Fcase", "https%3A%2F%2Fhost%2Fname"}) {
    const auto begun = http_->post("/v2/a/blobs/uploads/?mount=" + digest + "&from=" + from);
    EXPECT_EQ(begun.status, 202) << from;
    EXPECT_FALSE(begun.header("Location").empty()) << from;
  }
}

TEST_F(Names, NestedRepositoriesAreNames) {
  const auto digest = blobs_.keep("content");
  EXPECT_EQ(http_->get("/v2/a/b/c/d/blobs/" + digest.str()).status, 200);
  EXPECT_EQ(http_->get("/v2/a%2Fb/blobs/" + digest.str()).status, 200);
  EXPECT_EQ(http_->get("/v2/blobs/manifests/blobs/" + digest.str()).status, 200);
}

}  // namespace
}  // namespace kraken::registry::test

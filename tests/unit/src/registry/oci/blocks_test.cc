// Every request of the registry that names a blocked digest.

#include "tests/unit/src/registry/oci/fixture.h"

namespace kraken::registry::test {
namespace {

using Blocks = RegistryTest;

TEST_F(Blocks, ReadsPushesAndMountsAreRefusedByEitherName) {
  const std::string body = "secret";
  const Digest digest = blobs_.keep(body);
  const DigestName sha512 = DigestName::sha512_of(body);
  aliases_.known.emplace(sha512, digest);
  manifests_.contents = {{"v1", {digest, "text/plain", body}}, {digest.str(), {digest, "text/plain", body}}};
  const std::string upload = http_->post("/v2/app/blobs/uploads/").header("Location");
  blocks_.set(BlockList::Reasons{{digest.str(), "a reason"}});

  using enum http::Method;
  for (const std::string& name : {digest.str(), sha512.str()}) {
    const std::pair<http::Method, std::string> requests[] = {
        {kGet, "/v2/app/blobs/" + name},
        {kHead, "/v2/app/blobs/" + name},
        {kGet, "/v2/app/manifests/" + name},
        {kHead, "/v2/app/manifests/" + name},
        {kGet, "/v2/app/manifests/v1"},
        {kGet, "/v2/app/manifests/v1?stale=true"},
        {kPut, "/v2/app/manifests/" + name},
        {kPut, "/v2/app/manifests/v2"},
        {kPost, "/v2/app/blobs/uploads/?digest=" + name},
        {kPost, "/v2/app/blobs/uploads/?from=other&mount=" + name},
        {kPut, upload + "?digest=" + name},
    };
    for (const auto& [method, target] : requests) {
      const auto reply = http_->ask(method, target, {}, method == kPut || method == kPost ? body : "");
      EXPECT_EQ(reply.status, 403) << target;
      EXPECT_TRUE(method == kHead || (code_of(reply) == "DENIED" && reply.body.contains("a reason"))) << reply.body;
    }
  }
  EXPECT_EQ(http_->remove("/v2/app/blobs/" + digest.str()).status, 202);
}

}  // namespace
}  // namespace kraken::registry::test

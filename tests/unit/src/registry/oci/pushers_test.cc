#include "src/registry/oci/pushers.h"

#include <gtest/gtest.h>

namespace kraken::registry {
namespace {

http::RequestHead manifest_read(http::Method method, std::string tool) {
  http::RequestHead head;
  head.method = method;
  head.headers.add("User-Agent", std::move(tool));
  return head;
}

TEST(ReadPurpose, FollowsFromHowEachToolChecksItsDestination) {
  using enum ReadPurpose;
  struct Row {
    const char* tool;
    ReadPurpose head, get;
  };
  for (const Row& row : {Row{"crane/v0.20.2 go-containerregistry/v0.20.2", kPush, kPull},
                         Row{"cosign/v2.4.1 (linux; amd64) go-containerregistry/v0.20.2", kEither, kPull},
                         Row{"oras/1.2.0", kEither, kPull}, Row{"regclient/regctl (v0.7.1)", kEither, kPull},
                         Row{"skopeo/1.9.3", kPull, kEither}, Row{"docker/27.3.1 go/go1.22.7", kPull, kPull},
                         Row{"containerd/v2.0.0", kPull, kPull}, Row{"", kPull, kPull}}) {
    for (const http::Method method : {http::Method::kHead, http::Method::kGet}) {
      http::RequestHead head = manifest_read(method, row.tool);
      EXPECT_EQ(purpose_of(head), method == http::Method::kHead ? row.head : row.get) << row.tool;
      head.could_push = false;
      EXPECT_EQ(purpose_of(head), kPull) << row.tool;
      head.has_push_token = true;
      EXPECT_EQ(purpose_of(head), kPush) << row.tool;
      head.mirror = http::Operation::Mirror::kUpstream;
      EXPECT_EQ(purpose_of(head), kPull) << row.tool;
    }
  }
}

TEST(ReadPurpose, ContainerdNamesOneTypeInAHeadOnlyWhenItPushes) {
  http::RequestHead head = manifest_read(http::Method::kHead, "containerd/v2.0.0");
  head.headers.add("Accept", "application/vnd.oci.image.manifest.v1+json, */*");
  EXPECT_EQ(purpose_of(head), ReadPurpose::kPush);
  head.method = http::Method::kGet;
  EXPECT_EQ(purpose_of(head), ReadPurpose::kPull);
}

TEST(ReadPurpose, AReplicatingClusterPushes) {
  http::RequestHead head = manifest_read(http::Method::kHead, "kraken");
  head.headers.add("Kraken-Cluster", std::string(32, 'a'));
  EXPECT_EQ(purpose_of(head), ReadPurpose::kPush);
}

}  // namespace
}  // namespace kraken::registry

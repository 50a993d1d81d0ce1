// The names that text shows for mirrored images and for their backends.

#include "tools/image_names.h"

#include <gtest/gtest.h>

namespace kraken::tools {
namespace {

TEST(PodName, IsTheNameInAPodsSpecification) {
  EXPECT_EQ(pod_name("ns--docker.io/library/debian:12"), "docker.io/library/debian:12");
  EXPECT_EQ(pod_name("ns--127.0.0.2-5000/team/**"), "127.0.0.2:5000/team/**");
  EXPECT_EQ(pod_name("ns--mirror-1/app"), "mirror-1/app") << "a port has at least two digits";
  EXPECT_EQ(pod_name("~registry:quay.io"), "registry:quay.io");
}

TEST(PodName, LeavesOtherNamesAlone) {
  for (const char* name : {"", "team/app", "ns--", "ns--/app", "ns--host", "dns--a/app", "team/ns--a/app", "~other:x"})
    EXPECT_EQ(pod_name(name), name);
}

TEST(QuoteNode, TranslatesEachNameInASentence) {
  EXPECT_EQ(quote_node("`ns--quay.io/a:v1` is not in ~registry:quay.io (ns--b-443/c), unlike dns--x/y"),
            "`quay.io/a:v1` is not in registry:quay.io (b:443/c), unlike dns--x/y");
}

}  // namespace
}  // namespace kraken::tools

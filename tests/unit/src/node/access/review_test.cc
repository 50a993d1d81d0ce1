#include "src/registry/auth/review.h"

#include <gtest/gtest.h>

#include "src/node/access/directory.h"

namespace kraken::access {
namespace {

// Agents and nodes of different releases exchange these, and agents store the last.
TEST(Review, HasStableBytes) {
  for (const char* text :
       {R"({"address":"10.0.0.9","certificate":"","form":"","headers":{"Host":"h"},"method":"GET","need":"repository",)"
        R"("path":"/v2/a/tags/list","query":"n=1","repository":"a","secure":true,"verb":"list"})"})
    EXPECT_EQ(Review::decode(text).value().encode(), text);
  for (const char* text :
       {R"({"allowed":true,"listable":["a/**"]})", R"({"allowed":false,"body":"no","headers":{"A":"b"},"status":403})"})
    EXPECT_EQ(ReviewResult::decode(text).value().encode(), text);

  const auto rows = Directory::of({{"access/revoked-key/ab", ""}, {"access/revoked-name/agent/app1", "1800000000"}});
  const char* const trust = R"({"keys":["ab"],"names":{"agent/app1":1800000000},"nodes":["origin0"]})";
  EXPECT_EQ((TrustUpdate{rows.revocations(), {"origin0"}}.encode()), trust);
  EXPECT_EQ(TrustUpdate::decode(trust).value().revocations, rows.revocations());
}

TEST(Review, FailsClosed) {
  EXPECT_EQ(Review::decode(R"({"need":"new","headers":{}})").value().head.route.need, http::Need::a_node());
  EXPECT_FALSE(ReviewResult::decode("{}"));
}

}  // namespace

}  // namespace kraken::access

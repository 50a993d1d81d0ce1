#include "src/registry/auth/review.h"

#include <gtest/gtest.h>

#include "src/api/registry.h"
#include "src/api/table.h"
#include "src/node/access/directory.h"
#include "tests/unit/src/node/policy/snapshots.h"

namespace kraken::access {
namespace {

Review review_in(std::string_view text) { return Review::of(parse_message<api::AccessReview>(text).value()); }

// Agents and nodes of different releases exchange these, and agents store the last.
TEST(Review, HasStableBytes) {
  const char* const review =
      R"({"action":"show","address":"10.0.0.9","api":"oci","certificate":"","form":"","headers":{"Host":"h"},)"
      R"("method":"GET","need":"repository","path":"/v2/a/tags/list","query":"n=1","repository":"a","secure":true,)"
      R"("verb":"list"})";
  EXPECT_EQ(message_text(review_in(review).message()), review);
  for (const char* text :
       {R"({"allowed":true,"listable":["a/**"]})", R"({"allowed":false,"body":"no","headers":{"A":"b"},"status":403})"})
    EXPECT_EQ(message_text(ReviewResult::of(parse_message<api::AccessVerdict>(text).value()).message()), text);

  const auto rows = Directory::of(
      policy::test::snapshot_of({{"access/revoked-key/ab", ""}, {"access/revoked-name/agent/app1", "1800000000"}}));
  const char* const trust = R"({"keys":["ab"],"names":{"agent/app1":1800000000},"nodes":["origin0"]})";
  EXPECT_EQ(message_text(TrustUpdate{rows.revocations(), {"origin0"}}), trust);
  EXPECT_EQ(parse_message<TrustUpdate>(trust).value().revocations, rows.revocations());
}

TEST(Review, FailsClosed) {
  EXPECT_EQ(review_in(R"({"need":"new","headers":{}})").head.route.need, http::Need::a_node());
  EXPECT_EQ(review_in(R"({"action":"new","headers":{}})").head.route.action, http::Action::kAdminister);
  EXPECT_FALSE(parse_message<api::AccessVerdict>("{}"));
}

TEST(Review, IsJudgedByItsPathOnlyWithoutAnAction) {
  const http::Route inferred = review_in(R"({"path":"/v2/_catalog","headers":{}})").head.route;
  EXPECT_EQ(inferred.action, http::Action::kListRepositories);
  EXPECT_EQ(inferred.api, http::Api::kOci);
  const http::Route told = review_in(R"({"action":"show","api":"uber","path":"/v2/_catalog","headers":{}})").head.route;
  EXPECT_EQ(told.action, http::Action::kShow);
  EXPECT_EQ(told.api, http::Api::kUber);
}

TEST(Review, CarriesTheActionOfEveryRouteOfAnAgent) {
  for (const http::Route& route : api::route_table()) {
    if (!route.ports.overlaps(api::kAgentPorts) || route.action == http::Action::kProbe) continue;
    Review review;
    review.head.route = route;
    const http::Route received = Review::of(review.message()).head.route;
    EXPECT_EQ(received.action, route.action) << route.path;
    EXPECT_EQ(received.api, route.api) << route.path;
  }
}

}  // namespace

}  // namespace kraken::access

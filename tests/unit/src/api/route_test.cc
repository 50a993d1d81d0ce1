#include <gtest/gtest.h>

#include "src/api/admin.h"
#include "src/api/binder.h"
#include "src/api/table.h"
#include "src/api/teams.h"

namespace kraken::api {
namespace {

/// As the server of the admin port reads it.
http::RequestHead receive(http::Method method, const std::string& target) {
  http::Router router;
  for (const Route& route : route_table()) router.add(route, [](http::Exchange&) { return failure({}); });
  static const http::Router admin_port = routes_on(router, kAdminPort);
  http::RequestHead head;
  const std::size_t question = std::min(target.find('?'), target.size());
  head.query_string = target.substr(std::min(question + 1, target.size()));
  const auto match = admin_port.find(method, target.substr(0, question), head.query_string);
  head.take_route(match.route, match.params);
  return head;
}

TEST(Routes, TheServerReadsTheParametersThatTheClientWrote) {
  const auto call = kCatalog.set_tag({.tag = "team/a b:v1", .if_revision = 0, .to = "x&y=<z>,"});
  EXPECT_EQ(call.method, kPut);
  EXPECT_EQ(call.target, "/catalog/tag/team/a%20b:v1?if_revision=0&to=x%26y%3D%3Cz%3E,");
  const http::RequestHead head = receive(call.method, call.target);
  EXPECT_EQ(head.repository, "team/a b");
  EXPECT_EQ(head.object, "v1");
  const auto change = parse_parameters<Catalog::Change>(head).value();
  EXPECT_EQ(change.tag, "team/a b:v1");
  EXPECT_EQ(change.if_revision, 0U);
  EXPECT_EQ(change.to, "x&y=<z>,");
  EXPECT_EQ(change.revert, std::nullopt);
}

TEST(Routes, AnEmptyCaptureIsNotLeftAsItsPattern) { EXPECT_EQ(kJobs.get({""}).target, "/jobs/"); }

TEST(Routes, AMissingOrMalformedParameterIsNamed) {
  const auto error_of = [](const char* target) {
    return parse_parameters<DryRun>(receive(kPost, target)).error().detail;
  };
  EXPECT_EQ(error_of("/gc"), "missing dry_run parameter");
  EXPECT_EQ(error_of("/gc?dry_run=maybe"), "dry_run must be true or false, not \"maybe\"");
  EXPECT_EQ(parse_parameters<Limit>(receive(kGet, "/events?limit=-1")).error().detail,
            "limit must be a number, not \"-1\"");
}

TEST(Routes, TheMostSpecificQuerySelectsTheRoute) {
  EXPECT_EQ(receive(kGet, "/repair?origin=a").route.query, "");
  EXPECT_EQ(receive(kGet, "/repair?origin=a&plan=1").route.query, "plan=1");
  EXPECT_EQ(receive(kGet, "/repair?plan=1&origin=a&scope=node").route.query, "scope=node&plan=1");
  EXPECT_EQ(receive(kGet, "/repair?scope=nodes").route.query, "");
}

TEST(Routes, NoWriteEscapesTheAuditLogOrTheQuotaByItsAction) {
  for (const Route& route : route_table()) {
    if (route.methods.overlaps({kPut, kPatch, kDelete})) EXPECT_GE(route.action, kEnroll) << route.path;
    if (route.action == kStartUpload || route.action == kPutManifest)
      EXPECT_TRUE(route.names_repository()) << route.path;
    if (route.names_repository()) EXPECT_TRUE(route.path.contains('<')) << route.path;
  }
}

TEST(RoutesDeathTest, AServerWithAnUndeclaredRouteDoesNotStart) {
  http::Router router;
  router.add(admin(kGet, "/new"), nullptr);
  EXPECT_DEATH(routes_on(router, kAdminPort), "is_declared");
}

}  // namespace
}  // namespace kraken::api

#include <gtest/gtest.h>

#include "src/api/teams.h"
#include "src/api/uber.h"
#include "src/node/teams/rules.h"
#include "tests/unit/http/decide.h"
#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::teams {
namespace {

TEST(QuotaRule, RefusesAnUploadOnEveryApi) {
  net::Loop loop;
  metadata::test::FakePort port{metadata::Shards::make(2).value()};
  metadata::Client client{port, port.shards(), port.blocks, {.random = {}}};
  Activity activity;
  Quotas quotas(client, activity);
  quotas.set({{"full/**", 0}, {"roomy/**", 1000}});
  const http::Rules rules{quota_rule(quotas)};
  const struct {
    http::Route route;
    const char* suffix;
    int status;
  } rows[] = {
      {api::kRegistry.start_upload, "", 403},
      {api::kRegistry.put_manifest, "", 200},
      {api::kOrigin.start_upload, "", 403},
      {api::kBuildIndex.put_tag, ":v1", 200},
      {api::kBuildIndex.duplicate_put, ":v1", 200},
      {api::kRegistry.put_upload, "", 200},
      {api::kRegistry.get_blob, "", 200},
      {api::kRegistry.delete_manifest, "", 200},
      {api::kOrigin.prefetch, "", 200},
      {api::kCatalog.set_tag, ":v1", 200},
  };
  for (const auto& [route, suffix, status] : rows) {
    for (const std::string team : {"full", "roomy", "unlimited"}) {
      auto request = kraken::test::request_to(route, {team + "/blobs" + suffix, "x"});
      EXPECT_EQ(kraken::test::decide(loop.executor(), rules, request), team == "full" ? status : 200)
          << team << route.path;
    }
  }
}

}  // namespace
}  // namespace kraken::teams

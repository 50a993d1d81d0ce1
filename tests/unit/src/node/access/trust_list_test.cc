#include "src/registry/auth/trust_list.h"

#include <gtest/gtest.h>

namespace kraken::access {
namespace {

TEST(TrustList, AnAgentFetchesPagesAndThenOnlyChanges) {
  TrustUpdate all{{.keys = {"key"}}, {"origin0"}};
  for (int host = 0; host < 3000; ++host) all.revocations.names[fmt::format("agent/{}", host)] = host;
  TrustList agent, node(all);
  int pages = 0;
  for (bool more = true; more; ++pages) {
    auto merged = agent.merge(node.changes_for(agent.checksums(), 1100).value()).value();
    more = merged.more;
    agent = TrustList(merged.all);
  }
  EXPECT_EQ(pages, 3);
  EXPECT_EQ(agent.version(), node.version());

  all.revocations.names.erase("agent/7");
  all.revocations.names["agent/new"] = 1;
  node = TrustList(all);
  const std::string changes = node.changes_for(agent.checksums()).value();
  EXPECT_LT(changes.size(), node.text().size() / 50);
  EXPECT_EQ(agent.merge(changes).value().all.revocations, all.revocations);
  EXPECT_FALSE(node.changes_for("short"));
  EXPECT_FALSE(agent.merge(node.text()));
}

}  // namespace
}  // namespace kraken::access

// Two nodes that do not reach each other, and a third that reaches both.

#include "tests/unit/src/node/blobs/cluster.h"

namespace kraken::blobs {
namespace {

using test::Cluster;
using test::pattern;

TEST(ByWay, ABlobGetsToEveryOwnerAroundACutLink) {
  Cluster cluster(3);
  cluster.cut_link(1, 2, 0);
  for (const bool named : {false, true}) {
    const std::string content = pattern(3u << 20, named ? 1 : 2);
    const auto pushed = cluster.push(1, content, named);
    ASSERT_TRUE(pushed) << pushed.error().to_string();
    const auto found = cluster.record(Digest::of(content));
    ASSERT_EQ(found.row->holders.size(), 3U);
    // Whoever passed it on did not answer in the other's place.
    for (const metadata::Holder& holder : found.row->holders) {
      EXPECT_EQ(holder.store, cluster.service(cluster.index_of(holder.label)).store_id()) << holder.label;
    }
  }
  Peers& peers = *cluster.node(2).peers;
  EXPECT_EQ(cluster.run(peers.have("node1", Digest::of("nobody's"))).error().code, Code::kNotFound);
}

TEST(ByWay, ABlobIsReadFromItsOnlyHolderAroundACutLink) {
  Cluster cluster(3, 1);
  cluster.cut_link(1, 2, 0);
  char seed = 0;
  while (cluster.owners(Digest::of(pattern(1u << 20, seed))).front() != 1) ++seed;
  const std::string content = pattern(1u << 20, seed);
  ASSERT_TRUE(cluster.push(1, content));
  ASSERT_FALSE(cluster.holds(2, Digest::of(content)));
  EXPECT_EQ(cluster.read(2, Digest::of(content)).value(), content);
}

// A third of a release that knows nothing of this has no such route. That is no word about the blob.
TEST(ByWay, AThirdThatDoesNotPassItOnIsNoProofThatThereIsNoBlob) {
  Cluster cluster(1);
  const test::Wire wire(cluster.http(), [&](const std::string&) {
    return std::optional(ring::Address{.host = "127.0.0.1", .port = cluster.node(0).server->port(), .by_way = true});
  });
  const Peers peers(wire);
  const auto held = cluster.run(peers.have("nobody", Digest::of("x")));
  EXPECT_EQ(held.error().code, Code::kUnavailable) << held.error().to_string();
}

}  // namespace
}  // namespace kraken::blobs

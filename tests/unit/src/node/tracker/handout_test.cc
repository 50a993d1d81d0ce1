#include "src/node/tracker/handout.h"

#include <gtest/gtest.h>

#include <map>

namespace kraken::tracker::test {
namespace {

PeerInfo numbered_holder(std::uint8_t number) {
  PeerId::Raw raw{};
  raw[0] = number;
  return {PeerId(raw), "10.0.0.1", number, true, true};
}

TEST(HandoutForOurs, AFleetIsSpreadOverAllHoldersAndAFewAgentsGetThemAll) {
  const std::vector<PeerInfo> holders{numbered_holder(1), numbered_holder(2), numbered_holder(3)};
  std::map<std::uint16_t, int> sent_to;
  for (std::size_t before = 0; before < 364; ++before) {
    Handout handout;
    handout.peers_known = before;
    const auto peers = peers_for_ours(handout, holders);
    ASSERT_EQ(peers.size(), before < 4 ? 3U : 1U);
    if (before >= 4) ++sent_to[peers[0].port];
  }
  EXPECT_EQ(sent_to, (std::map<std::uint16_t, int>{{1, 120}, {2, 120}, {3, 120}}));
}

}  // namespace
}  // namespace kraken::tracker::test

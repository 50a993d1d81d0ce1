#include "src/p2p/swarm/giver.h"

#include <gtest/gtest.h>

namespace kraken::p2p::swarm {
namespace {

constexpr ConnectionId connection_id(std::uint32_t number) { return ConnectionId(number); }

std::string started(Giver& giver, MonotonicTime now) {
  std::string out;
  for (const Upload& upload : giver.take(now)) out += fmt::format("{}:{} ", upload.connection.value(), upload.piece);
  return out;
}

GiverOptions slots(std::uint32_t count) {
  GiverOptions options;
  options.slots = count;
  return options;
}

TEST(Giver, ARunEndsAtAGapAndAtItsLimit) {
  Giver giver;
  for (std::uint32_t piece = 0; piece < 8; ++piece) giver.requested(1s, connection_id(1), piece, 0, 128 << 10, 0, Scarcity::kCommon, piece > 0);
  giver.cancelled(connection_id(1), 6);
  std::string runs;
  for (; giver.waiting() > 0; giver.finished(connection_id(1)))
    for (const Upload& upload : giver.take(1s)) runs += fmt::format("{}+{} ", upload.piece, upload.count);
  EXPECT_EQ(runs, "0+4 4+2 7+1 ");
}

TEST(Giver, ServesTheNeediestNeighbourFirst) {
  Giver giver(slots(1));
  MonotonicTime now = 1s;
  giver.requested(now, connection_id(1), 10, 0.9);
  giver.requested(now, connection_id(2), 20, 0.1);
  giver.requested(now, connection_id(3), 30, 0.5);
  EXPECT_EQ(started(giver, now), "2:20 ");
  EXPECT_EQ(started(giver, now), "");
  giver.finished(connection_id(2));
  EXPECT_EQ(started(giver, now), "3:30 ");
  giver.finished(connection_id(3));
  EXPECT_EQ(started(giver, now), "1:10 ");
}

TEST(Giver, EqualsAreServedByAge) {
  Giver giver(slots(1));
  giver.requested(1s, connection_id(5), 1, 0.5);
  giver.requested(1s, connection_id(4), 2, 0.5);
  giver.requested(1s, connection_id(5), 3, 0.5);
  std::string order;
  for (int i = 0; i < 3; ++i) {
    order += started(giver, 1s);
    giver.finished(connection_id(4));
    giver.finished(connection_id(5));
  }
  EXPECT_EQ(order, "5:1 4:2 5:3 ");
}

TEST(Giver, AChangedShareChangesTheOrder) {
  Giver giver(slots(1));
  giver.requested(1s, connection_id(1), 1, 0.1);
  giver.requested(1s, connection_id(2), 2, 0.2);
  giver.share_changed(connection_id(1), 0.3);
  EXPECT_EQ(started(giver, 1s), "2:2 ");
}

TEST(Giver, WhatAClientWaitsForComesFirstAfterAWhile) {
  Giver giver(slots(1));
  for (std::uint32_t piece : {1U, 2U}) giver.requested(1s, connection_id(1), piece, 0.1);
  for (std::uint32_t piece : {8U, 3U}) giver.requested(1s, connection_id(2), piece, 0.9);
  giver.awaited(connection_id(2), 3);
  EXPECT_EQ(started(giver, 1s), "1:1 ");
  giver.finished(connection_id(1));
  EXPECT_EQ(started(giver, 1100ms), "2:3 ");
}

TEST(Giver, FillsItsSlotsWithDifferentConnections) {
  Giver giver(slots(3));
  for (std::uint32_t piece = 0; piece < 3; ++piece) giver.requested(1s, connection_id(1), piece, 0.1);
  giver.requested(1s, connection_id(2), 7, 0.9);
  EXPECT_EQ(started(giver, 1s), "1:0 2:7 ");
  EXPECT_EQ(giver.waiting(), 2U);
}

TEST(Giver, AnUploadWhoseSocketTakesNothingGivesItsSlotToAnother) {
  Giver giver(slots(1));
  giver.requested(1s, connection_id(1), 1, 0.1);
  giver.requested(1s, connection_id(2), 2, 0.2);
  EXPECT_EQ(started(giver, 1s), "1:1 ");
  EXPECT_EQ(giver.next_tick(1s), 1s + 20ms);
  giver.progress(1s + 15ms, connection_id(1));
  EXPECT_EQ(started(giver, 1s + 25ms), "");
  EXPECT_EQ(giver.next_tick(1s + 50ms), MonotonicTime::max()) << "a blocked upload must not keep the timer busy";
  EXPECT_EQ(started(giver, 1s + 40ms), "2:2 ");
}

TEST(Giver, TorrentsShareTheLinkByBytesHoweverCompleteTheirPeersAre) {
  Giver giver(slots(1));
  for (std::uint32_t piece = 0; piece < 4; ++piece) {
    giver.requested(1s, connection_id(1), piece, 0.1, 3000, 1);
    giver.requested(1s, connection_id(2), piece, 0.9, 1000, 2);
  }
  std::string order;
  for (int i = 0; i < 5; ++i) {
    order += started(giver, 1s);
    giver.finished(connection_id(1));
    giver.finished(connection_id(2));
  }
  EXPECT_EQ(order, "1:0 2:0 2:1 2:2 1:1 ");
}

TEST(Giver, StartsNothingWhileTheUplinkHasABacklogAndEverMoreWhileItRunsDry) {
  Giver giver(slots(64));
  for (std::uint32_t number = 1; number <= 64; ++number) giver.requested(1s, connection_id(number), 0, 0, 200'000);
  EXPECT_EQ(giver.take(1s, 0).size(), 1U);
  EXPECT_EQ(giver.take(1050ms, 100'000).size(), 0U);
  MonotonicTime now = giver.next_tick(1050ms);
  EXPECT_EQ(now, 1070ms);
  for (int check = 0; check < 9 && giver.waiting() > 0; ++check, now = giver.next_tick(now)) giver.take(now, 0);
  EXPECT_EQ(giver.waiting(), 0U);
}

TEST(Giver, CancelledAndDisconnectedRequestsAreNotServed) {
  Giver giver(slots(1));
  giver.requested(1s, connection_id(1), 1, 0.1);
  giver.requested(1s, connection_id(1), 2, 0.1);
  giver.requested(1s, connection_id(2), 3, 0.2);
  giver.cancelled(connection_id(1), 1);
  EXPECT_EQ(started(giver, 1s), "1:2 ");
  giver.disconnected(connection_id(1));
  EXPECT_EQ(started(giver, 1s), "2:3 ");
  giver.disconnected(connection_id(2));
  EXPECT_EQ(giver.waiting(), 0U);
  EXPECT_EQ(giver.under_way(), 0U);
}

TEST(Giver, BoundsWhatOneConnectionMayHaveWaiting) {
  Giver giver;
  for (std::uint32_t piece = 0; piece < kRequestsMax; ++piece) EXPECT_TRUE(giver.requested(1s, connection_id(1), piece, 0));
  EXPECT_TRUE(giver.requested(1s, connection_id(1), 3, 0));  // waits already
  EXPECT_FALSE(giver.requested(1s, connection_id(1), kRequestsMax, 0));
  EXPECT_TRUE(giver.requested(1s, connection_id(2), kRequestsMax, 0));
}

TEST(Giver, CountsOnlyRequestsThatTheirPeerHasNotGivenUp) {
  // Stock keeps three requests open, gives each up after four seconds, and then asks for other pieces.
  Giver giver(slots(0));
  std::uint32_t piece = 0;
  for (MonotonicTime now = 1s; now < 10min; now += 4s) {
    for (int i = 0; i < 3; ++i) EXPECT_TRUE(giver.requested(now, connection_id(1), piece++, 0.5)) << now.count();
    EXPECT_LE(giver.waiting(), GiverOptions().waiting_each_max);
  }
  for (std::uint32_t i = 0; i < GiverOptions().waiting_each_max; ++i) EXPECT_TRUE(giver.requested(20min, connection_id(1), piece++, 0.5));
  EXPECT_FALSE(giver.requested(20min + 3s, connection_id(1), piece, 0.5));
  EXPECT_TRUE(giver.requested(20min + 4s, connection_id(1), piece, 0.5));
}

}  // namespace
}  // namespace kraken::p2p::swarm

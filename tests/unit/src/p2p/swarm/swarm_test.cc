#include "src/p2p/swarm/swarm.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>

namespace kraken::p2p::swarm {
namespace {

/// Pieces as a string: '#' is here, '.' is missing.
Bitfield pieces(std::string_view text) {
  Bitfield made(static_cast<std::uint32_t>(text.size()));
  for (std::uint32_t i = 0; i < text.size(); ++i)
    if (text[i] == '#') made.set(i);
  return made;
}

PeerId peer_id(std::uint8_t number) {
  PeerId::Raw raw{};
  raw[0] = number;
  return PeerId(raw);
}

PeerInfo info(std::uint8_t number, bool origin = false, bool complete = false) {
  return {peer_id(number), fmt::format("10.0.0.{}", number), 16001, origin, complete};
}

/// Actions as text: "1?3" piece 3 asked of connection 1, "1!3" announced to it, "1-3" cancelled, "1 complete",
/// "1 close <reason>", "dial 7", "announce", "announce complete".
std::vector<std::string> told(Swarm& swarm) {
  std::vector<std::string> out;
  for (const Action& action : swarm.take()) {
    if (const auto* dial = std::get_if<Dial>(&action)) out.push_back(fmt::format("dial {}", dial->peer.peer_id.raw()[0] & 0xff));
    if (const auto* ask = std::get_if<SendRequest>(&action)) out.push_back(fmt::format("{}?{}", ask->connection.value(), ask->piece));
    if (const auto* cancel = std::get_if<SendCancel>(&action)) out.push_back(fmt::format("{}-{}", cancel->connection.value(), cancel->piece));
    if (const auto* have = std::get_if<SendHave>(&action)) out.push_back(fmt::format("{}!{}", have->connection.value(), have->piece));
    if (const auto* complete = std::get_if<SendComplete>(&action)) out.push_back(fmt::format("{} complete", complete->connection.value()));
    if (const auto* close = std::get_if<Close>(&action)) out.push_back(fmt::format("{} close {}", close->connection.value(), name_of(close->reason)));
    if (const auto* announce = std::get_if<Announce>(&action)) out.push_back(announce->complete ? "announce complete" : "announce");
  }
  std::ranges::sort(out);
  return out;
}

using Told = std::vector<std::string>;

std::size_t count_of(const Told& all, std::string_view what) {
  return static_cast<std::size_t>(std::ranges::count_if(all, [&](const std::string& text) { return text.find(what) != std::string::npos; }));
}

/// What `connection` was asked for.
std::set<std::uint32_t> asked_of(const Told& all, int connection) {
  const std::string prefix = fmt::format("{}?", connection);
  std::set<std::uint32_t> pieces;
  for (const std::string& text : all)
    if (text.starts_with(prefix)) pieces.insert(static_cast<std::uint32_t>(std::stoul(text.substr(prefix.size()))));
  return pieces;
}

constexpr ConnectionId id(std::uint32_t number) { return ConnectionId(number); }
constexpr PeerId::Raw kSelf{100};

struct Fixture {
  explicit Fixture(std::string_view have, Options options = {}, bool dials = true, std::uint64_t seed = 1)
      : swarm(options, PeerId(kSelf), pieces(have), pieces(have).all(), dials, seed) {
    swarm.options().samples_min = 0;  // as in a download that is under way
    swarm.start(now);
    told(swarm);
  }
  /// Connection `number` to peer `number`.
  bool connect(std::uint8_t number, std::string_view has, bool origin = false, bool outgoing = true) {
    return swarm.connected(now, id(number), info(number, origin), outgoing, pieces(has));
  }
  void deliver(std::uint8_t connection, std::uint32_t piece) {
    ASSERT_EQ(swarm.payload_begins(now, id(connection), piece), Payload::kTake);
    good(connection, piece);
  }
  void good(std::uint8_t connection, std::uint32_t piece) {
    swarm.payload_ends(now, id(connection));
    swarm.piece_good(now, id(connection), piece);
  }
  void dropped(std::uint8_t connection, std::uint32_t piece) {
    swarm.payload_ends(now, id(connection));
    swarm.payload_dropped(now, id(connection), piece);
  }
  MonotonicTime now = 1000s;
  Swarm swarm;
};

TEST(Swarm, AsksOneRequestOfEachOfManyAndMoreOfFew) {
  struct Row {
    std::uint8_t neighbours;
    std::size_t each;
  };
  for (const Row& row : {Row{1, 5}, Row{2, 4}, Row{3, 3}, Row{4, 2}, Row{7, 2}, Row{8, 1}, Row{12, 1}}) {
    SCOPED_TRACE(static_cast<int>(row.neighbours));
    Fixture f(std::string(64, '.'));
    std::map<std::uint32_t, int> asked;
    std::map<std::uint8_t, std::size_t> outstanding;
    for (std::uint8_t i = 1; i <= row.neighbours; ++i) f.connect(i, std::string(64, '#'));
    for (const Action& action : f.swarm.take()) {
      const auto* request = std::get_if<SendRequest>(&action);
      if (request == nullptr) continue;
      ++asked[request->piece];
      ++outstanding[static_cast<std::uint8_t>(request->connection.value())];
    }
    for (const auto& [piece, times] : asked) EXPECT_EQ(times, 1) << "piece " << piece << " was asked of two";
    // The last to connect gets what the count of neighbours says.
    EXPECT_EQ(outstanding[row.neighbours], row.each);
  }
}

TEST(Swarm, FurtherHoldersAreDialledOnlyIfNoFleetHasArrived) {
  for (const std::uint8_t arrivals : {std::uint8_t{0}, std::uint8_t{8}}) {
    Fixture f("....");
    f.swarm.handout(f.now, {info(1, true, true), info(2, true, true), info(3, true, true)}, 3s);
    EXPECT_EQ(told(f.swarm), Told{"dial 1"});
    for (std::uint8_t i = 10; i < 10 + arrivals; ++i) f.connect(i, "....", false, false);
    f.swarm.tick(f.now + 100ms);
    EXPECT_EQ(count_of(told(f.swarm), "dial"), arrivals == 0 ? 2U : 0U);
  }
}

TEST(Swarm, ALaterLayerTricklesWhileEarlierOnesFillTheLink) {
  Fixture f(std::string(64, '.'));
  f.swarm.handout(f.now, {}, 3s);
  f.swarm.set_queued_ahead(f.now, 4);
  f.connect(1, std::string(64, '#'));
  for (int round = 0; round < 3; ++round) {
    const auto asked = asked_of(told(f.swarm), 1);
    ASSERT_EQ(asked.size(), 1U);
    f.deliver(1, *asked.begin());
    f.swarm.tick(f.now += 400ms);
    EXPECT_EQ(count_of(told(f.swarm), "?"), 0U);
    f.swarm.tick(f.now += 100ms);
  }
  f.swarm.set_queued_ahead(f.now, 3);
  EXPECT_GE(asked_of(told(f.swarm), 1).size(), 5U);
}

TEST(Swarm, RequestsToDistantPeersDoNotDelayLaterLayers) {
  for (const auto round_trip : {2ms, 200ms}) {
    Fixture f(std::string(64, '.'));
    f.swarm.handout(f.now, {}, 3s);
    ASSERT_TRUE(f.swarm.connected(f.now, id(1), info(1, true), true, pieces(std::string(64, '#')), {.round_trip = round_trip}));
    const std::size_t asked = asked_of(told(f.swarm), 1).size();
    ASSERT_GE(asked, 4U);
    EXPECT_EQ(f.swarm.queued(), round_trip == 2ms ? asked : 0);
  }
}

/// Connection 1 is to an origin, 2 to an agent that has nothing, and `others` more are known to fetch. What the origin was asked for.
std::set<std::uint32_t> join_swarm(Fixture& f, std::uint8_t others) {
  std::vector<PeerInfo> peers;
  for (std::uint8_t i = 0; i < others; ++i) peers.push_back(info(static_cast<std::uint8_t>(10 + i)));
  f.swarm.handout(f.now, peers, 3s);
  f.connect(2, std::string(200, '.'));
  f.connect(1, std::string(200, '#'), true);
  return asked_of(told(f.swarm), 1);
}

TEST(Swarm, InAFleetWhatANeighbourGetsOfARangeIsNoLongerAskedOfAnOrigin) {
  Fixture f(std::string(200, '.'));
  f.swarm.reader_wants(1, 0, 200);
  const std::uint32_t piece = *join_swarm(f, 50).begin();
  f.swarm.peer_has(f.now, id(2), piece);
  const Told then = told(f.swarm);
  EXPECT_EQ(std::ranges::count(then, fmt::format("1-{}", piece)), 1);
  EXPECT_EQ(asked_of(then, 2), std::set{piece});
  const auto instead = asked_of(then, 1);
  ASSERT_EQ(instead.size(), 1U);

  // Stock's origin sends it all the same, and keeps its requests from then on.
  f.deliver(1, piece);
  told(f.swarm);
  f.swarm.peer_has(f.now, id(2), *instead.begin());
  EXPECT_EQ(count_of(told(f.swarm), "1-"), 0U);
}

TEST(Swarm, AmongFewAndWithoutARangeAnOriginKeepsItsRequests) {
  for (const bool is_fleet : {false, true}) {
    Fixture f(std::string(200, '.'));
    if (!is_fleet) f.swarm.reader_wants(1, 0, 200);
    f.swarm.peer_has(f.now, id(2), *join_swarm(f, is_fleet ? 50 : 3).begin());
    EXPECT_EQ(count_of(told(f.swarm), "1-"), 0U) << is_fleet;
  }
}

TEST(Swarm, InAFleetSomeRequestsToAnOriginAreForWhatAReaderNeedsSoon) {
  int all = 0;
  int soon = 0;
  for (std::uint64_t seed = 1; seed <= 400; ++seed) {
    Fixture f(std::string(200, '.'), {}, true, seed);
    f.swarm.reader_at(f.now, 1, 0);
    for (const std::uint32_t piece : join_swarm(f, 50)) {
      ++all;
      soon += piece < 32 ? 1 : 0;
    }
  }
  // One in 16, and the share of the others that chance puts there: 1 / 16 + 15 / 16 * 32 / 200.
  EXPECT_NEAR(static_cast<double>(soon) / all, 0.21, 0.03);
}

TEST(Swarm, AsksFirstForARangeThatAReaderWants) {
  for (const char last : {'#', '.'}) {  // of a seeder, and of a leecher
    Fixture f(std::string(200, '.'));
    f.swarm.reader_wants(1, 126, 131);
    f.connect(1, std::string(199, '#') + last);
    EXPECT_EQ(asked_of(told(f.swarm), 1), (std::set<std::uint32_t>{126, 127, 128, 129, 130}));
  }
}

TEST(Swarm, AReaderAloneWithSeedersGetsWhatFollowsItsRangeNext) {
  Fixture f(std::string(200, '.'));
  f.swarm.reader_wants(1, 70, 72);
  f.connect(1, std::string(200, '#'));
  EXPECT_EQ(asked_of(told(f.swarm), 1), (std::set<std::uint32_t>{70, 71, 72, 73, 74}));
}

TEST(Swarm, AsksForTheRarestPieceFirst) {
  Options one;
  one.outstanding = 1;
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    Fixture g("....", one, true, seed);
    g.connect(1, "#...");
    g.connect(2, "#...");
    EXPECT_EQ(count_of(told(g.swarm), "?0"), 1U);
    g.swarm.peer_has(g.now, id(1), 1);
    told(g.swarm);
    g.connect(5, ".#.#");
    EXPECT_EQ(told(g.swarm), (Told{"5?3"})) << "piece 3 has one holder, piece 1 two";
  }
}

TEST(Swarm, TiesAreBrokenByChance) {
  std::set<std::string> firsts;
  Options one;
  one.outstanding = 1;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    Fixture f(std::string(64, '.'), one, true, seed);
    f.connect(1, std::string(64, '#'));
    firsts.insert(told(f.swarm).front());
  }
  EXPECT_GT(firsts.size(), 10U);
}

TEST(Swarm, AReaderAloneWithSeedersGetsTheLowestMissingPiecesInOrder) {
  Fixture f("#.......");
  f.swarm.reader_at(f.now, 1, 0);
  f.connect(1, "########");
  EXPECT_EQ(told(f.swarm), (Told{"1?1", "1?2", "1?3", "1?4", "1?5"}));
}

TEST(Swarm, AReaderWhoseNeighboursAreStillBeingDialledDoesNotAskInOrder) {
  // In a fleet that starts at once, every host would ask its first giver for the same pieces.
  const std::string all(64, '#');
  Fixture f(std::string(64, '.'));
  f.swarm.reader_at(f.now, 1, 0);
  f.swarm.handout(f.now, {info(1, true, true), info(2)}, 3s);
  told(f.swarm);
  f.connect(1, all, true);
  const std::set<std::uint32_t> by_chance = asked_of(told(f.swarm), 1);
  EXPECT_GT(*by_chance.rbegin(), 4U);
  f.swarm.dial_failed(f.now, peer_id(2), DialFailure::kRefused);
  f.connect(3, all);
  std::set<std::uint32_t> lowest;
  for (std::uint32_t piece = 0; lowest.size() < 4; ++piece)
    if (!by_chance.contains(piece)) lowest.insert(piece);
  EXPECT_EQ(asked_of(told(f.swarm), 3), lowest) << "nobody else fetches it";
}

TEST(Swarm, AReaderAmongLeechersGetsOutOfTurnOnlyWhatItHasWaitedFor) {
  Options options;
  options.outstanding = 1;
  int first_at_once = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    Fixture f(std::string(64, '.'), options, true, seed);
    f.connect(9, std::string(64, '.'));
    f.swarm.reader_at(f.now, 1, 0);
    f.connect(1, std::string(64, '#'));
    const Told at_once = told(f.swarm);
    first_at_once += static_cast<int>(count_of(at_once, "1?0") == 1 && at_once.front() == "1?0");
    // A quick first piece makes the usual service time short; the second one takes longer than a reader likes to wait.
    const auto asked = [](const Told& all) {
      for (const std::string& text : all)
        if (text.starts_with("1?")) return static_cast<std::uint32_t>(std::stoul(text.substr(2)));
      return UINT32_MAX;
    };
    f.now += 10ms;
    const std::uint32_t first = asked(at_once);
    f.deliver(1, first);
    const std::uint32_t second = asked(told(f.swarm));
    f.now += 200ms;
    f.deliver(1, second);
    const std::uint32_t third = asked(told(f.swarm));
    if (first != 0 && second != 0) {
      EXPECT_EQ(third, 0U) << "what the reader waits for comes next";
    }
  }
  EXPECT_LT(first_at_once, 5);
}

TEST(Swarm, OriginsGetTheirShareOfTheRequestsInAllWhereAgentsHaveSomething) {
  Fixture f(std::string(64, '.'));
  f.connect(1, std::string(32, '#') + std::string(32, '.'));
  f.connect(2, std::string(32, '.') + std::string(32, '#'));
  for (std::uint8_t origin = 3; origin <= 5; ++origin) f.connect(origin, std::string(64, '#'), true);
  const Told all = told(f.swarm);
  EXPECT_EQ(count_of(all, "3?") + count_of(all, "4?") + count_of(all, "5?"), 1U);
}

TEST(Swarm, AnnouncesEachPieceToEveryOtherNeighbourAndCompletesTowardsThoseThatLackSomething) {
  Fixture f("#.");
  f.connect(1, "##", true);
  f.connect(2, "..");
  EXPECT_EQ(told(f.swarm), (Told{"1?1"}));
  f.deliver(1, 1);
  EXPECT_EQ(told(f.swarm), (Told{"2!1"}));
  EXPECT_TRUE(f.swarm.has_all());
  EXPECT_FALSE(f.swarm.is_verified());
  f.swarm.verified(f.now);
  EXPECT_EQ(told(f.swarm), (Told{"1 close both_complete", "2 complete", "announce complete"}));
  f.swarm.peer_complete(f.now, id(2));
  EXPECT_EQ(told(f.swarm), (Told{"2 close both_complete"}));
}

TEST(Swarm, ASeederRefusesOneThatHasEverything) {
  Fixture f("##");
  EXPECT_FALSE(f.connect(1, "##", false, false));
  EXPECT_TRUE(f.connect(2, "#.", false, false));
}

TEST(Swarm, APeerWhosePieceIsWrongIsBannedAndItsRequestsGoToOthers) {
  Fixture f("...");
  f.connect(1, "###");
  const Told first = told(f.swarm);
  EXPECT_EQ(first.size(), 3U);
  f.connect(2, "###");
  told(f.swarm);
  ASSERT_EQ(f.swarm.payload_begins(f.now, id(1), 0), Payload::kTake);
  f.swarm.piece_bad(f.now, id(1), 0);
  const Told after = told(f.swarm);
  EXPECT_EQ(count_of(after, "1 close bad_piece"), 1U);
  EXPECT_EQ(count_of(after, "2?"), 3U);
  EXPECT_TRUE(f.swarm.banned(peer_id(1)));
  EXPECT_FALSE(f.swarm.connected(f.now, id(7), info(1), false, pieces("###")));
  f.swarm.handout(f.now, {info(1)}, 1s);
  EXPECT_EQ(count_of(told(f.swarm), "dial"), 0U);
}

TEST(Swarm, ASilentGiverLosesItsRequestsToAnotherAfterHalfASecondAndIsClosedTheSecondTime) {
  Fixture f("...");
  f.connect(1, "###");
  EXPECT_EQ(told(f.swarm).size(), 3U);
  f.connect(2, "###");
  told(f.swarm);
  f.now += 400ms;
  f.swarm.tick(f.now);
  EXPECT_EQ(count_of(told(f.swarm), "1-"), 0U);
  f.now += 101ms;
  f.swarm.tick(f.now);
  const Told taken = told(f.swarm);
  EXPECT_EQ(count_of(taken, "1-"), 3U);
  EXPECT_EQ(count_of(taken, "2?"), 3U);
  // It comes back to life before the other: its payload is taken, the other's request is withdrawn.
  EXPECT_EQ(f.swarm.payload_begins(f.now, id(1), 0), Payload::kTake);
  EXPECT_EQ(count_of(told(f.swarm), "2-0"), 1U);
  f.good(1, 0);
  told(f.swarm);
  // The other's payload comes nevertheless: read and dropped.
  EXPECT_EQ(f.swarm.payload_begins(f.now, id(2), 0), Payload::kDiscard);
  f.dropped(2, 0);
  EXPECT_EQ(f.swarm.stats().discarded_pieces, 1U);
}

/// Four givers; a reader waits for piece 0, which connection 1 was asked for.
struct Awaiting : Fixture {
  Awaiting() : Fixture("..") {
    swarm.reader_at(now, 1, 0);
    for (std::uint8_t number = 1; number <= 4; ++number) connect(number, "##");
    now += 10ms;
    deliver(1, 1);
    told(swarm);
  }
  Told when_late() {
    swarm.tick(now += 200ms);
    EXPECT_EQ(told(swarm), Told{});
    swarm.tick(now += 100ms);
    return told(swarm);
  }
};

TEST(Swarm, ThePieceThatAReaderWaitsForIsBrokenOffSoonAndTwiceAtMost) {
  Awaiting f;
  ASSERT_EQ(f.swarm.payload_begins(f.now, id(1), 0), Payload::kTake);
  EXPECT_EQ(f.when_late(), Told{"2?0"});
  ASSERT_EQ(f.swarm.payload_begins(f.now, id(2), 0), Payload::kTake);
  EXPECT_EQ(f.when_late(), Told{"3?0"});
  ASSERT_EQ(f.swarm.payload_begins(f.now, id(3), 0), Payload::kTake);
  EXPECT_EQ(f.when_late(), Told{});
  EXPECT_TRUE(f.swarm.may_write(id(3), 0));
}

TEST(Swarm, ARequestThatAReaderWaitsForAndThatHasNotBegunGoesToEachGiverOnce) {
  Awaiting f;
  for (const Told& expected : {Told{"1-0", "2?0"}, Told{"2-0", "3?0"}, Told{"3-0", "4?0"}, Told{}})
    EXPECT_EQ(f.when_late(), expected);
}

TEST(Swarm, WhatAReaderWaitsForGoesToAQuickGiverAndNotToASlowOneThatHasJustFinished) {
  Fixture f("...");
  f.swarm.reader_at(f.now, 1, 0);
  f.connect(1, "#..");
  f.connect(2, "##.");
  f.connect(3, "#.#");
  ASSERT_EQ(f.swarm.payload_begins(f.now, id(2), 1), Payload::kTake);
  f.now += 100ms;
  f.deliver(3, 2);
  f.now += 10ms;
  f.good(2, 1);
  told(f.swarm);
  f.swarm.tick(f.now += 400ms);  // over four service times in all
  EXPECT_EQ(told(f.swarm), (Told{"1-0", "3?0"}));
}

TEST(Swarm, AFewHostsTakeTheFirstPiecesFromASeederByTurns) {
  Fixture f(std::string(64, '.'));
  f.connect(7, std::string(64, '.'));
  f.connect(200, std::string(64, '.'));
  f.connect(1, std::string(64, '#'), true);
  EXPECT_EQ(told(f.swarm), (Told{"1?1", "1?4"})) << "this host is the second of three";
}

TEST(Swarm, WhatAReaderWaitsForIsAskedOfAnOriginOutOfTurnOnlyAfterHalfASecond) {
  Fixture f(std::string(64, '.'));
  f.swarm.reader_at(f.now, 1, 0);
  f.connect(7, std::string(64, '.'));
  f.connect(1, std::string(64, '#'), true);
  EXPECT_EQ(asked_of(told(f.swarm), 1), (std::set<std::uint32_t>{1, 3}));
  f.swarm.tick(f.now += 400ms);
  EXPECT_EQ(count_of(told(f.swarm), "1?"), 0U);
  f.swarm.tick(f.now += 100ms);
  EXPECT_EQ(asked_of(told(f.swarm), 1), std::set<std::uint32_t>{0});
}

TEST(Swarm, AGiverThatStaysSilentIsClosed) {
  Fixture f("...");
  f.connect(1, "##.");
  f.connect(2, "###");
  told(f.swarm);
  bool closed = false;
  for (int i = 0; i < 30 && !closed; ++i) {
    f.now += 100ms;
    f.swarm.payload_progress(f.now, id(2));
    f.swarm.tick(f.now);
    closed = count_of(told(f.swarm), "1 close silent") == 1;
  }
  EXPECT_TRUE(closed);
}

TEST(Swarm, BeforeItsFirstPiecesAHostWaitsTwoSecondsForAGiver) {
  Fixture f("...");
  f.swarm.options() = {};
  f.connect(1, "###");
  f.connect(2, "###");
  f.swarm.tick(f.now += 1900ms);
  EXPECT_EQ(count_of(told(f.swarm), "1-"), 0U);
  f.swarm.tick(f.now += 100ms);
  EXPECT_EQ(count_of(told(f.swarm), "1-"), 3U);
}

TEST(Swarm, ASilentSeederIsClosedAfterItsThirdTimeout) {
  Fixture f(std::string(300, '.'), {.outstanding = 1});
  f.connect(1, std::string(300, '#'));
  f.connect(2, std::string(300, '#'));
  for (int i = 0; i < 1000 && f.swarm.connections() == 2; ++i) {
    f.swarm.payload_progress(f.now += 100ms, id(2));
    f.swarm.tick(f.now);
  }
  const Told all = told(f.swarm);
  EXPECT_EQ(count_of(all, "1-"), 3U);
  EXPECT_EQ(count_of(all, "1 close silent"), 1U);
}

TEST(Swarm, ADownloadThatMakesProgressAnnouncesAboutOnceAMinute) {
  Fixture f(std::string(64, '.'));
  f.swarm.handout(f.now, {}, 3s);
  for (std::uint8_t number = 1; number <= 8; ++number) f.connect(number, std::string(64, '#'));
  int seconds = 0;
  for (; seconds < 200 && count_of(told(f.swarm), "announce") == 0; ++seconds) {
    f.now += 1s;
    for (std::uint32_t number = 1; number <= 8; ++number) f.swarm.payload_progress(f.now, id(number));
    f.swarm.tick(f.now);
  }
  EXPECT_NEAR(seconds, 60, 15);
}

TEST(Swarm, TheOnlyGiverKeepsItsRequestsForSixteenSeconds) {
  Fixture f("...");
  f.connect(1, "###");
  told(f.swarm);
  f.now += 15s;
  f.swarm.tick(f.now);
  Told all = told(f.swarm);
  EXPECT_EQ(count_of(all, "1-"), 0U);
  EXPECT_EQ(count_of(all, "1 close"), 0U);
  f.now += 2s;
  f.swarm.tick(f.now);
  EXPECT_EQ(count_of(told(f.swarm), "1 close silent"), 1U);
}

TEST(Swarm, AStalledPayloadIsTakenOverAndTheRestOfTheFirstIsNotWritten) {
  Fixture f(".");
  f.connect(1, "#");
  ASSERT_EQ(f.swarm.payload_begins(f.now, id(1), 0), Payload::kTake);
  EXPECT_TRUE(f.swarm.may_write(id(1), 0));
  f.connect(2, "#");
  told(f.swarm);
  f.now += 600ms;
  f.swarm.tick(f.now);
  EXPECT_EQ(told(f.swarm), (Told{"2?0"}));
  EXPECT_FALSE(f.swarm.may_write(id(1), 0));
  ASSERT_EQ(f.swarm.payload_begins(f.now, id(2), 0), Payload::kTake);
  f.dropped(1, 0);
  EXPECT_TRUE(f.swarm.may_write(id(2), 0));
  f.good(2, 0);
  EXPECT_TRUE(f.swarm.has_all());
}

/// Two givers that have everything; `one` is a piece that the first was asked for.
struct TwoGivers : Fixture {
  TwoGivers() : Fixture(std::string(300, '.'), {.outstanding = 2}) {
    connect(1, std::string(300, '#'));
    one = *asked_of(told(swarm), 1).begin();
    connect(2, std::string(300, '#'));
    of_two = asked_of(told(swarm), 2);
  }
  /// For `duration`, the second gives a piece every 100 ms and the first a few bytes; what was decided meanwhile.
  Told pass(Duration duration) {
    Told all;
    for (const MonotonicTime end = now + duration; now < end;) {
      now += 100ms;
      swarm.payload_progress(now, id(1));
      deliver(2, of_two.extract(of_two.begin()).value());
      swarm.tick(now);
      const Told said = told(swarm);
      all.insert(all.end(), said.begin(), said.end());
      of_two.merge(asked_of(said, 2));
    }
    return all;
  }
  std::uint32_t one = 0;
  std::set<std::uint32_t> of_two;
};

TEST(Swarm, AGiverThatTricklesLosesItsPieceToAnotherAndIsClosedInTheEnd) {
  TwoGivers f;
  ASSERT_EQ(f.swarm.payload_begins(f.now, id(1), f.one), Payload::kTake);
  EXPECT_EQ(count_of(f.pass(500ms), "1 close"), 0U);
  EXPECT_TRUE(f.swarm.may_write(id(1), f.one));
  Told all = f.pass(500ms);
  EXPECT_FALSE(f.swarm.may_write(id(1), f.one)) << "eight times the usual service time have passed";
  EXPECT_EQ(count_of(all, "1?"), 0U);
  all = f.pass(14s);
  EXPECT_EQ(count_of(all, "1?"), 0U);
  EXPECT_EQ(count_of(all, "1 close"), 0U);
  EXPECT_EQ(count_of(f.pass(2s), "1 close silent"), 1U);
}

TEST(Swarm, ASlowGiverRestsUnlessNobodyElseHasAnything) {
  TwoGivers f;
  ASSERT_EQ(f.swarm.payload_begins(f.now, id(1), f.one), Payload::kTake);
  f.pass(1s);
  f.dropped(1, f.one);
  EXPECT_EQ(count_of(f.pass(7s), "1?"), 0U) << "it took a second for a piece: eight seconds of rest";
  EXPECT_GE(count_of(f.pass(2s), "1?"), 1U);

  TwoGivers g;
  ASSERT_EQ(g.swarm.payload_begins(g.now, id(1), g.one), Payload::kTake);
  g.pass(1s);
  g.dropped(1, g.one);
  told(g.swarm);
  g.swarm.disconnected(g.now, id(2));
  EXPECT_GE(count_of(told(g.swarm), "1?"), 1U);
}

TEST(Swarm, WhatOnlyASlowGiverHadGoesToAnotherAsSoonAsThatHasIt) {
  Fixture f("...");
  f.connect(1, "###");
  f.connect(2, ".##");
  f.now += 10ms;
  f.deliver(1, 2);
  told(f.swarm);
  ASSERT_EQ(f.swarm.payload_begins(f.now, id(1), 0), Payload::kTake);
  Told all;
  for (int i = 0; i < 7; ++i) {
    f.now += 100ms;
    f.swarm.payload_progress(f.now, id(1));
    f.swarm.tick(f.now);
    const Told said = told(f.swarm);
    all.insert(all.end(), said.begin(), said.end());
  }
  EXPECT_EQ(all, (Told{"1-1", "2?1"}));
  EXPECT_TRUE(f.swarm.may_write(id(1), 0)) << "nobody else has it";
  f.swarm.peer_has(f.now, id(2), 0);
  f.swarm.tick(f.now);
  EXPECT_EQ(told(f.swarm), (Told{"2?0"}));
}

TEST(Swarm, WhereEveryLinkIsSlowNobodyTrickles) {
  TwoGivers f;
  ASSERT_EQ(f.swarm.payload_begins(f.now, id(1), f.one), Payload::kTake);
  const std::uint32_t two = *f.of_two.begin();
  ASSERT_EQ(f.swarm.payload_begins(f.now, id(2), two), Payload::kTake);
  for (int second = 1; second <= 60; ++second) {
    f.now += 1s;
    f.swarm.payload_progress(f.now, id(1));
    f.swarm.payload_progress(f.now, id(2));
    if (second == 20) f.good(2, two);
    f.swarm.tick(f.now);
  }
  EXPECT_TRUE(f.swarm.may_write(id(1), f.one));
  EXPECT_EQ(f.swarm.connections(), 2U);
}

/// Piece 0 has come from connection 1 and is not judged yet; piece 1 is coming.
struct Overlapping : Fixture {
  Overlapping() : Fixture("..") {
    connect(1, "##");
    EXPECT_EQ(swarm.payload_begins(now, id(1), 0), Payload::kTake);
    swarm.payload_ends(now, id(1));
    EXPECT_EQ(swarm.payload_begins(now, id(1), 1), Payload::kTake);
    told(swarm);
  }
};

TEST(Swarm, APieceMayBeJudgedWhileTheNextOneComes) {
  Overlapping f;
  f.swarm.piece_good(f.now, id(1), 0);
  EXPECT_TRUE(f.swarm.may_write(id(1), 1));
  f.good(1, 1);
  EXPECT_TRUE(f.swarm.has_all());
}

TEST(Swarm, APieceThatIsNotJudgedYetGoesToAnotherWhenItsConnectionEndsWhateverItsGiverSaid) {
  Overlapping f;
  f.swarm.peer_error(f.now, id(1), 0);
  EXPECT_EQ(f.swarm.payload_begins(f.now, id(1), 0), std::nullopt) << "it was asked for once";
  f.swarm.disconnected(f.now, id(1));
  EXPECT_FALSE(f.swarm.may_write(id(1), 0));
  f.connect(2, "##");
  EXPECT_EQ(asked_of(told(f.swarm), 2), (std::set<std::uint32_t>{0, 1}));
  f.deliver(2, 0);
  f.deliver(2, 1);
  EXPECT_TRUE(f.swarm.has_all());
}

TEST(Swarm, APayloadThatNobodyAskedForIsABreach) {
  Fixture f("..");
  f.connect(1, "#.");
  told(f.swarm);
  EXPECT_FALSE(f.swarm.payload_begins(f.now, id(1), 1));
  EXPECT_TRUE(f.swarm.payload_begins(f.now, id(1), 0));
}

TEST(Swarm, ARequestThatWasCancelledAndRepeatedMayBeAnsweredTwice) {
  Fixture f("..");
  f.connect(1, "#.");
  ASSERT_TRUE(f.swarm.claim_fetched(0));
  f.swarm.fetch_ended(f.now, 0, false);
  f.swarm.tick(f.now);
  ASSERT_EQ(told(f.swarm), (Told{"1-0", "1?0", "1?0"}));
  f.deliver(1, 0);
  EXPECT_EQ(f.swarm.payload_begins(f.now, id(1), 0), Payload::kDiscard);
  f.dropped(1, 0);
  EXPECT_EQ(f.swarm.payload_begins(f.now, id(1), 0), std::nullopt);
}

TEST(Swarm, ARequestRefusedWithAnErrorIsAskedOfAnother) {
  Fixture f(".");
  f.connect(1, "#");
  EXPECT_EQ(told(f.swarm), (Told{"1?0"}));
  f.connect(2, "#");
  f.swarm.peer_error(f.now, id(1), 0);
  EXPECT_EQ(told(f.swarm), (Told{"2?0"}));
}

TEST(Swarm, AClosedConnectionsRequestsGoToOthers) {
  Fixture f(".");
  f.connect(1, "#");
  f.connect(2, "#");
  EXPECT_EQ(told(f.swarm), (Told{"1?0"}));
  f.swarm.disconnected(f.now, id(1));
  EXPECT_EQ(told(f.swarm), (Told{"2?0"}));
}

TEST(Swarm, DialsUntilEightAndAcceptsUntilTwentyFour) {
  Fixture f(std::string(8, '.'));
  std::vector<PeerInfo> many;
  for (std::uint8_t i = 1; i <= 40; ++i) many.push_back(info(i));
  f.swarm.handout(f.now, many, 1s);
  EXPECT_EQ(count_of(told(f.swarm), "dial"), 8U);
  Fixture g(std::string(8, '.'));
  std::size_t accepted = 0;
  for (std::uint8_t i = 1; i <= 40; ++i) accepted += g.connect(i, "........", false, false) ? 1 : 0;
  EXPECT_EQ(accepted, 24U);
  g.swarm.handout(g.now, many, 1s);
  EXPECT_EQ(count_of(told(g.swarm), "dial"), 0U);
}

TEST(Swarm, ARefusedPeerIsDialledAgainAfterASecondAFailedOneAfterThirty) {
  Options options;
  options.lonely_pause = 1h;
  Fixture f("....", options);
  f.swarm.handout(f.now, {info(1), info(2)}, 1s);
  EXPECT_EQ(told(f.swarm), (Told{"dial 1", "dial 2"}));
  f.swarm.dial_failed(f.now, peer_id(1), DialFailure::kRefused);
  f.swarm.dial_failed(f.now, peer_id(2), DialFailure::kFailed);
  EXPECT_EQ(count_of(told(f.swarm), "dial"), 0U);
  f.now += 1s;
  f.swarm.tick(f.now);
  EXPECT_EQ(count_of(told(f.swarm), "dial 1"), 1U);
  f.now += 28s;
  f.swarm.tick(f.now);
  EXPECT_EQ(count_of(told(f.swarm), "dial 2"), 0U);
  f.now += 2s;
  f.swarm.tick(f.now);
  EXPECT_EQ(count_of(told(f.swarm), "dial 2"), 1U);
}

TEST(Swarm, HostsThatHaveLeftAreNotCountedAsDownloaders) {
  Fixture f("....");
  f.swarm.handout(f.now, {info(1), info(2), info(3)}, 1s);
  EXPECT_EQ(f.swarm.downloaders(), 3U);
  f.swarm.dial_failed(f.now, peer_id(1), DialFailure::kFailed);
  f.swarm.handout(f.now, {info(1), info(2), info(3)}, 1s);
  EXPECT_EQ(f.swarm.downloaders(), 2U);
}

TEST(Swarm, WithNobodyUsefulAFailedPeerIsTriedAgainSooner) {
  Fixture f("....");
  f.swarm.handout(f.now, {info(1)}, 1s);
  told(f.swarm);
  f.swarm.dial_failed(f.now, peer_id(1), DialFailure::kFailed);
  f.now += 2s;
  f.swarm.tick(f.now);
  EXPECT_EQ(count_of(told(f.swarm), "dial 1"), 1U);
}

TEST(Swarm, AnnouncesQuicklyWhileShortOfPeersAndWithTheTrackersIntervalWhenNothingNewComes) {
  Fixture f("....");
  int announces = 0;
  f.swarm.handout(f.now, {info(1)}, 3s);
  told(f.swarm);
  for (int i = 0; i < 100; ++i) {
    f.now += 100ms;
    f.swarm.tick(f.now);
    if (count_of(told(f.swarm), "announce") == 0) continue;
    ++announces;
    f.swarm.handout(f.now, {info(1)}, 3s);
    told(f.swarm);
  }
  EXPECT_GE(announces, 4);
  EXPECT_LE(announces, 9);
}

TEST(Swarm, OfTwoConnectionsDialledAtOnceBothSidesKeepTheSame) {
  // This host is 100. The connection that the smaller id dialled stays.
  Fixture smaller(".");
  EXPECT_TRUE(smaller.connect(200, "#", false, true));
  EXPECT_FALSE(smaller.swarm.connected(smaller.now, id(1), info(200), false, pieces("#")));
  EXPECT_EQ(smaller.swarm.connections(), 1U);
  Fixture larger(".");
  EXPECT_TRUE(larger.connect(50, "#", false, true));
  told(larger.swarm);
  EXPECT_TRUE(larger.swarm.connected(larger.now, id(1), info(50), false, pieces("#")));
  const Told after = told(larger.swarm);
  EXPECT_EQ(count_of(after, "50 close duplicate"), 1U);
  EXPECT_EQ(count_of(after, "1?0"), 1U);
  EXPECT_EQ(larger.swarm.connections(), 1U);
}

TEST(Swarm, AnOriginNeverDialsNorAnnounces) {
  Fixture f("####", {}, false);
  f.swarm.handout(f.now, {info(1)}, 1s);
  f.swarm.tick(f.now + 10s);
  EXPECT_TRUE(told(f.swarm).empty());
}

TEST(Swarm, TheShareOfANeighbourGrowsWithWhatItSaysAndWhatItWasGiven) {
  Fixture f("####");
  f.connect(1, "#...", false, false);
  EXPECT_DOUBLE_EQ(f.swarm.share_of(id(1)), 0.25);
  f.swarm.peer_has(f.now, id(1), 2);
  EXPECT_DOUBLE_EQ(f.swarm.share_of(id(1)), 0.5);
  f.swarm.gave(f.now, id(1), 3);
  f.swarm.gave(f.now, id(1), 1);
  EXPECT_DOUBLE_EQ(f.swarm.share_of(id(1)), 1);
  // All was given, but it has not said so: the last piece may still be on its way, and the connection stays.
  EXPECT_EQ(count_of(told(f.swarm), "close"), 0U);
  EXPECT_EQ(f.swarm.connections(), 1U);
}

/// The lengths of the runs that were requested.
std::vector<std::uint32_t> runs_requested(Swarm& swarm) {
  std::vector<std::uint32_t> lengths;
  for (const Action& action : swarm.take())
    if (const auto* request = std::get_if<SendRequest>(&action)) ++(request->joins ? lengths.back() : lengths.emplace_back());
  return lengths;
}

TEST(Swarm, OnlyAFastPeerThatQueuesManyRequestsIsAskedForRuns) {
  const auto runs = [](std::uint32_t count, Path path) {
    Fixture host(std::string(count, '.'));
    host.swarm.connected(host.now, id(1), info(1, true), true, Bitfield(count, true), path);
    return runs_requested(host.swarm);
  };
  EXPECT_EQ(runs(128, {.requests_max = kRequestsMax, .run_max = 16}), std::vector(5, 16U));
  EXPECT_EQ(runs(128, {.requests_max = kRequestsMax, .run_max = 1}), std::vector(5, 1U));
  EXPECT_EQ(runs(128, {.requests_max = kLegacyRequestsMax, .run_max = 16}), std::vector(5, 1U));
  EXPECT_EQ(runs(8, {.requests_max = kRequestsMax, .run_max = 16}), std::vector(2, 4U));
  EXPECT_EQ(runs(1024, {.requests_max = kRequestsMax, .in_transit = 186, .run_max = 16}), std::vector(kRequestsMax / 16, 16U));
}

TEST(Swarm, PiecesThatAreAnnouncedTogetherAreRequestedTogether) {
  Fixture host(std::string(64, '.'));
  host.swarm.connected(host.now, id(1), info(1), true, Bitfield(64), {.requests_max = kRequestsMax, .run_max = 4});
  host.swarm.peer_has(host.now, id(1), std::vector<std::uint32_t>{8, 9, 10, 11});
  EXPECT_EQ(runs_requested(host.swarm), std::vector(1, 4U));
  for (std::uint32_t piece = 8; piece < 12; ++piece) ASSERT_EQ(host.swarm.payload_begins(host.now, id(1), piece), Payload::kTake);
  host.swarm.piece_good(host.now, id(1), 8, 4);
  EXPECT_EQ(host.swarm.have().count(), 4U);
  EXPECT_EQ(host.swarm.queued(), 0U);
}

}  // namespace
}  // namespace kraken::p2p::swarm

// A peer that breaks the protocol loses its connection, is counted, and nothing else happens: each kind of malformed
// message once, before and after the handshake, against a seeder and against a leecher.

#include <gtest/gtest.h>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include "src/base/hex.h"
#include "src/base/metrics.h"
#include "src/p2p/protocol.h"
#include "tests/unit/src/net/authority.h"
#include "tests/unit/src/p2p/test_peers.h"

namespace kraken::p2p::testing {
namespace {

/// A plain blocking socket, with a deadline on every wait.
class RawPeer {
 public:
  explicit RawPeer(std::uint16_t port) : fd_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    connected_ = ::connect(fd_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;  // NOLINT
  }
  explicit RawPeer(UniqueFd fd) : fd_(std::move(fd)), connected_(true) {}

  bool connected() const { return connected_; }
  void send(std::string_view bytes) { (void)::send(fd_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL); }
  /// Exactly so many bytes; shorter where the other side closed.
  std::string read(std::size_t bytes) {
    std::string out;
    while (out.size() < bytes) {
      pollfd poll{fd_.get(), POLLIN, 0};
      if (::poll(&poll, 1, 20000) != 1) break;
      std::string part(bytes - out.size(), '\0');
      const ssize_t n = ::recv(fd_.get(), part.data(), part.size(), 0);
      if (n <= 0) break;
      out.append(part, 0, static_cast<std::size_t>(n));
    }
    return out;
  }
  std::optional<Message> read_message() {
    const std::string head = read(kFrameHeadBytes);
    if (head.size() < kFrameHeadBytes) return std::nullopt;
    const auto length = decode_frame_head(head);
    if (!length) return std::nullopt;
    auto message = decode(read(*length));
    if (!message) return std::nullopt;
    return *message;
  }
  /// Reads until the other side closes; false if it does not.
  bool closed() {
    for (;;) {
      pollfd poll{fd_.get(), POLLIN, 0};
      if (::poll(&poll, 1, 20000) != 1) return false;
      char part[4096];
      if (::recv(fd_.get(), part, sizeof part, 0) <= 0) return true;
    }
  }

 private:
  UniqueFd fd_;
  bool connected_ = false;
};

double breaches(std::string_view reason) {
  return metrics::counter("kr_p2p_protocol_violations_total", "", {{"reason", std::string(reason)}}).value();
}

std::string raw_frame(std::string_view hex) {
  const std::string body = from_hex(hex).value();
  std::string frame(kFrameHeadBytes, '\0');
  frame[3] = static_cast<char>(body.size());
  return frame + body;
}

struct Row {
  const char* name;
  std::string bytes;
  std::string_view reason;
};

class HostilePeer : public ::testing::Test {
 protected:
  HostilePeer() : content(random_blob(3 * 64 * 1024, 3)), metainfo(make_metainfo(content, 64 * 1024)), infohash(metainfo.infohash()) {
    seeder.store.put(metainfo, content);
  }
  Handshake hello(bool everything = false) const {
    return {infohash, metainfo.digest, random_peer_id(), Bitfield(3, everything).encode(), "test/ns", {}};
  }
  /// Still serves whoever behaves.
  void expect_alive() {
    RawPeer peer(seeder.scheduler->port());
    peer.send(encode(hello()));
    const auto answer = peer.read_message();
    ASSERT_TRUE(answer);
    ASSERT_TRUE(std::holds_alternative<Handshake>(*answer));
    peer.send(encode(PieceRequest{1, 0, 64 * 1024}));
    const auto payload = peer.read_message();
    ASSERT_TRUE(payload);
    ASSERT_TRUE(std::holds_alternative<PiecePayload>(*payload));
    EXPECT_EQ(peer.read(64 * 1024), content.substr(64 * 1024, 64 * 1024));
  }

  std::string content;
  MetaInfo metainfo;
  InfoHash infohash;
  Peer seeder{nullptr};
};

TEST_F(HostilePeer, EachMalformedMessageClosesItsConnectionWithACountedReason) {
  const std::vector<Row> rows = {
      {"oversized frame", std::string("\x00\x00\x80\x01", 4), "frame_too_long"},
      {"huge frame", "\xff\xff\xff\xff", "frame_too_long"},
      {"empty frame", std::string(4, '\0'), "frame_empty"},
      {"no protobuf", raw_frame("ffffffff"), "not_protobuf"},
      {"empty message", raw_frame("0a00"), "body_missing"},
      {"request without body", raw_frame("1001"), "body_missing"},
      {"payload without body", raw_frame("1002"), "body_missing"},
      {"announce without body", raw_frame("1003"), "body_missing"},
      {"error without body", raw_frame("1005"), "body_missing"},
      {"request of piece -1", raw_frame("1001220b10ffffffffffffffffff01"), "bad_index"},
      {"request of piece 3", encode(PieceRequest{3, 0, 1}), "bad_index"},
      {"request of -1 bytes", raw_frame("1001220b20ffffffffffffffffff01"), "bad_length"},
      {"request of nothing", encode(PieceRequest{0, 0, 0}), "bad_length"},
      {"request beyond the piece", encode(PieceRequest{0, 0, 64 * 1024 + 1}), "bad_length"},
      {"announce of piece -1", raw_frame("1003320b10ffffffffffffffffff01"), "bad_index"},
      {"announce of piece 3", encode(AnnouncePiece{3}), "bad_index"},
      {"cancel of piece 3", encode(CancelPiece{3}), "bad_index"},
      {"error of piece 3", encode(PieceError{3, "x"}), "bad_index"},
      {"payload of -1 bytes", raw_frame("10022a0b20ffffffffffffffffff01"), "bad_length"},
      {"payload of 2 GiB", encode(PiecePayload{0, INT32_MAX}), "bad_length"},
      {"payload too short", encode(PiecePayload{0, 1}), "bad_length"},
      {"a second handshake", encode(hello()), "bad_handshake"},
  };
  for (const Row& row : rows) {
    SCOPED_TRACE(row.name);
    const double before = breaches(row.reason);
    RawPeer peer(seeder.scheduler->port());
    peer.send(encode(hello()));
    ASSERT_TRUE(peer.read_message());
    peer.send(row.bytes);
    EXPECT_TRUE(peer.closed());
    EXPECT_TRUE(eventually([&] { return breaches(row.reason) == before + 1; }));
  }
  expect_alive();
}

TEST_F(HostilePeer, AHandshakeThatIsWrongIsClosedSilently) {
  Handshake wrong_infohash = hello();
  wrong_infohash.infohash = InfoHash();
  Handshake own_id = hello();
  own_id.peer_id = seeder.id;
  Handshake short_bitfield = hello();
  short_bitfield.bitfield = Bitfield(2).encode();
  Handshake unknown_blob = hello();
  unknown_blob.digest = Digest::of("not here");
  const std::vector<Row> rows = {
      {"another infohash", encode(wrong_infohash), "wrong_torrent"},
      {"this host's own id", encode(own_id), "wrong_peer"},
      {"a short bitfield", encode(short_bitfield), "bad_handshake"},
      {"a blob that is not here", encode(unknown_blob), ""},
      {"a request first", encode(PieceRequest{0, 0, 64 * 1024}), "bad_handshake"},
      {"an empty message", raw_frame("0a00"), "body_missing"},
      {"an oversized frame", "\xff\xff\xff\xff", "frame_too_long"},
      {"HTTP", "GET / HTTP/1.1\r\nHost: x\r\n\r\n", "frame_too_long"},
  };
  for (const Row& row : rows) {
    SCOPED_TRACE(row.name);
    const double before = row.reason.empty() ? 0 : breaches(row.reason);
    RawPeer peer(seeder.scheduler->port());
    peer.send(row.bytes);
    EXPECT_EQ(peer.read(1), "");
    if (!row.reason.empty()) {
      EXPECT_TRUE(eventually([&] { return breaches(row.reason) == before + 1; }));
    }
  }
  expect_alive();
}

TEST_F(HostilePeer, OneThatSaysNothingIsClosedAfterTheHandshakesTime) {
  SchedulerOptions quick;
  quick.tuning.handshake_timeout = 100ms;
  Peer impatient(nullptr, quick);
  RawPeer peer(impatient.scheduler->port());
  EXPECT_EQ(peer.read(1), "");
  RawPeer half(impatient.scheduler->port());
  half.send(std::string("\0\0", 2));
  EXPECT_EQ(half.read(1), "");
}

TEST_F(HostilePeer, APartOfAPieceIsAnsweredWithStocksError) {
  RawPeer peer(seeder.scheduler->port());
  peer.send(encode(hello()));
  ASSERT_TRUE(peer.read_message());
  peer.send(encode(PieceRequest{2, 5, 7}));
  const auto answer = peer.read_message();
  ASSERT_TRUE(answer);
  const auto* error = std::get_if<PieceError>(&*answer);
  ASSERT_NE(error, nullptr);
  EXPECT_EQ(error->piece, 2U);
  EXPECT_EQ(error->text, "reading / writing chunk of piece not supported");
  peer.send(encode(PieceRequest{2, 0, 64 * 1024}));
  const auto payload = peer.read_message();
  ASSERT_TRUE(payload);
  EXPECT_TRUE(std::holds_alternative<PiecePayload>(*payload));
}

TEST_F(HostilePeer, APartThatOnlyAPeerAskedForLeavesMemoryAgain) {
  MemoryTracker tracker;
  SchedulerOptions brief;
  brief.tuning.seeder_tti = 50ms;
  Peer agent(&tracker, brief);
  Bitfield some(3);
  some.set(1);
  agent.store.put_part(metainfo, content, some, false);
  {
    RawPeer peer(agent.scheduler->port());
    peer.send(encode(hello()));
    ASSERT_TRUE(peer.read_message());
    EXPECT_EQ(agent.stats().torrents, 1U);
  }
  EXPECT_TRUE(eventually([&] { return agent.stats().torrents == 0; }));
}

TEST_F(HostilePeer, OneThatAsksForMoreThanMayWaitIsClosed) {
  constexpr std::uint32_t kPieces = 2 * swarm::kRequestsMax;
  const std::string many(kPieces * 64 * 1024, 'x');
  const MetaInfo large = make_metainfo(many, 64 * 1024);
  seeder.store.put(large, many);
  const double before = breaches("too_many_requests");
  RawPeer peer(seeder.scheduler->port());
  peer.send(encode(Handshake{large.infohash(), large.digest, random_peer_id(), Bitfield(kPieces).encode(), "", {}}));
  ASSERT_TRUE(peer.read_message());
  std::string requests;
  for (std::uint32_t piece = 0; piece < kPieces; ++piece) requests += encode(PieceRequest{piece, 0, 64 * 1024});
  peer.send(requests);
  EXPECT_TRUE(peer.closed());
  EXPECT_TRUE(eventually([&] { return breaches("too_many_requests") == before + 1; }));
}

/// A listening peer that the test plays itself.
class RawSeeder {
 public:
  RawSeeder() : fd_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t length = sizeof address;
    if (::bind(fd_.get(), reinterpret_cast<const sockaddr*>(&address), length) != 0 || ::listen(fd_.get(), 8) != 0 ||  // NOLINT
        ::getsockname(fd_.get(), reinterpret_cast<sockaddr*>(&address), &length) != 0)                                 // NOLINT
      std::abort();
    port_ = ntohs(address.sin_port);
  }
  std::uint16_t port() const { return port_; }
  RawPeer accept() {
    pollfd poll{fd_.get(), POLLIN, 0};
    if (::poll(&poll, 1, 20000) != 1) std::abort();
    return RawPeer(UniqueFd(::accept(fd_.get(), nullptr, nullptr)));
  }

 private:
  UniqueFd fd_;
  std::uint16_t port_ = 0;
};

TEST_F(HostilePeer, ASeederThatAnswersWithNonsenseDoesNotKeepTheLeecherFromAnother) {
  const PeerId liar_id = random_peer_id();
  Handshake other_torrent = hello(true);
  other_torrent.peer_id = liar_id;
  other_torrent.infohash = InfoHash();
  Handshake other_peer = hello(true);
  Handshake good = hello(true);
  good.peer_id = liar_id;
  const std::vector<Row> rows = {
      {"another torrent", encode(other_torrent), "wrong_torrent"},
      {"another peer", encode(other_peer), "wrong_peer"},
      {"no handshake", encode(Complete{}), "bad_handshake"},
      {"a payload nobody asked for", encode(good) + encode(PiecePayload{0, 64 * 1024}) + std::string(64 * 1024, 'x') +
                                         encode(PiecePayload{0, 64 * 1024}) + std::string(64 * 1024, 'x') +
                                         encode(PiecePayload{0, 64 * 1024}),
       ""},
      {"a payload of another length", encode(good) + encode(PiecePayload{0, 64 * 1024 - 1}), "bad_length"},
  };
  for (const Row& row : rows) {
    SCOPED_TRACE(row.name);
    const double before = row.reason.empty() ? 0 : breaches(row.reason);
    MemoryTracker tracker;
    tracker.know(metainfo);
    RawSeeder liar;
    tracker.add(infohash, {liar_id, "127.0.0.1", liar.port(), false, true});
    Peer leecher(&tracker);
    auto handle = leecher.download(metainfo.digest);
    ASSERT_TRUE(handle);
    RawPeer peer = liar.accept();
    ASSERT_TRUE(peer.read_message());
    peer.send(row.bytes);
    EXPECT_TRUE(peer.closed());
    if (!row.reason.empty()) {
      EXPECT_TRUE(eventually([&] { return breaches(row.reason) == before + 1; }));
    }
    auto honest = seeder.info(true);
    honest.origin = true;
    tracker.add(infohash, honest);
    auto done = leecher.wait(*handle);
    EXPECT_TRUE(done) << done.error().to_string();
    EXPECT_EQ(leecher.store.read(metainfo.digest), content);
  }
}

TEST_F(HostilePeer, WhatASeederSentBeforeItBrokeTheRulesIsKept) {
  MemoryTracker tracker;
  tracker.know(metainfo);
  RawSeeder hasty;
  const Handshake good = hello(true);
  tracker.add(infohash, {good.peer_id, "127.0.0.1", hasty.port(), true, true});
  Peer leecher(&tracker);
  auto handle = leecher.download(metainfo.digest);
  ASSERT_TRUE(handle);
  RawPeer peer = hasty.accept();
  ASSERT_TRUE(peer.read_message());
  std::string all = encode(good);
  for (std::uint32_t piece = 0; piece < 3; ++piece) all += encode(PiecePayload{piece, 64 * 1024}) + content.substr(piece * 64 * 1024, 64 * 1024);
  peer.send(all + raw_frame(""));
  auto done = leecher.wait(*handle);
  ASSERT_TRUE(done) << done.error().to_string();
  EXPECT_EQ(leecher.store.read(metainfo.digest), content);
}

TEST_F(HostilePeer, WrongMidstatesSpoilNoDownloadAndAreNotPassedOn) {
  constexpr std::uint32_t kPiece = Midstates::kSpanBytes;
  const std::string blob = random_blob(kPiece, 4);
  const MetaInfo whole = make_metainfo(blob, kPiece);
  MemoryTracker tracker;
  tracker.know(whole);
  RawSeeder liar;
  const Handshake greeting{whole.infohash(), whole.digest, random_peer_id(), Bitfield(1, true).encode(), "test/ns", {}};
  tracker.add(whole.infohash(), {greeting.peer_id, "127.0.0.1", liar.port(), true, true});
  Peer leecher(&tracker);
  auto handle = leecher.download(whole.digest);
  ASSERT_TRUE(handle);
  RawPeer peer = liar.accept();
  ASSERT_TRUE(peer.read_message());
  peer.send(encode(greeting) + encode(PiecePayload{0, kPiece, std::string(Midstates::kBytes, 'x')}) + blob);
  auto done = leecher.wait(*handle);
  ASSERT_TRUE(done) << done.error().to_string();
  EXPECT_TRUE(leecher.store.read(whole.digest) == blob);

  RawPeer next(leecher.scheduler->port());
  next.send(encode(Handshake{whole.infohash(), whole.digest, random_peer_id(), Bitfield(1).encode(), "test/ns", {}}));
  ASSERT_TRUE(next.read_message());
  next.send(encode(PieceRequest{0, 0, kPiece}));
  const auto given = next.read_message();
  ASSERT_TRUE(given && std::holds_alternative<PiecePayload>(*given));
  const auto right = std::make_shared<Midstates>();
  BlobHasher(right).update(blob);
  EXPECT_EQ(std::get<PiecePayload>(*given).midstates, right->encode(0, kPiece));
}

TEST_F(HostilePeer, OnlyRequestsThatJoinShareAPayload) {
  for (const bool joins : {false, true}) {
    RawPeer peer(seeder.scheduler->port());
    peer.send(encode(hello()));
    ASSERT_TRUE(peer.read_message());
    peer.send(encode(PieceRequest{1, 0, 64 * 1024}) + encode(PieceRequest{2, 0, 64 * 1024, joins}));
    const auto payload = std::get<PiecePayload>(peer.read_message().value());
    EXPECT_EQ(payload.run(), (PieceRun{1, joins ? 2U : 1U}));
    EXPECT_TRUE(peer.read(payload.length) == content.substr(64 * 1024, payload.count * 64 * 1024));
  }
}

TEST_F(HostilePeer, ARunIsKeptOnlyIfEveryByteIsRight) {
  for (const bool has_hashes : {false, true}) {
    for (const std::size_t wrong_at : {std::size_t{0}, std::size_t{100'000}, content.size() - 1, content.size()}) {
      MemoryTracker tracker;
      tracker.know(metainfo, has_hashes ? piece_hashes(content, 64 * 1024) : std::vector<PieceHash>());
      RawSeeder raw;
      const Handshake greeting = hello(true);
      tracker.add(infohash, {greeting.peer_id, "127.0.0.1", raw.port(), true, true});
      Peer leecher(&tracker);
      const auto handle = leecher.download(metainfo.digest).value();
      RawPeer peer = raw.accept();
      ASSERT_TRUE(peer.read_message());
      peer.send(encode(greeting));
      for (int request = 0; request < 3; ++request) ASSERT_TRUE(peer.read_message());
      std::string sent = content;
      if (wrong_at < sent.size()) ++sent[wrong_at];
      peer.send(encode(PiecePayload{0, 3 * 64 * 1024, "", 3}) + sent);
      ASSERT_TRUE(peer.closed());
      EXPECT_EQ(leecher.stats().bad_pieces, sent == content ? 0U : 1U) << wrong_at;
      EXPECT_TRUE(leecher.store.read(metainfo.digest) == (sent == content ? content : "")) << wrong_at;
    }
  }
}

TEST_F(HostilePeer, ARunOfTheShortestPiecesIsHashedByItsPieceHashes) {
  const std::string blob = random_blob(4 * Midstates::kLaneBytes, 5);
  const MetaInfo small = make_metainfo(blob, Midstates::kLaneBytes);
  MemoryTracker tracker;
  tracker.know(small, piece_hashes(blob, small.piece_length));
  RawSeeder raw;
  const Handshake greeting{small.infohash(), small.digest, random_peer_id(), Bitfield(4, true).encode(), "test/ns", {}};
  tracker.add(small.infohash(), {greeting.peer_id, "127.0.0.1", raw.port(), true, true});
  const auto& spans = metrics::counter("kr_sha256_spans_total", "", {{"midstates", "right"}});
  const double before = spans.value();
  Peer leecher(&tracker);
  const auto handle = leecher.download(small.digest).value();
  RawPeer peer = raw.accept();
  peer.send(encode(greeting));
  for (int message = 0; message < 5; ++message) ASSERT_TRUE(peer.read_message());
  peer.send(encode(PiecePayload{0, static_cast<std::uint32_t>(blob.size()), "", 4}) + blob);
  ASSERT_TRUE(leecher.wait(handle));
  EXPECT_EQ(spans.value() - before, can_hash_side_by_side() ? 0.25 : 0);
}

TEST_F(HostilePeer, RunsAndMidstatesHaveLimits) {
  const std::vector<Row> rows = {
      {"a run beyond the blob", encode(PiecePayload{2, 2 * 64 * 1024, "", 2}), "bad_index"},
      {"a run of another length", encode(PiecePayload{0, 64 * 1024, "", 2}), "bad_length"},
      {"too many pieces", encode(PiecePayload{0, 64 * 1024, "", 17}), "bad_length"},
      {"too many midstates", encode(MoreMidstates{std::string(2 * Midstates::kBytes, 'x')}), "bad_length"},
  };
  for (const Row& row : rows) {
    const double before = breaches(row.reason);
    RawPeer peer(seeder.scheduler->port());
    peer.send(encode(hello()) + row.bytes);
    EXPECT_TRUE(peer.closed()) << row.name;
    EXPECT_EQ(breaches(row.reason), before + 1) << row.name;
  }
}

TEST_F(HostilePeer, ASeederThatIsFrozenLosesItsRequestsToAnotherWithinASecond) {
  MemoryTracker tracker;
  tracker.know(metainfo);
  RawSeeder frozen;
  const PeerId frozen_id = random_peer_id();
  tracker.add(infohash, {frozen_id, "127.0.0.1", frozen.port(), true, true});
  Peer leecher(&tracker);
  auto handle = leecher.download(metainfo.digest);
  ASSERT_TRUE(handle);
  RawPeer peer = frozen.accept();
  ASSERT_TRUE(peer.read_message());
  Handshake good = hello(true);
  good.peer_id = frozen_id;
  peer.send(encode(good));
  // It gets the requests and half of a piece comes, then nothing more.
  const auto request = peer.read_message();
  ASSERT_TRUE(request);
  ASSERT_TRUE(std::holds_alternative<PieceRequest>(*request));
  const std::uint32_t piece = std::get<PieceRequest>(*request).piece;
  peer.send(encode(PiecePayload{piece, 64 * 1024}) + content.substr(piece * 64 * 1024, 1000));
  const auto start = std::chrono::steady_clock::now();
  auto honest = seeder.info(true);
  honest.origin = true;
  tracker.add(infohash, honest);
  auto done = leecher.wait(*handle);
  ASSERT_TRUE(done) << done.error().to_string();
  EXPECT_EQ(leecher.store.read(metainfo.digest), content);
  // Five times what is promised, for slow machines.
  EXPECT_LT(std::chrono::steady_clock::now() - start, 5s);
  RecordProperty("milliseconds", static_cast<int>((std::chrono::steady_clock::now() - start) / 1ms));
}

TEST_F(HostilePeer, ARecordedConversationOfStocksOpenerIsAnsweredAsStocksOriginAnsweredIt) {
  // Conversation 8 of tests/support/golden/stock_wire.json: both pieces of 5 MiB, then the first one again.
  std::string blob(5242880, '\0');
  for (std::size_t i = 0; i < blob.size(); ++i) blob[i] = static_cast<char>(i % 251);
  const MetaInfo torrent = make_metainfo(blob, 4 << 20);
  seeder.store.put(torrent, blob);
  RawPeer peer(seeder.scheduler->port());
  peer.send(encode(Handshake{torrent.infohash(), torrent.digest, random_peer_id(), Bitfield(2).encode(), "test/alpine", {}}));
  const auto answer = peer.read_message();
  ASSERT_TRUE(answer);
  const auto* handshake = std::get_if<Handshake>(&*answer);
  ASSERT_NE(handshake, nullptr);
  EXPECT_EQ(handshake->ns, "");
  EXPECT_EQ(to_hex(handshake->bitfield), "00000000000000020000000000000003");
  peer.send(from_hex("00000009100122052080808002").value() + from_hex("0000000a10012206100120808040").value());
  for (const std::string_view expected : {"0000000910022a052080808002", "0000000a10022a06100120808040"}) {
    EXPECT_EQ(to_hex(peer.read(expected.size() / 2)), expected);
    const bool first = expected.size() == 26;
    EXPECT_TRUE(peer.read(first ? 4 << 20 : 1 << 20) == blob.substr(first ? 0 : 4 << 20, first ? 4 << 20 : 1 << 20));
  }
  peer.send(from_hex("00000009100122052080808002").value());
  EXPECT_EQ(to_hex(peer.read(13)), "0000000910022a052080808002");
  EXPECT_TRUE(peer.read(4 << 20) == blob.substr(0, 4 << 20));
  peer.send(from_hex("0000000410033200").value());
  expect_alive();
}

/// Those that give ask for a capability, which the nodes of the cluster "test" sign.
class PeerWithoutARight : public HostilePeer {
 protected:
  Capability right_of(const PeerId& peer, const Digest& digest) const {
    return {.repository = "team-a/app", .digest = digest, .peer_id = peer, .addresses = {"127.0.0.1"}, .until = system_clock().wall() + 1h};
  }
  SchedulerOptions asking() const {
    SchedulerOptions options;
    options.admission = &admission;
    return options;
  }

  TemporaryFolder folder;
  net::test::Authority authority{folder.path()};
  const std::shared_ptr<const net::Certificates> node = authority.certify("a");
  const Capabilities signer{node};
  const BlockList blocks;
  const Admission admission{node, [] { return Admission::Rule{.is_on = true}; }, blocks};
};

TEST_F(PeerWithoutARight, IsClosedSilentlyAndGetsNothing) {
  Peer giver(nullptr, asking());
  giver.store.put(metainfo, content);
  net::test::Authority elsewhere(folder.path(), "elsewhere");
  const Handshake self = hello();
  const Capability good = right_of(self.peer_id, metainfo.digest);
  const auto changed = [&](auto change) {
    Capability other = good;
    change(other);
    return signer.sign(other).value();
  };
  const std::vector<std::pair<const char*, std::string>> rows = {
      {"nothing", ""},
      {"nonsense", "nonsense"},
      {"another blob", changed([](Capability& other) { other.digest = Digest::of("another"); })},
      {"another peer", changed([](Capability& other) { other.peer_id = random_peer_id(); })},
      {"another address", changed([](Capability& other) { other.addresses = {"10.0.0.1"}; })},
      {"one that has ended", changed([](Capability& other) { other.until -= 2h; })},
      {"another cluster", Capabilities(elsewhere.certify("a")).sign(good).value()},
  };
  for (const auto& [name, text] : rows) {
    SCOPED_TRACE(name);
    RawPeer peer(giver.scheduler->port());
    Handshake shown = self;
    shown.capability = text;
    peer.send(encode(shown) + encode(PieceRequest{1, 0, 64 * 1024}));
    EXPECT_EQ(peer.read(1), "");
  }
  EXPECT_EQ(giver.stats().torrents, 0U) << "nothing was looked up for them";

  RawPeer peer(giver.scheduler->port());
  Handshake shown = self;
  shown.capability = signer.sign(good).value();
  peer.send(encode(shown) + encode(PieceRequest{1, 0, 64 * 1024}));
  ASSERT_TRUE(peer.read_message());
  ASSERT_TRUE(peer.read_message());
  EXPECT_EQ(peer.read(64 * 1024), content.substr(64 * 1024, 64 * 1024));
}

TEST_F(PeerWithoutARight, GetsNothingFromWhomItHadDialItEither) {
  // It says that it has everything, as who needs no right, and asks all the same.
  MemoryTracker tracker;
  tracker.know(metainfo);
  RawSeeder liar;
  const PeerId liar_id = random_peer_id();
  tracker.add(infohash, {liar_id, "127.0.0.1", liar.port(), false, true});
  Peer leecher(&tracker, asking());
  Bitfield some(3);
  some.set(1);
  leecher.store.put_part(metainfo, content, some, false);
  const double before = breaches("no_right");
  ASSERT_TRUE(leecher.download(metainfo.digest));
  RawPeer peer = liar.accept();
  ASSERT_TRUE(peer.read_message());
  Handshake all = hello(true);
  all.peer_id = liar_id;
  peer.send(encode(all) + encode(PieceRequest{1, 0, 64 * 1024}));
  EXPECT_TRUE(peer.closed());
  EXPECT_TRUE(eventually([&] { return breaches("no_right") == before + 1; }));
  EXPECT_EQ(leecher.stats().bytes_given, 0U);
}

TEST_F(PeerWithoutARight, DoesNotKeepThoseWhoHaveOneFromTheBlob) {
  MemoryTracker tracker;
  tracker.know(metainfo);
  tracker.grant = [&](const PeerInfo& self, const Digest& digest) { return signer.sign(right_of(self.peer_id, digest)).value(); };
  Peer giver(nullptr, asking());
  giver.store.put(metainfo, content);
  tracker.add(infohash, giver.info(true));
  MemoryTracker no_rights;
  no_rights.know(metainfo);
  no_rights.add(infohash, giver.info(true));
  SchedulerOptions impatient = asking();
  impatient.tuning.leecher_tti = 1s;
  Peer stranger(&no_rights, impatient);
  auto refused = stranger.download(metainfo.digest);
  ASSERT_TRUE(refused);
  EXPECT_FALSE(stranger.wait(*refused));
  EXPECT_EQ(giver.stats().bytes_given, 0U);

  std::vector<std::unique_ptr<Peer>> agents;
  for (int i = 0; i < 2; ++i) {
    agents.push_back(std::make_unique<Peer>(&tracker, asking()));
    auto handle = agents.back()->download(metainfo.digest);
    ASSERT_TRUE(handle);
    const auto done = agents.back()->wait(*handle);
    ASSERT_TRUE(done) << done.error().to_string();
    EXPECT_EQ(agents.back()->store.read(metainfo.digest), content);
  }
}

}  // namespace
}  // namespace kraken::p2p::testing

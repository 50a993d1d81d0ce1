#include "src/node/blobs/receiving/uploads.h"
#include "src/node/blobs/service.h"

#include <fstream>
#include <thread>

#include "src/node/blobs/upkeep/collector.h"
#include "src/node/blobs/upkeep/placement.h"
#include "src/node/blobs/upkeep/replicas.h"
#include "src/node/metadata/aliases.h"
#include "src/net/event.h"
#include "src/net/scope.h"
#include "tests/unit/src/node/blobs/cluster.h"

namespace kraken::blobs {
namespace {

using test::Cluster;
using test::pattern;

constexpr std::size_t kBig = 3u << 20;  // a dozen pieces, and enough to be sent on while it arrives

TEST(Push, PlacesOnEveryOwnerAndCommitsOnce) {
  Cluster cluster(3);
  const std::string content = pattern(kBig);
  const Digest digest = Digest::of(content);
  const std::uint64_t before = cluster.port().proposals();
  const auto pushed = cluster.push(0, content);
  ASSERT_TRUE(pushed) << pushed.error().to_string();
  EXPECT_FALSE(*pushed);
  EXPECT_EQ(cluster.port().proposals() - before, 2U);  // Arrive and Commit
  const auto found = cluster.record(digest);
  ASSERT_TRUE(found.row);
  EXPECT_EQ(found.row->state, metadata::BlobState::kLive);
  EXPECT_EQ(found.row->holders.size(), 3U);
  EXPECT_EQ(*found.metainfo, make_metainfo(content, 256 * 1024));
  for (std::size_t i = 0; i < 3; ++i) {
    EXPECT_TRUE(cluster.holds(i, digest));
    EXPECT_EQ(cluster.read(i, digest).value(), content);
    EXPECT_TRUE(Cluster::eventually([&] { return cluster.leftovers(i) == 0; }));
    EXPECT_EQ(cluster.service(i).uploads.active(), 0U);
  }
}

TEST(Push, BytesOfANamedBlobFlowToTheOwnersWhileTheyArrive) {
  Cluster cluster(3);
  const std::string content = pattern(kBig);
  const Digest digest = Digest::of(content);
  Service& service = cluster.service(0);
  const auto id = cluster.run(service.uploads.start_upload({.digest = digest, .bytes = content.size()}));
  ASSERT_TRUE(id);
  ASSERT_TRUE(cluster.run(service.uploads.append(*id, 0, kBig / 2, Cluster::body(content.substr(0, kBig / 2)))));
  EXPECT_TRUE(Cluster::eventually([&] { return cluster.uploads(1) == 1 && cluster.uploads(2) == 1; }));
  ASSERT_TRUE(cluster.run(service.uploads.append(*id, kBig / 2, std::nullopt, Cluster::body(content.substr(kBig / 2)))));
  // Nothing may be there before Arrive.
  for (std::size_t i = 0; i < 3; ++i) EXPECT_FALSE(cluster.holds(i, digest));
  const auto pushed = cluster.run(service.uploads.commit(*id, digest));
  ASSERT_TRUE(pushed) << pushed.error().to_string();
  EXPECT_EQ(cluster.record(digest).row->holders.size(), 3U);
  for (std::size_t i = 0; i < 3; ++i) EXPECT_TRUE(Cluster::eventually([&] { return cluster.leftovers(i) == 0; }));
}

TEST(Push, ACancelledUploadLeavesNothingOnAnyNode) {
  Cluster cluster(3);
  const std::string content = pattern(kBig);
  Service& service = cluster.service(0);
  const auto id = cluster.run(service.uploads.start_upload({.digest = Digest::of(content), .bytes = content.size()}));
  ASSERT_TRUE(id);
  ASSERT_TRUE(cluster.run(service.uploads.append(*id, 0, kBig / 2, Cluster::body(content.substr(0, kBig / 2)))));
  EXPECT_TRUE(Cluster::eventually([&] { return cluster.uploads(1) == 1; }));
  ASSERT_TRUE(cluster.run(service.uploads.cancel_upload(*id)));
  for (std::size_t i = 0; i < 3; ++i) EXPECT_TRUE(Cluster::eventually([&] { return cluster.leftovers(i) == 0; }));
  EXPECT_EQ(cluster.run(service.uploads.commit(*id, Digest::of(content))).error().code, Code::kNotFound);
}

TEST(Push, ThroughANodeThatIsNoOwnerLeavesNoCopyThere) {
  Cluster cluster(3, 2);
  const std::string content = pattern(100000);
  const Digest digest = Digest::of(content);
  const auto owners = cluster.owners(digest);
  const std::size_t other = 3 - owners[0] - owners[1];
  ASSERT_TRUE(cluster.push(other, content));
  EXPECT_TRUE(cluster.holds(owners[0], digest));
  EXPECT_TRUE(cluster.holds(owners[1], digest));
  EXPECT_FALSE(cluster.holds(other, digest));
  EXPECT_TRUE(Cluster::eventually([&] { return cluster.leftovers(other) == 0; }));
  EXPECT_EQ(cluster.read(other, digest).value(), content);
}

TEST(Push, AnOwnerThatIsDownIsReplacedByTheNextLabel) {
  Cluster cluster(3, 2);
  const std::string content = pattern(100000);
  const Digest digest = Digest::of(content);
  const auto owners = cluster.owners(digest);
  const std::size_t other = 3 - owners[0] - owners[1];
  cluster.set_down(owners[0], true);
  const auto pushed = cluster.push(owners[1], content);
  ASSERT_TRUE(pushed) << pushed.error().to_string();
  EXPECT_TRUE(cluster.holds(owners[1], digest));
  EXPECT_TRUE(cluster.holds(other, digest));
  EXPECT_EQ(cluster.record(digest).row->holders.size(), 2U);
}

TEST(Push, WithTwoOfThreeOwnersLeavesACopyTask) {
  Cluster cluster(3);
  const std::string content = pattern(100000);
  const Digest digest = Digest::of(content);
  cluster.set_down(2, true);
  ASSERT_TRUE(cluster.push(0, content));
  EXPECT_EQ(cluster.record(digest).row->holders.size(), 2U);
  const kv::ShardId shard = cluster.port().shards().of(digest);
  const auto tasks = cluster.run(cluster.metadata().tasks.list(shard, {}));
  ASSERT_TRUE(tasks);
  ASSERT_EQ(tasks->tasks.size(), 1U);
  EXPECT_EQ(tasks->tasks[0].row.kind, metadata::state::TaskKind::kCopy);
  const auto placement = cluster.run(cluster.service(0).placement.of(digest));
  ASSERT_TRUE(placement);
  EXPECT_EQ(placement->missing, std::vector<std::string>{"node2"});
  cluster.set_down(2, false);
  const auto fetched = cluster.run(cluster.service(0).peers.command("node2", api::kBetweenNodes.fetch({digest})));
  ASSERT_TRUE(fetched) << fetched.error().to_string();
  EXPECT_TRUE(cluster.holds(2, digest));
  EXPECT_EQ(cluster.record(digest).row->holders.size(), 3U);
}

TEST(Push, WithoutAQuorumOfStoresIsRefusedAndMayBeRepeated) {
  Cluster cluster(3);
  const std::string content = pattern(1000);
  const Digest digest = Digest::of(content);
  cluster.set_down(1, true);
  cluster.set_down(2, true);
  Service& service = cluster.service(0);
  const auto id = cluster.run(service.uploads.start_upload({}));
  ASSERT_TRUE(id);
  ASSERT_TRUE(cluster.run(service.uploads.append(*id, std::nullopt, std::nullopt, Cluster::body(content))));
  const auto refused = cluster.run(service.uploads.commit(*id, digest));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kUnavailable);
  EXPECT_EQ(cluster.run(service.stored.record(digest, std::nullopt)).error().code, Code::kNotFound);
  cluster.set_down(1, false);
  const auto pushed = cluster.run(service.uploads.commit(*id, digest));
  ASSERT_TRUE(pushed) << pushed.error().to_string();
  EXPECT_EQ(cluster.read(1, digest).value(), content);
}

TEST(Push, NodesThatDidNotListenYetAreAskedAgainBeforeTheClientIsRefused) {
  Cluster cluster(3, 2);
  const std::string content = pattern(1000);
  const Digest digest = Digest::of(content);
  const auto owners = cluster.owners(digest);
  cluster.node(owners[0]).wire->refuse_next = 2;  // the other owner, and then the stand-in
  const auto pushed = cluster.push(owners[0], content);
  ASSERT_TRUE(pushed) << pushed.error().to_string();
  EXPECT_LE(cluster.node(owners[0]).wire->refuse_next, 0);
  EXPECT_GE(cluster.record(digest).row->holders.size(), 2U);
}

TEST(BlobPeers, AFailedProbeSaysNothingToTheCallsThatFollow) {
  Cluster cluster(2);
  std::atomic<std::uint16_t> port{1};  // nobody listens there
  const test::Wire wire(cluster.http(), [&](const std::string&) { return std::optional(ring::Address{.host = "127.0.0.1", .port = port}); });
  const Peers peers(wire);
  const Digest digest = Digest::of("none");
  ASSERT_EQ(cluster.run(peers.look("node1")).error().code, Code::kUnavailable);
  port = cluster.node(1).server->port();
  EXPECT_EQ(cluster.run(peers.have("node1", digest)).error().code, Code::kNotFound) << "it was dialled";
}

TEST(BlobPeers, AProbeThatIsAnsweredEndsWhatAFailedCallHadSaid) {
  Cluster cluster(2);
  std::atomic<std::uint16_t> port{1};
  const test::Wire wire(cluster.http(), [&](const std::string&) { return std::optional(ring::Address{.host = "127.0.0.1", .port = port}); });
  const Peers peers(wire);
  const Digest digest = Digest::of("none");
  ASSERT_EQ(cluster.run(peers.have("node1", digest)).error().code, Code::kUnavailable);
  port = cluster.node(1).server->port();
  ASSERT_TRUE(cluster.run(peers.look("node1")));
  EXPECT_EQ(cluster.run(peers.have("node1", digest)).error().code, Code::kNotFound) << "it was dialled";
}

TEST(BlobPeers, ANodeThatStopsIsUnavailableAndDoesNotCancelWhoeverAsksIt) {
  Cluster cluster(1);
  net::FilePool pool(1, 16);
  http::Router router;
  router.add(http::Method::kGet, "/internal/v1/store", [](http::Exchange& exchange) {
    return exchange.reply(503, {{std::string(api::kCodeHeader), std::to_string(static_cast<unsigned>(Code::kCancelled))}}, "stopping");
  });
  http::Server server(cluster.loops(), pool, std::move(router), http::Limits{}, nullptr, "origin");
  ASSERT_TRUE(server.listen("127.0.0.1", 0));
  const test::Wire wire(cluster.http(), [&](const std::string&) { return std::optional(ring::Address{.host = "127.0.0.1", .port = server.port()}); });
  const Peers peers(wire);
  EXPECT_EQ(cluster.run(peers.look("node1")).error().code, Code::kUnavailable);
  server.stop(std::chrono::seconds(1));
}

TEST(Push, ARefusedCommitBeginsAgainAtArrive) {
  Cluster cluster(3);
  const std::string content = pattern(1000);
  int commits = 0;
  cluster.port().before([&](kv::ShardId, const std::string& bytes) -> Result<> {
    const auto command = metadata::state::decode_command(bytes);
    if (command && std::holds_alternative<metadata::state::Commit>(*command) && ++commits == 1) {
      return fail(Code::kConflict, "a holder left meanwhile");
    }
    return {};
  });
  ASSERT_TRUE(cluster.push(0, content));
  EXPECT_EQ(commits, 2);
  EXPECT_EQ(cluster.record(Digest::of(content)).row->holders.size(), 3U);
}

TEST(Push, ACommitWhoseAnswerWasLostIsFoundDone) {
  Cluster cluster(3);
  const std::string content = pattern(1000);
  cluster.port().before([&](kv::ShardId, const std::string& bytes) -> Result<> {
    const auto command = metadata::state::decode_command(bytes);
    if (command && std::holds_alternative<metadata::state::Commit>(*command)) cluster.port().lose_next_answer();
    return {};
  });
  const auto pushed = cluster.push(0, content);
  ASSERT_TRUE(pushed) << pushed.error().to_string();
  EXPECT_EQ(cluster.record(Digest::of(content)).row->holders.size(), 3U);
}

TEST(Push, NothingIsRenamedBeforeArriveIsAcknowledged) {
  Cluster cluster(3);
  const std::string content = pattern(kBig);
  const Digest digest = Digest::of(content);
  cluster.port().before([&](kv::ShardId, const std::string& bytes) -> Result<> {
    const auto command = metadata::state::decode_command(bytes);
    if (command && std::holds_alternative<metadata::state::ArriveIn>(*command)) {
      for (std::size_t i = 0; i < 3; ++i) EXPECT_FALSE(cluster.holds(i, digest));
      return fail(Code::kUnavailable, "no quorum");
    }
    return {};
  });
  EXPECT_EQ(cluster.push(0, content, true).error().code, Code::kUnavailable);
  for (std::size_t i = 0; i < 3; ++i) EXPECT_FALSE(cluster.holds(i, digest));
}

TEST(Push, OfALiveBlobDropsItsBytesOnlyIfAQuorumHasThem) {
  Cluster cluster(3);
  const std::string content = pattern(100000);
  const Digest digest = Digest::of(content);
  ASSERT_FALSE(cluster.push(0, content).value());
  EXPECT_TRUE(cluster.push(1, content).value());
  ASSERT_TRUE(cluster.node(0).store->remove(digest));
  ASSERT_TRUE(cluster.node(2).store->remove(digest));
  EXPECT_FALSE(cluster.push(1, content).value());
  for (std::size_t i = 0; i < 3; ++i) EXPECT_TRUE(cluster.holds(i, digest));
}

TEST(Push, OfManyAtOnceIsOneBlob) {
  Cluster cluster(3);
  const std::string content = pattern(kBig);
  std::vector<UploadId> ids;
  for (std::size_t i = 0; i < 6; ++i) {
    ids.push_back(cluster.run(cluster.service(i % 3).uploads.start_upload({})).value());
    ASSERT_TRUE(cluster.run(cluster.service(i % 3).uploads.append(ids[i], 0, content.size(), Cluster::body(content))));
  }
  std::atomic<int> done{0};
  std::atomic<int> good{0};
  net::Scope scope(cluster.loops().at(1).executor());
  static constexpr auto kCommit = [](Service* service, UploadId id, Digest digest, std::atomic<int>* ended,
                                     std::atomic<int>* succeeded) -> net::Task<void> {
    auto pushed = co_await service->uploads.commit(id, digest);
    if (pushed) ++*succeeded;
    ++*ended;
    co_return Result<>();
  };
  for (std::size_t i = 0; i < 6; ++i) {
    scope.spawn("commit", kCommit(&cluster.service(i % 3), ids[i], Digest::of(content), &done, &good));
  }
  EXPECT_TRUE(Cluster::eventually([&] { return done == 6; }));
  EXPECT_EQ(good, 6);
  EXPECT_EQ(cluster.record(Digest::of(content)).row->holders.size(), 3U);
  scope.stop_and_wait();
}

TEST(Upload, AWrongDigestIsRefusedAndTheSessionGone) {
  Cluster cluster(1);
  Service& service = cluster.service(0);
  const auto id = cluster.run(service.uploads.start_upload({}));
  ASSERT_TRUE(id);
  ASSERT_TRUE(cluster.run(service.uploads.append(*id, 0, 5, Cluster::body("hello"))));
  EXPECT_EQ(cluster.run(service.uploads.commit(*id, Digest::of("hellp"))).error().code, Code::kDigestMismatch);
  EXPECT_EQ(service.uploads.upload_bytes(*id).error().code, Code::kNotFound);
  EXPECT_TRUE(Cluster::eventually([&] { return cluster.leftovers(0) == 0; }));
  EXPECT_EQ(cluster.run(service.stored.record(Digest::of("hello"), std::nullopt)).error().code, Code::kNotFound);
}

TEST(Upload, IsCommittedByItsSha512AndStoredOnce) {
  Cluster cluster(3);
  const std::string content = pattern(kBig);
  const auto name = DigestName::sha512_of(content);
  for (const bool said : {true, false}) {
    Service& service = cluster.service(said ? 0 : 1);
    UploadHints hints;
    hints.sha512 = said;
    const UploadId id = cluster.run(service.uploads.start_upload(hints)).value();
    for (int again = 0; again < 2; ++again) {  // the answer got lost
      const auto appended = cluster.run(service.uploads.append_last(id, name, std::nullopt, content.size(), Cluster::body(content)));
      ASSERT_TRUE(appended) << appended.error().to_string();
      const auto pushed = cluster.run(service.uploads.commit(id, name));
      ASSERT_TRUE(pushed) << pushed.error().to_string();
    }
    EXPECT_EQ(service.uploads.active(), 0U);
  }
  EXPECT_EQ(cluster.run(metadata::content_of(cluster.metadata(), name)).value(), Digest::of(content));
  EXPECT_EQ(cluster.read(2, Digest::of(content)).value(), content);
  EXPECT_FALSE(cluster.record(name.key()).row) << "nothing is stored under the name";
}

TEST(Upload, AWrongSha512IsRefusedAndTheSessionGone) {
  Cluster cluster(1);
  Service& service = cluster.service(0);
  const auto wrong = DigestName::sha512_of("hellp");
  const UploadId id = cluster.run(service.uploads.start_upload({})).value();
  ASSERT_TRUE(cluster.run(service.uploads.append(id, 0, 5, Cluster::body("hello"))));
  EXPECT_EQ(cluster.run(service.uploads.commit(id, wrong)).error().code, Code::kDigestMismatch);
  EXPECT_EQ(service.uploads.upload_bytes(id).error().code, Code::kNotFound);
  EXPECT_EQ(cluster.run(metadata::content_of(cluster.metadata(), wrong)).error().code, Code::kNotFound);
}

TEST(Upload, AShortBodyIsRefused) {
  Cluster cluster(1);
  Service& service = cluster.service(0);
  const auto id = cluster.run(service.uploads.start_upload({}));
  ASSERT_TRUE(id);
  const auto refused = cluster.run(service.uploads.append(*id, 0, 10, Cluster::body("hello")));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kInvalidArgument);
  EXPECT_NE(refused.error().detail.find("5 of 10"), std::string::npos);
}

TEST(Upload, AChunkOutOfOrderIsRefusedAndOneSentAgainMaySkip) {
  Cluster cluster(1);
  Service& service = cluster.service(0);
  const auto id = cluster.run(service.uploads.start_upload({}));
  ASSERT_TRUE(id);
  ASSERT_TRUE(cluster.run(service.uploads.append(*id, 0, 5, Cluster::body("hello"))));
  EXPECT_EQ(cluster.run(service.uploads.append(*id, 6, 5, Cluster::body("world"))).error().code, Code::kRangeNotSatisfiable);
  EXPECT_EQ(cluster.run(service.uploads.append(*id, 0, 5, Cluster::body("hello"))).error().code, Code::kRangeNotSatisfiable);
  EXPECT_EQ(cluster.run(service.uploads.append(*id, 3, 5, Cluster::body("lo wo"), Resent::kSkip)).value(), 8U);
  EXPECT_EQ(cluster.run(service.uploads.append(*id, std::nullopt, std::nullopt, Cluster::body("rld"))).value(), 11U);
  EXPECT_EQ(service.uploads.upload_bytes(*id).value(), 11U);
  EXPECT_TRUE(cluster.run(service.uploads.commit(*id, Digest::of("hello world"))));
}

/// Gives `content` and then breaks, as a client that goes away does.
http::BodyReader broken_body(std::string content) {
  const auto whole = Cluster::body(std::move(content));
  return [whole](std::span<char> into) -> net::Task<std::size_t> {
    static constexpr auto kRead = [](http::BodyReader from, std::span<char> to) -> net::Task<std::size_t> {
      KR_CO_TRY(const std::size_t got, co_await from(to));
      if (got == 0) co_return fail(Code::kClosed, "the client went away");
      co_return got;
    };
    return kRead(whole, into);
  };
}

TEST(Upload, ABodyThatBrokeMayComeAgainFromItsBeginning) {
  Cluster cluster(1);
  Service& service = cluster.service(0);
  const std::string content = pattern(300'000);
  const std::string head = content.substr(0, 1000);
  const std::string rest = content.substr(1000);
  for (const auto& offset : {std::optional<std::uint64_t>(1000), std::optional<std::uint64_t>()}) {
    const UploadId id = cluster.run(service.uploads.start_upload({})).value();
    ASSERT_TRUE(cluster.run(service.uploads.append(id, 0, head.size(), Cluster::body(head))));
    EXPECT_EQ(cluster.run(service.uploads.append(id, offset, rest.size(), broken_body(rest.substr(0, 200'000)))).error().code, Code::kClosed);
    const auto appended = cluster.run(service.uploads.append(id, offset, rest.size(), Cluster::body(rest)));
    ASSERT_TRUE(appended) << appended.error().to_string();
    EXPECT_EQ(*appended, content.size());
    // Answered: what comes now without an offset is the next chunk.
    EXPECT_EQ(cluster.run(service.uploads.append(id, std::nullopt, 1, Cluster::body("x"))).value(), content.size() + 1);
    EXPECT_TRUE(cluster.run(service.uploads.commit(id, Digest::of(content + "x"))));
  }
}

TEST(Upload, WhoAsksWhereABrokenBodyStandsGoesOnFromThere) {
  Cluster cluster(1);
  Service& service = cluster.service(0);
  const std::string content = pattern(300'000);
  const UploadId id = cluster.run(service.uploads.start_upload({})).value();
  EXPECT_FALSE(cluster.run(service.uploads.append(id, std::nullopt, std::nullopt, broken_body(content.substr(0, 200'000)))));
  const std::uint64_t there = service.uploads.upload_bytes(id).value();
  EXPECT_GT(there, 0U);
  EXPECT_EQ(cluster.run(service.uploads.append(id, std::nullopt, std::nullopt, Cluster::body(content.substr(there)))).value(), content.size());
  EXPECT_TRUE(cluster.run(service.uploads.commit(id, Digest::of(content))));
}

TEST(Upload, ACommitIsAnsweredAgainWithAndWithoutItsBody) {
  Cluster cluster(3);
  Service& service = cluster.service(0);
  const std::string content = pattern(100'000);
  const Digest digest = Digest::of(content);
  const UploadId id = cluster.run(service.uploads.start_upload({})).value();
  for (int i = 0; i < 3; ++i) {
    const auto appended = cluster.run(service.uploads.append_last(id, digest, i == 1 ? std::optional<std::uint64_t>(0) : std::nullopt, content.size(), Cluster::body(content)));
    ASSERT_TRUE(appended) << appended.error().to_string();
    const auto pushed = cluster.run(service.uploads.commit(id, digest));
    ASSERT_TRUE(pushed) << pushed.error().to_string();
    EXPECT_FALSE(*pushed);
  }
  EXPECT_EQ(service.uploads.upload_bytes(id).error().code, Code::kNotFound);
  EXPECT_EQ(cluster.run(service.uploads.append(id, 0, 5, Cluster::body("hello"))).error().code, Code::kNotFound);
  EXPECT_EQ(cluster.run(service.uploads.cancel_upload(id)).error().code, Code::kNotFound);
  EXPECT_EQ(cluster.run(service.uploads.commit(id, Digest::of("other"))).error().code, Code::kNotFound);
  EXPECT_EQ(service.uploads.active(), 0U);
  ASSERT_TRUE(cluster.outlast_hold(digest));
  ASSERT_TRUE(cluster.run(service.collector.remove(digest)));
  EXPECT_EQ(cluster.run(service.uploads.commit(id, digest)).error().code, Code::kNotFound);
}

/// A commit that its first metadata command holds up until `go`.
struct HeldPush {
  explicit HeldPush(Cluster& cluster) {
    cluster.port().before([this](kv::ShardId, const std::string&) -> Result<> {
      held = true;
      EXPECT_TRUE(Cluster::eventually([this] { return go.load(); }));
      return {};
    });
  }
  std::atomic<bool> held{false};
  std::atomic<bool> go{false};
};

TEST(Upload, ACommitThatIsRepeatedWhileItStoresWaitsForTheOutcome) {
  Cluster cluster(3);
  Service& service = cluster.service(0);
  const std::string content = pattern(100'000);
  const Digest digest = Digest::of(content);
  const UploadId id = cluster.run(service.uploads.start_upload({})).value();
  HeldPush push(cluster);
  std::atomic<int> good{0};
  std::atomic<int> ended{0};
  static constexpr auto kPut = [](Service* to, UploadId upload, std::string body, std::atomic<int>* done, std::atomic<int>* all) -> net::Task<void> {
    const Digest named = Digest::of(body);
    const std::uint64_t bytes = body.size();
    auto appended = co_await to->uploads.append_last(upload, named, std::nullopt, bytes, Cluster::body(std::move(body)));
    EXPECT_TRUE(appended) << appended.error().to_string();
    const auto pushed = co_await to->uploads.commit(upload, named);
    EXPECT_TRUE(pushed) << pushed.error().to_string();
    if (pushed && !*pushed) ++*done;
    ++*all;
    co_return Result<>();
  };
  net::Scope scope(cluster.loops().at(1).executor());
  scope.spawn("put", kPut(&service, id, content, &good, &ended));
  ASSERT_TRUE(Cluster::eventually([&] { return push.held.load(); }));
  // The loop of the first is held up; the others run on the other one.
  net::Scope others(cluster.loops().at(0).executor());
  for (int i = 0; i < 3; ++i) others.spawn("put", kPut(&service, id, content, &good, &ended));
  EXPECT_EQ(cluster.run(service.uploads.commit(id, Digest::of("other"))).error().code, Code::kConflict);
  EXPECT_EQ(cluster.run(service.uploads.cancel_upload(id)).error().code, Code::kConflict);
  EXPECT_EQ(cluster.run(service.uploads.append(id, std::nullopt, 1, Cluster::body("x"))).error().code, Code::kRangeNotSatisfiable);
  EXPECT_EQ(service.uploads.upload_bytes(id).value(), content.size());
  EXPECT_EQ(ended, 0);
  push.go = true;
  EXPECT_TRUE(Cluster::eventually([&] { return ended == 4; }));
  EXPECT_EQ(good, 4);
  EXPECT_EQ(cluster.record(digest).row->holders.size(), 3U);
  scope.stop_and_wait();
  others.stop_and_wait();
}

TEST(Upload, ARequestWaitsForTheOneBeforeWhoseClientIsGoing) {
  Cluster cluster(1);
  Service& service = cluster.service(0);
  const std::string content = pattern(300'000);
  const UploadId id = cluster.run(service.uploads.start_upload({})).value();
  const auto gone = std::make_shared<net::Event>();
  const auto begun = std::make_shared<std::atomic<bool>>(false);
  static constexpr auto kStall = [](std::shared_ptr<net::Event> end, std::shared_ptr<std::atomic<bool>> reading) -> net::Task<std::size_t> {
    *reading = true;
    KR_CO_CHECK(co_await end->wait(0, std::chrono::seconds(20)));
    co_return fail(Code::kClosed, "the client went away");
  };
  static constexpr auto kAppend = [](Service* to, UploadId upload, http::BodyReader body) -> net::Task<void> {
    const auto appended = co_await to->uploads.append(upload, std::nullopt, std::nullopt, std::move(body));
    EXPECT_FALSE(appended);
    co_return Result<>();
  };
  net::Scope scope(cluster.loops().at(1).executor());
  scope.spawn("stalled", kAppend(&service, id, [gone, begun](std::span<char>) { return kStall(gone, begun); }));
  ASSERT_TRUE(Cluster::eventually([&] { return begun->load(); }));
  std::thread leaves([&] {
    ::usleep(100'000);
    gone->notify();
  });
  EXPECT_EQ(cluster.run(service.uploads.append(id, 0, content.size(), Cluster::body(content))).value(), content.size());
  leaves.join();
  EXPECT_TRUE(cluster.run(service.uploads.commit(id, Digest::of(content))));
  scope.stop_and_wait();
}

TEST(Upload, AFailedCommitMayBeRepeatedWithItsBody) {
  Cluster cluster(3);
  Service& service = cluster.service(0);
  const std::string content = pattern(100'000);
  const Digest digest = Digest::of(content);
  const UploadId id = cluster.run(service.uploads.start_upload({})).value();
  cluster.set_down(1, true);
  cluster.set_down(2, true);
  ASSERT_TRUE(cluster.run(service.uploads.append_last(id, digest, std::nullopt, content.size(), Cluster::body(content))));
  EXPECT_EQ(cluster.run(service.uploads.commit(id, digest)).error().code, Code::kUnavailable);
  cluster.set_down(1, false);
  ASSERT_TRUE(cluster.run(service.uploads.append_last(id, digest, std::nullopt, content.size(), Cluster::body(content))));
  const auto pushed = cluster.run(service.uploads.commit(id, digest));
  ASSERT_TRUE(pushed) << pushed.error().to_string();
  EXPECT_EQ(cluster.read(1, digest).value(), content);
}

Options places(std::uint32_t uploads_max, Duration upload_moves) {
  Options options;
  options.uploads_max = uploads_max;
  options.upload_moves = upload_moves;
  return options;
}

TEST(Upload, WithoutBytesHoldsNoPlace) {
  Cluster cluster(1, 1, {}, 256 * 1024, {}, places(4, std::chrono::minutes(1)));
  Service& service = cluster.service(0);
  std::vector<UploadId> begun;
  for (int i = 0; i < 40; ++i) begun.push_back(cluster.run(service.uploads.start_upload({})).value());
  // Nor does one whose client went away before the first byte.
  for (const UploadId& id : begun) EXPECT_FALSE(cluster.run(service.uploads.append(id, std::nullopt, std::nullopt, broken_body(""))));
  for (const UploadId& id : begun) EXPECT_EQ(cluster.run(service.uploads.append(id, std::nullopt, 0, Cluster::body(""))).value(), 0U);
  EXPECT_EQ(service.uploads.active(), 0U);
  EXPECT_EQ(cluster.leftovers(0), 0U);
  ASSERT_TRUE(cluster.push(0, "hello"));
  ASSERT_TRUE(cluster.run(service.uploads.append(begun[0], 0, 5, Cluster::body("first"))));
  EXPECT_TRUE(cluster.run(service.uploads.commit(begun[0], Digest::of("first"))));
}

TEST(Upload, ThatWasIdleForTheLongestGivesWay) {
  constexpr Duration kMoves = std::chrono::milliseconds(500);
  Cluster cluster(1, 1, {}, 256 * 1024, {}, places(3, kMoves));
  Service& service = cluster.service(0);
  std::vector<UploadId> ids;
  for (int i = 0; i < 5; ++i) ids.push_back(cluster.run(service.uploads.start_upload({})).value());
  const auto append = [&](std::size_t i) { return cluster.run(service.uploads.append(ids[i], std::nullopt, 5, Cluster::body("hello"))); };
  for (const std::size_t i : {1U, 0U, 2U}) ASSERT_TRUE(append(i));
  // All of them moved just now: whoever comes is told so, before it sends anything, and may come again.
  EXPECT_EQ(append(3).error().code, Code::kOverloaded);
  EXPECT_EQ(cluster.run(service.uploads.start_upload({})).error().code, Code::kOverloaded);
  ::usleep(600'000);
  ASSERT_TRUE(append(0));
  ASSERT_TRUE(append(3));
  EXPECT_EQ(append(1).error().code, Code::kNotFound);
  ASSERT_TRUE(append(4));
  EXPECT_EQ(append(2).error().code, Code::kNotFound);
  EXPECT_EQ(service.uploads.upload_bytes(ids[0]).value(), 10U);
  EXPECT_EQ(service.uploads.active(), 3U);
  EXPECT_TRUE(Cluster::eventually([&] { return cluster.uploads(0) == 3; }));
}

TEST(Transfer, ThatNobodyPlacedGivesWay) {
  Cluster cluster(2, 2, {}, 256 * 1024, {}, places(2, std::chrono::milliseconds(500)));
  Service& service = cluster.service(1);
  const auto stage = [&](const std::string& name) { return cluster.run(service.replicas.stage_here(name, Digest::of("hello"), 5, Cluster::body("hello"))); };
  ASSERT_TRUE(stage("a"));
  ASSERT_TRUE(stage("b"));
  EXPECT_EQ(stage("c").error().code, Code::kOverloaded);
  ::usleep(600'000);
  EXPECT_TRUE(stage("c"));
  EXPECT_EQ(cluster.run(service.replicas.place_here("a", Digest::of("hello"))).error().code, Code::kNotFound);
}

TEST(Upload, TheEmptyBlobIsPushedAndRead) {
  Cluster cluster(3);
  ASSERT_TRUE(cluster.push(0, ""));
  EXPECT_EQ(cluster.read(1, Digest::of("")).value(), "");
  EXPECT_EQ(cluster.run(cluster.service(0).reader.metainfo(Digest::of(""))).value()->json, make_metainfo("", 256 * 1024).json());
}

TEST(Upload, TooManyPiecesAreRefusedBeforeTheyAreSent) {
  Cluster cluster(1);
  const std::uint64_t most = kPiecesMax * 256 * 1024;
  EXPECT_EQ(cluster.run(cluster.service(0).uploads.start_upload({.digest = {}, .bytes = most + 1})).error().code, Code::kTooLarge);
}

#ifndef KRAKEN_SANITIZED
/// Peak resident bytes since the last call.
std::size_t peak_resident() {
  std::ifstream status("/proc/self/status");
  std::size_t peak = 0;
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("VmHWM:")) peak = std::stoul(line.substr(6)) * 1024;
  }
  std::ofstream("/proc/self/clear_refs") << "5";
  return peak;
}

TEST(Upload, OfALargeBlobNeedsNoMoreMemory) {
  Cluster cluster(2, 2);
  const auto push = [&](std::size_t megabytes) {
    const auto left = std::make_shared<std::uint64_t>(static_cast<std::uint64_t>(megabytes) << 20);
    const http::BodyReader zeros = [left](std::span<char> into) -> net::Task<std::size_t> {
      static constexpr auto kRead = [](std::shared_ptr<std::uint64_t> rest, std::span<char> to) -> net::Task<std::size_t> {
        const std::size_t count = std::min<std::uint64_t>(to.size(), *rest);
        std::fill_n(to.data(), count, '\0');
        *rest -= count;
        co_return count;
      };
      return kRead(left, into);
    };
    Sha256 sha;
    const std::string block(1u << 20, '\0');
    for (std::size_t i = 0; i < megabytes; ++i) sha.update(block);
    (void)peak_resident();
    const auto id = cluster.run(cluster.service(0).uploads.start_upload({}));
    EXPECT_TRUE(cluster.run(cluster.service(0).uploads.append(*id, 0, *left, zeros)));
    const auto pushed = cluster.run(cluster.service(0).uploads.commit(*id, sha.finish()));
    EXPECT_TRUE(pushed) << pushed.error().to_string();
    return peak_resident();
  };
  (void)push(20);  // whatever is allocated once
  const std::size_t small = push(21);
  const std::size_t large = push(512);
  EXPECT_LT(large, small + (10u << 20)) << small << " and " << large << " bytes";
}
#endif

TEST(Upload, SessionsNameTheirNode) {
  Cluster cluster(3);
  const auto id = cluster.run(cluster.service(1).uploads.start_upload({}));
  ASSERT_TRUE(id);
  EXPECT_EQ(cluster.service(0).uploads.session_owner(*id), "node1");
  EXPECT_EQ(cluster.service(0).uploads.upload_bytes(*id).error().code, Code::kNotFound);
}

TEST(Read, OfARangeIsThatRange) {
  Cluster cluster(3, 1);
  const std::string content = pattern(kBig);
  const Digest digest = Digest::of(content);
  ASSERT_TRUE(cluster.push(0, content));
  for (std::size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(cluster.read(i, digest, 300000, 400000).value(), content.substr(300000, 400000));
    EXPECT_EQ(cluster.read(i, digest, kBig, 0).value(), "");
    EXPECT_EQ(cluster.read(i, digest, kBig - 1, 2).error().code, Code::kRangeNotSatisfiable);
  }
}

TEST(Read, OfWhatIsNotThereIsNotFoundAndOfWhatCannotBeReachedUnavailable) {
  Cluster cluster(3, 1);
  const std::string content = pattern(1000);
  const Digest digest = Digest::of(content);
  EXPECT_EQ(cluster.read(0, digest).error().code, Code::kNotFound);
  const std::size_t owner = cluster.owners(digest)[0];
  ASSERT_TRUE(cluster.push(owner, content));
  cluster.set_down(owner, true);
  EXPECT_EQ(cluster.read((owner + 1) % 3, digest).error().code, Code::kUnavailable);
  cluster.port().set_down(true);
  EXPECT_EQ(cluster.read(0, Digest::of("other")).error().code, Code::kUnavailable);
}

TEST(Read, DamageIsMadeGoodFromAnotherHolder) {
  Cluster cluster(3);
  const std::string content = pattern(kBig);
  const Digest digest = Digest::of(content);
  ASSERT_TRUE(cluster.push(0, content));
  cluster.flip(0, digest, kBig / 2);
  EXPECT_EQ(cluster.read(0, digest).value(), content);
  EXPECT_TRUE(Cluster::eventually([&] {
    const auto blob = cluster.node(0).store->open_blob(digest);
    return blob && cluster.node(0).store->verify(*blob, make_metainfo(content, 256 * 1024), 0, kBig).has_value();
  }));
  EXPECT_TRUE(std::filesystem::exists(cluster.node(0).store->path_of(digest).string() + ".damaged"));
  EXPECT_EQ(cluster.record(digest).row->holders.size(), 3U);
}

TEST(Read, AMissingFileIsFetchedAgain) {
  Cluster cluster(3);
  const std::string content = pattern(kBig);
  const Digest digest = Digest::of(content);
  ASSERT_TRUE(cluster.push(0, content));
  ASSERT_TRUE(cluster.node(1).store->remove(digest));
  EXPECT_EQ(cluster.read(1, digest).value(), content);
  EXPECT_TRUE(Cluster::eventually([&] { return cluster.holds(1, digest); }));
}

TEST(Read, DamageIsNeverSentToAnotherNode) {
  Cluster cluster(3, 2);
  const std::string content = pattern(kBig);
  const Digest digest = Digest::of(content);
  const auto owners = cluster.owners(digest);
  const std::size_t other = 3 - owners[0] - owners[1];
  ASSERT_TRUE(cluster.push(owners[0], content));
  cluster.flip(owners[0], digest, 10);
  EXPECT_EQ(cluster.read(other, digest).value(), content);
}

TEST(Read, TheLastCopyLostIsSaidAndAPushHeals) {
  Cluster cluster(1);
  const std::string content = pattern(1000);
  const Digest digest = Digest::of(content);
  ASSERT_TRUE(cluster.push(0, content));
  cluster.flip(0, digest, 10);
  EXPECT_FALSE(cluster.read(0, digest));
  EXPECT_TRUE(Cluster::eventually([&] { return cluster.record(digest).row->holders[0].suspect; }));
  ASSERT_FALSE(cluster.push(0, content).value());
  EXPECT_EQ(cluster.read(0, digest).value(), content);
}

TEST(Remove, TakesTheRecordAndThenTheFiles) {
  Cluster cluster(3);
  const std::string content = pattern(1000);
  const Digest digest = Digest::of(content);
  ASSERT_TRUE(cluster.push(0, content));
  // The push's own mark holds it for a day.
  EXPECT_EQ(cluster.run(cluster.service(0).collector.remove(digest)).error().code, Code::kConflict);
  ASSERT_TRUE(cluster.outlast_hold(digest));
  const auto removed = cluster.run(cluster.service(0).collector.remove(digest));
  ASSERT_TRUE(removed) << removed.error().to_string();
  EXPECT_EQ(cluster.read(1, digest).error().code, Code::kNotFound);
  for (std::size_t i = 0; i < 3; ++i) EXPECT_TRUE(Cluster::eventually([&] { return !cluster.holds(i, digest); }));
  EXPECT_EQ(cluster.run(cluster.service(0).collector.remove(Digest::of("other"))).error().code, Code::kNotFound);
}

TEST(Release, UnlinksOnlyWhatHasNoRecord) {
  Cluster cluster(1);
  const std::string content = pattern(1000);
  ASSERT_TRUE(cluster.push(0, content));
  ASSERT_TRUE(cluster.run(cluster.service(0).collector.release_here({Digest::of(content)})));
  EXPECT_TRUE(cluster.holds(0, Digest::of(content)));
  ASSERT_TRUE(cluster.run(cluster.service(0).replicas.stage_here("orphan", Digest::of("x"), 1, Cluster::body("x"))));
  ASSERT_TRUE(cluster.run(cluster.service(0).replicas.place_here("orphan", Digest::of("x"))));
  ASSERT_TRUE(cluster.run(cluster.service(0).collector.release_here({Digest::of("x")})));
  EXPECT_FALSE(cluster.holds(0, Digest::of("x")));
}

TEST(Transfer, BytesThatAreNotTheDigestsAreRefused) {
  Cluster cluster(1);
  Service& service = cluster.service(0);
  EXPECT_EQ(cluster.run(service.replicas.stage_here("t", Digest::of("x"), 1, Cluster::body("y"))).error().code, Code::kDigestMismatch);
  EXPECT_EQ(cluster.run(service.replicas.place_here("t", Digest::of("x"))).error().code, Code::kNotFound);
  EXPECT_EQ(cluster.run(service.replicas.stage_here("../t", Digest::of("x"), 1, Cluster::body("x"))).error().code, Code::kInvalidArgument);
  EXPECT_TRUE(Cluster::eventually([&] { return cluster.leftovers(0) == 0; }));
}

}  // namespace
}  // namespace kraken::blobs

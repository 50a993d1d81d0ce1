#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/api/uber.h"
#include "src/base/json_fields.h"

namespace kraken::api {
namespace {

using testing::HasSubstr;

TEST(Responses, AStatusThatIsNoSuccessIsAnError) {
  const auto code_of = [](int status) { return read_response<void>({status, {}, "why\n"}, "node a").error().code; };
  EXPECT_TRUE(read_response<void>({204, {}, ""}, "node a"));
  EXPECT_EQ(code_of(202), Code::kPending);
  EXPECT_EQ(code_of(404), Code::kNotFound);
  EXPECT_EQ(code_of(503), Code::kUnavailable);
  EXPECT_EQ(error_of({409, {}, "why\n"}, "node a").detail, "node a: HTTP 409: why");
}

TEST(Responses, AnErrorKeepsItsCodeAndItsRefusal) {
  const Error error = error_of(answer_with_code({Code::kCorrupt, "bad", Refused::kRate, 9}), "node a");
  EXPECT_EQ(error.code, Code::kCorrupt);
  EXPECT_TRUE(error.is_refusal());
  EXPECT_EQ(error.retry_after_s, 9U);
  EXPECT_EQ(error_of(answer_with_code({Code::kCancelled, ""}), "node a").code, Code::kUnavailable);
}

TEST(Responses, ABodyOfAnotherTypeIsAProtocolError) {
  for (const char* body : {"", "[]", "OK", "{", R"({"nodes":"e"})", R"({"nodes":[1]})"}) {
    const auto reply = kTracker.heartbeat.read({200, {}, body}, "node a");
    ASSERT_FALSE(reply) << body;
    EXPECT_EQ(reply.error().code, Code::kProtocol);
    EXPECT_THAT(reply.error().detail, HasSubstr("node a returned an invalid response"));
  }
}

// An agent compares the text of this response.
TEST(Responses, VerbatimJsonGetsNoNewline) { EXPECT_EQ(write_response(VerbatimJson{""}).body, ""); }

TEST(Responses, AManifestThatDoesNotMatchItsDigestIsDropped) {
  const std::string digest = Digest::of("manifest").str();
  EXPECT_EQ(DigestAndManifest::parse(digest + "\nmanifest").value().manifest, "manifest");
  EXPECT_EQ(DigestAndManifest::parse(digest + "\nanother").value().manifest, "");
  EXPECT_EQ(DigestAndManifest::parse(digest + "\r\n").value().digest, Digest::of("manifest"));
}

TEST(Requests, HaveTheTargetsThatOlderNodesAndUberKrakenRead) {
  const QualifiedTag tag = QualifiedTag::parse("team/app:v1").value();
  const Digest digest = Digest::of("x");
  EXPECT_EQ(kBuildIndex.get_tag({.tag = {tag}, .stale = {true}}).target, "/tags/team%2Fapp:v1?stale=true");
  EXPECT_EQ(kBuildIndex.poll_import({tag, "Team/App", {true}}).target,
            "/imports/team%2Fapp:v1?spelling=Team%2FApp&reference=1");
  EXPECT_EQ(kTracker.metainfo({.ns = "a/b", .digest = {digest}, .hashes = 0U}).target,
            "/namespace/a%2Fb/blobs/" + digest.str() + "/metainfo?hashes=0");
}

TEST(Messages, AMalformedPeerDoesNotSpoilAnAnnounceReply) {
  const PeerInfo peer{.peer_id = {}, .ip = "a", .port = 1};
  const auto reply = parse_message<AnnounceReply>(R"({"peers":[{"port":70000},)" + message_text(peer) + "]}").value();
  ASSERT_EQ(reply.peers.size(), 2U);
  EXPECT_EQ(reply.peers[0].value, PeerInfo());
  EXPECT_EQ(reply.peers[1].value, peer);
  EXPECT_TRUE(parse_message<AnnounceReply>(R"({"peers":null})").value().peers.empty());
}

TEST(Messages, TheLastOfTwoEqualKeysCounts) {
  EXPECT_EQ(parse_message<Heartbeat>(R"({"name":"a","port":1,"x":[{}],"y":2,"z":3,"name":"b"})").value().name, "b");
}

TEST(Messages, DeepNestingIsRefused) {
  const auto nested = [](std::size_t depth) { return std::string(depth, '[') + std::string(depth, ']'); };
  EXPECT_TRUE(parse_json(nested(66)));
  EXPECT_THAT(parse_message<Heartbeat>(nested(100'000)).error().detail, HasSubstr("nested more than 72 levels"));
}

}  // namespace
}  // namespace kraken::api

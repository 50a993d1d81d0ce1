#include "src/net/manual_clock.h"
#include "tests/unit/src/blobs/cluster.h"

namespace kraken::blobs::test {
namespace {

TEST(Describer, FindsAPushAtANodeThatIsSlowToRespond) {
  net::ManualClock clock;
  Cluster cluster(2);
  const auto run = [&](auto task) { return clock.run(cluster.loops().at(0).executor(), std::move(task)); };
  const std::string content = pattern(1000);
  const Digest digest = Digest::of(content);
  Service& receiver = cluster.service(1);
  const auto upload =
      run(receiver.start_upload({.digest = digest, .bytes = content.size(), .repository = *Repository::parse("app")}));
  ASSERT_TRUE(upload);
  ASSERT_TRUE(run(receiver.append(*upload, 0, 500, Cluster::body(content.substr(0, 500)))));

  cluster.node(0).wire->describe_delay = std::chrono::seconds(20);
  Result<TorrentInfo> info = fail(Code::kPending, "not asked yet");
  while (!info && info.error().code == Code::kPending && clock.elapsed() < std::chrono::minutes(1))
    info = run(cluster.service(0).describe("app", digest, {}));
  ASSERT_TRUE(info) << info.error().to_string();
  EXPECT_EQ(info->metainfo.length, content.size());
}

TEST(Describer, AReaderThatPollsRarelyLearnsThatTheSearchTimedOut) {
  net::ManualClock clock;
  Cluster cluster(2);
  cluster.node(0).wire->describe_delay = std::chrono::hours(1);
  const auto poll = [&] {
    return clock.run(cluster.loops().at(0).executor(), cluster.service(0).describe("app", Digest::of("unknown"), {}))
        .error()
        .code;
  };
  EXPECT_EQ(poll(), Code::kPending);
  clock.advance(std::chrono::seconds(33));
  EXPECT_EQ(poll(), Code::kNotFound);
  clock.advance(std::chrono::seconds(5));
  EXPECT_EQ(poll(), Code::kPending);
  clock.advance(std::chrono::minutes(1));  // the service stops only after that new search
}

}  // namespace
}  // namespace kraken::blobs::test
